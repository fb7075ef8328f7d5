// What a flag serves, in lists and headers. The server computes the phrase; a flag's screen has the exact rules.
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import { statusOf } from "../shared/flag-rows";
import { abbreviated } from "../shared/format";
import { keepPercentages } from "../parts/basics";

export function StatusLabel({ state }: { state: FlagStateJson }) {
  const { kind, text, detail } = statusOf(state);
  return (
    <span class={`status-label is-${kind}`} title={detail ? `${text} ${detail}` : text}>
      <b>{keepPercentages(kind === "config" ? abbreviated(text, 32) : text)}</b> {detail && <span class="muted">{detail}</span>}
    </span>
  );
}

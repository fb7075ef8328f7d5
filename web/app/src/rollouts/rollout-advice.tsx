// What an operator can do about a finding of the metric `requests`.
import { screen } from "../shared/address";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { CopyButton } from "../parts/copy";
import { type Advice, adviceOf } from "./request-findings";
import { isLive } from "../shared/rollout-steps";
import { Command, InlineCode } from "./rollout-summary";

const Copyable = ({ advice: { text, code = "" }, label }: { advice: Advice; label: string }) => (
  <p class="advice">
    <span>
      {text} <Command text={code} />
    </span>
    <CopyButton text={code} label={label} />
  </p>
);

export function RolloutAdvice({ rollout: r }: { rollout: RolloutJson }) {
  // A summary can quote an operator's reason, which must not be offered as a command.
  const findings = r.metrics?.filter((m) => m.provider === "requests").flatMap((m) => m.measurements?.at(-1)?.detail ?? []);
  const { search, accept } = adviceOf(findings?.map((detail) => `${detail}.`).find((finding) => r.summary?.includes(finding)));
  return (
    <>
      {r.editCommand && (
        <Copyable advice={{ text: "To take it from those users too, run", code: r.editCommand }} label="the edit command" />
      )}
      {search && <Copyable advice={search} label="the search text" />}
      {accept?.code && <Copyable advice={accept} label="the command" />}
      {accept && !accept.code && (
        <p class="advice">
          <span>
            <InlineCode text={accept.text} /> {!isLive(r) && <a href={screen({ start: r.flag })}>New rollout</a>}
          </span>
        </p>
      )}
    </>
  );
}

// Lays out the server's text about the effect of a write.
import type { EffectJson } from "./api/hoist/v1/common_pb";
import type { RevertNoteJson } from "./api/hoist/v1/history_pb";
import { withoutCommands } from "./problems";

/** splitEffect returns the summary with a line for each flag, and the flags that the summary only counts. */
export function splitEffect({ summary = "", flags = [] }: EffectJson) {
  const text = summary
    .split("`")
    .map((part, i) => (i % 2 === 1 ? part : part.replace(/\. (Flag $|Results change for \d)/g, ".\n$1")))
    .join("`");
  // The summary has the first flags. Their keys cannot be searched for, because long ones are cut.
  const summarized = summary === flags[0]?.sentence ? 1 : (text.match(/^Flag `/gm)?.length ?? 0);
  return { text, omitted: flags.slice(summarized) };
}

/** plainEffect returns a summary with quotation marks instead of code spans. */
export const plainEffect = (effect: EffectJson | undefined): string | undefined => effect?.summary?.replace(/`([^`]*)`/g, "“$1”");

/** revertNotes returns the notes of a revert as sentences. A rollout that keeps a flag from being reverted is named once. */
export function revertNotes(notes: RevertNoteJson[] = []): string[] {
  const isRepeated = ({ key, message = "" }: RevertNoteJson) => {
    const rollout = /: (rollout \S+ )is not stopped/.exec(message)?.[1];
    return rollout && notes.some((n) => n.kind === "skipped" && n.key === key && n.message?.includes(rollout));
  };
  return [
    ...new Set(
      notes
        .filter((n) => !isRepeated(n))
        .map(
          (n) => `${withoutCommands(n.message ?? "").replace(/^(flag|segment) /, (kind) => kind.charAt(0).toUpperCase() + kind.slice(1))}.`,
        ),
    ),
  ];
}

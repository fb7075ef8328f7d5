// Lays out the server's text about the effect of a write.
import type { EffectJson } from "./api/hoist/v1/common_pb";
import type { RevertNoteJson } from "./api/hoist/v1/history_pb";
import { withoutCommands } from "./problems";

/** omittedFlags returns the flags that the summary only counts. */
export function omittedFlags({ summary = "", flags = [] }: EffectJson) {
  // The summary has a line for each of the first flags. Their keys cannot be searched for, because long ones are cut.
  return flags.slice(summary === flags[0]?.sentence ? 1 : (summary.match(/^Flag `/gm)?.length ?? 0));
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

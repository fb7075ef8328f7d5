// Lays out the server's text about the effect of a write.
import type { EffectJson } from "./api/hoist/v1/common_pb";
import { counted } from "./format";

/** omittedFlags returns the flags that the summary only counts. */
export function omittedFlags({ summary = "", flags = [] }: EffectJson) {
  // The summary has a line for each of the first flags. Their keys cannot be searched for, because long ones are cut.
  return flags.slice(summary === flags[0]?.sentence ? 1 : (summary.match(/^Flag `/gm)?.length ?? 0));
}

/** The number of flags that a combined summary describes. */
const maxSummarized = 3;

/** combineEffects lays out the effects of separate writes like that of one write. unexamined counts the writes without a dry run. */
export function combineEffects(effects: EffectJson[], unexamined: number): EffectJson {
  const flags = [...new Map(effects.flatMap((e) => e.flags ?? []).map((f) => [f.key, f])).values()];
  if (effects.length === 1 && unexamined === 0) {
    return effects[0] ?? {};
  }
  const lines = flags.slice(0, maxSummarized).map((f) => `Flag \`${f.key}\`: ${f.sentence}`);
  const summary = flags.length > 0 ? lines : [...new Set(effects.map((e) => e.summary))];
  const rest = unexamined > 0 ? [`Not examined: ${counted(unexamined, "more flag")}.`] : [];
  return { summary: [...summary, ...rest].join("\n"), flags, flagCount: flags.length };
}

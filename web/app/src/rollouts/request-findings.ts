// Reads what the metric `requests` has found. A sentence that is worded differently than expected stays in its summary.
import type { RolloutMetricJson } from "../api/hoist/v1/rollout_pb";

const searchAdvice = / (Search the log of [^`]+ for) `(unhealthy request for flag [^`]+)`\./;
/** The value of a config can contain backticks, so the command ends only after its environment. */
const commandAdvice = / (To accept that, run) `(hoist rollout start .+? -e [^\s`]+(?: --supersede)?)`\./;
const settingAdvice = / (To accept that, (?:set `allow: |repeat the start with `--allow )[^.]+\.)/;

export interface Advice {
  text: string;
  /** The string to copy, which completes the text. */
  code?: string;
}

/** adviceOf returns how to find the unhealthy requests, and how to accept the difference, as far as a summary has that. */
export function adviceOf(summary = ""): { search?: Advice; accept?: Advice } {
  const find = (pattern: RegExp) => {
    const [, text, code] = pattern.exec(summary) ?? [];
    return text ? { text, code } : undefined;
  };
  return { search: find(searchAdvice), accept: find(commandAdvice) ?? find(settingAdvice) };
}

/** withoutAdvice returns a summary without the sentences that adviceOf returns. */
export const withoutAdvice = (summary = ""): string =>
  summary.replace(searchAdvice, "").replace(commandAdvice, "").replace(settingAdvice, "");

/** isDecidedByOtherSymptom reports whether the metric's values, which are failure rates, do not explain its verdict. */
export function isDecidedByOtherSymptom({ table, measurements }: RolloutMetricJson): boolean {
  if (table) {
    return (table.rows ?? []).some((row) => row.deciding && row.id !== "failed" && row.id !== "requests");
  }
  // There is no table before cluster version 10.
  const last = measurements?.at(-1);
  return last?.verdict === "Failed" && !/ failed\b/.test(last.detail ?? "");
}

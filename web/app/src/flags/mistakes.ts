// Conditions that are almost certainly mistakes. The API reports them as lint warnings; in the UI they are errors.
import type { ProblemJson, ReceiptJson } from "../api/hoist/v1/common_pb";
import type { RuleJson } from "../api/hoist/v1/flag_pb";
import { same } from "./draft";
import { isEnabledTargetList, ruleLabel } from "../shared/flag-edits";
import { capitalized } from "../shared/format";
import { describeProblem, fieldPath, warningsOf } from "../server/problems";

const clausesOf = (rules: RuleJson[]) => rules.flatMap((rule) => (isEnabledTargetList(rule) ? [] : (rule.if ?? [])));

/**
 * mistakesIn returns the lint findings about the clauses and values that a draft adds or changes. Findings about what is already saved stay
 * warnings, so that an imported flag can be edited, and so do those about individual targets.
 */
export function mistakesIn(warnings: ProblemJson[], rules: RuleJson[] = [], before: RuleJson[] = []): ProblemJson[] {
  const saved = clausesOf(before);
  return warnings.filter((warning) => {
    const [, i, j, k] = /^\/rules\/(\d+)\/if\/(\d+)(?:\/values\/(\d+))?/.exec(fieldPath(warning)) ?? [];
    const clause = clausesOf([rules[Number(i)] ?? {}])[Number(j)];
    if (!clause || !warning.code?.startsWith("lint.")) {
      return false;
    }
    const value = clause.values?.[Number(k)];
    const alike = saved.filter((old) => old.attribute === clause.attribute && old.operator === clause.operator);
    return !alike.some((old) => (value === undefined ? same(old, clause) : old.values?.includes(value)));
  });
}

/** rejectMistakes throws if a draft that is about to be saved has mistakes. Its last preview may be older than its last edit. */
export async function rejectMistakes(
  dryRun: () => Promise<{ receipt?: ReceiptJson }>,
  rules: RuleJson[] = [],
  before: RuleJson[] = [],
): Promise<void> {
  const mistakes = same(clausesOf(rules), clausesOf(before)) ? [] : mistakesIn(warningsOf((await dryRun()).receipt), rules, before);
  if (mistakes.length > 0) {
    throw new Error(`Nothing was saved. ${describeProblems(mistakes, rules)}`);
  }
}

/** describeProblems joins the problems of a draft, and names each rule as its card does. */
export const describeProblems = (problems: ProblemJson[], rules: RuleJson[] = []): string =>
  problems.map((p) => describeProblem(p).replace(/^Rule (\d+)/, (_, n) => capitalized(ruleLabel(rules, Number(n) - 1)))).join("; ");

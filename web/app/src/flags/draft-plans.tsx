// What a draft does to the plans of its flag: a removed or narrowed rule can keep them, and an enable can resume them.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { isPlanChoice, PlanChoice } from "../parts/plan-choice";
import { type Draft, keepDraft } from "./draft";
import { onlyEnablesNow } from "./draft-save";
import { plannedChangesOf } from "./planned-labels";
import { ResumeChoice } from "./resume-choice";

export function DraftPlans({ env, draft, warnings }: { env: string; draft: Draft; warnings: ProblemJson[] }) {
  const { key = "" } = draft.flag;
  const change = (choice: Partial<Draft>) => keepDraft(env, key, { ...draft, ...choice, error: undefined });
  const choice = warnings.find(isPlanChoice);
  if (choice) {
    return <PlanChoice warning={choice} keepPlans={draft.keepPlans} change={(keepPlans) => change({ keepPlans })} />;
  }
  return onlyEnablesNow(draft) && plannedChangesOf(env, key).some((plan) => plan.heldBy) ? (
    <ResumeChoice value={Boolean(draft.resumes)} change={(resumes) => change({ resumes })} warnings={warnings} />
  ) : null;
}

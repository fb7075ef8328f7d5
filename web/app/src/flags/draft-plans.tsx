// What a draft does to the plans of its flag: a removed or narrowed rule can keep them, and an enable can resume them.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { CheckField } from "../parts/choices";
import { describeWarning } from "../server/problems";
import { type Draft, keepDraft } from "./draft";
import { onlyEnablesNow } from "./draft-save";
import { plannedChangesOf } from "./planned-labels";
import { ResumeChoice } from "./resume-choice";

/** isPlanChoice reports whether a warning names plans that the author can either keep or hold. */
export const isPlanChoice = ({ code }: ProblemJson): boolean => code === "holds-plans" || code === "keeps-plans";

export function DraftPlans({ env, draft, warnings }: { env: string; draft: Draft; warnings: ProblemJson[] }) {
  const { key = "" } = draft.flag;
  const change = (choice: Partial<Draft>) => keepDraft(env, key, { ...draft, ...choice, error: undefined });
  const choice = warnings.find(isPlanChoice);
  if (choice) {
    const option = (id: string, label: string, keepPlans: boolean) => (
      <CheckField id={id} group="plans" label={label} value={draft.keepPlans === keepPlans} change={() => change({ keepPlans })} />
    );
    return (
      <div role="radiogroup" aria-labelledby="plan-choice">
        <p id="plan-choice">{describeWarning(choice)}</p>
        <div class="inline">
          {option("keep-plans", "Keep the plans running", true)}
          {option("hold-plans", "Hold them until they are resumed", false)}
        </div>
      </div>
    );
  }
  return onlyEnablesNow(draft) && plannedChangesOf(env, key).some((plan) => plan.heldBy) ? (
    <ResumeChoice value={Boolean(draft.resumes)} change={(resumes) => change({ resumes })} warnings={warnings} />
  ) : null;
}

import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { describeWarning } from "../server/problems";
import { CheckField } from "./choices";

/** isPlanChoice reports whether a warning names plans that the author can either keep or hold. */
export const isPlanChoice = ({ code }: ProblemJson): boolean => code === "holds-plans" || code === "keeps-plans";

interface PlanChoiceProps {
  warning: ProblemJson;
  /** It is undefined until the author has chosen. */
  keepPlans: boolean | undefined;
  change: (keepPlans: boolean) => void;
}

/** PlanChoice asks whether the plans of a flag continue although a draft removes a rule or its users. */
export function PlanChoice({ warning, keepPlans, change }: PlanChoiceProps) {
  const option = (id: string, label: string, value: boolean) => (
    <CheckField id={id} group="plans" label={label} value={keepPlans === value} change={() => change(value)} />
  );
  return (
    <div role="radiogroup" aria-labelledby="plan-choice">
      <p id="plan-choice">{describeWarning(warning)}</p>
      <div class="inline">
        {option("keep-plans", "Keep the plans running", true)}
        {option("hold-plans", "Hold them until they are resumed", false)}
      </div>
    </div>
  );
}

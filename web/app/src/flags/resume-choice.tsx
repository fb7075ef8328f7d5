// The flag list uses this choice, so it must not import the code of drafts, which would then load with the first screen.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import { CheckField } from "../parts/choices";
import { describeWarning } from "../server/problems";

/** isAboutResume reports whether a warning describes the plans that a write resumes. */
export const isAboutResume = ({ code }: ProblemJson): boolean => code === "resumed";

interface ResumeProps {
  value: boolean;
  change: (value: boolean) => void;
  /** The warnings of the dry run. */
  warnings: ProblemJson[];
}

/** ResumeChoice offers to resume the held plans in the write that ends their stop. */
export const ResumeChoice = ({ value, change, warnings }: ResumeProps) => (
  <CheckField
    id="resume-plans"
    label="Also resume the held plans"
    hint={value ? warnings.filter(isAboutResume).map(describeWarning).join(" ") : "A plan stays held if another stop holds it too."}
    value={value}
    change={change}
  />
);

// What the protection of an environment does not cover.
import type { EnvironmentPolicyJson } from "../api/hoist/v1/environment_pb";

export interface PolicyGap {
  field: "requiredApprovals" | "editorsMayKill";
  text: string;
}

const gaps: PolicyGap[] = [
  {
    field: "requiredApprovals",
    text: "No approval is required: authors can apply their own change requests.",
  },
  {
    field: "editorsMayKill",
    text: "Editors cannot kill the flags that they release: that needs an operator.",
  },
];

/** policyGaps returns the exceptions of a protected environment, most serious first, and none for an unprotected one. */
export const policyGaps = (policy: EnvironmentPolicyJson = {}): PolicyGap[] =>
  policy.protected ? gaps.filter(({ field }) => !policy[field]) : [];

// What the protection of an environment does not cover.
import type { EnvironmentPolicyJson } from "./api/hoist/v1/environment_pb";

export interface PolicyGap {
  field: "requiredApprovals" | "rollouts" | "editorsMayKill";
  /** A few words for the top bar. */
  label: string;
  text: string;
}

const gaps: PolicyGap[] = [
  {
    field: "requiredApprovals",
    label: "No approval is required",
    text: "No approval is required: authors can apply their own change requests.",
  },
  {
    field: "rollouts",
    label: "Not all rollouts need approval",
    text: "Protection does not cover rollouts and experiments: one editor can start them without approval.",
  },
  {
    field: "editorsMayKill",
    label: "Editors cannot kill",
    text: "Editors cannot kill the flags that they release: that needs an operator.",
  },
];

/** policyGaps returns the exceptions of a protected environment, most serious first, and none for an unprotected one. */
export const policyGaps = (policy: EnvironmentPolicyJson = {}): PolicyGap[] =>
  policy.protected ? gaps.filter(({ field }) => !policy[field] || policy[field] === "direct") : [];

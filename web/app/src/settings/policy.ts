// The policy of an environment: its form, and its description in words.
import type { EnvironmentPolicyJson } from "../api/hoist/v1/environment_pb";
import { numberIn } from "../shared/values";

export type Policy = EnvironmentPolicyJson;

export const policyLabels: Record<keyof Policy, string> = {
  protected: "Protected",
  requiredApprovals: "Required approvals",
  approvers: "Approver groups",
  approverScopes: "Approver scopes",
  teamApproval: "Team approval",
  editorsMayKill: "Editors may kill",
  rollouts: "Starting a rollout or an experiment",
  allowFrom: "Promotion sources",
  maxStep: "Maximum step",
  guard: "Default guard",
  guardTemplate: "Guard template",
  temporaryOwner: "Temporary flags need an owner",
};

export const rolloutModes = new Map([
  ["direct", "Needs no approval"],
  ["approval", "Needs approval"],
  ["templates", "Needs approval, except from a template"],
]);

/** compactDuration shortens a duration from the server to what a user would type: "720h0m0s" becomes "30d", and "15m0s" becomes "15m". */
export const compactDuration = (text: string): string =>
  text
    .replace(/(?<=m)0s$/, "")
    .replace(/(?<=h)0m$/, "")
    .replace(/^(\d+)h$/, (hours, count: string) => (Number(count) % 24 === 0 ? `${Number(count) / 24}d` : hours));

const guardOf = ({ guard }: Policy): string => (!guard || guard === "off" ? "" : guard);

/** policyValue returns the value of a field in words. */
export function policyValue(field: keyof Policy, policy: Policy): string {
  switch (field) {
    case "requiredApprovals":
      return String(policy.requiredApprovals ?? 0);
    case "approvers":
      return policy.approvers?.join(", ") || "Any approver";
    case "approverScopes":
      return (
        Object.entries(policy.approverScopes ?? {})
          .map(([group, { terms = [] }]) => `${group}: ${terms.join(", ")}`)
          .join("; ") || "None"
      );
    case "rollouts":
      return rolloutModes.get(policy.rollouts || "direct") ?? policy.rollouts ?? "";
    case "allowFrom":
      return policy.allowFrom?.join(", ") || "None";
    case "maxStep":
      return (policy.maxStep ?? 100) === 100 ? "No limit" : `${policy.maxStep}\u00a0%`;
    case "guard":
      return compactDuration(guardOf(policy)) || "Off";
    case "guardTemplate":
      return policy.guardTemplate || "The default template";
    default:
      return policy[field] ? "Yes" : "No";
  }
}

export interface PolicyForm {
  protected: boolean;
  approvals: string;
  groups: { name: string; scope: string[] }[];
  teamApproval: boolean;
  editorsMayKill: boolean;
  rollouts: string;
  allowFrom: string[];
  maxStep: string;
  guard: string;
  guardTemplate: string;
  temporaryOwner: boolean;
}

export function policyForm(policy: Policy): PolicyForm {
  const scopes = new Map(Object.entries(policy.approverScopes ?? {}));
  return {
    protected: Boolean(policy.protected),
    approvals: String(policy.requiredApprovals ?? 0),
    groups: (policy.approvers ?? []).map((name) => ({ name, scope: scopes.get(name)?.terms ?? [] })),
    teamApproval: Boolean(policy.teamApproval),
    editorsMayKill: Boolean(policy.editorsMayKill),
    rollouts: policy.rollouts ?? "",
    allowFrom: policy.allowFrom ?? [],
    maxStep: String(policy.maxStep ?? 100),
    guard: compactDuration(guardOf(policy)),
    guardTemplate: policy.guardTemplate ?? "",
    temporaryOwner: Boolean(policy.temporaryOwner),
  };
}

const maxApprovals = 16;

/** policyOf returns the policy that a form describes, or throws for invalid input. Untouched fields equal those of the opened policy. */
export function policyOf(form: PolicyForm, opened: Policy): Policy {
  const requiredApprovals = numberIn(policyLabels.requiredApprovals, form.approvals);
  if (!Number.isInteger(requiredApprovals) || requiredApprovals < 0 || requiredApprovals > maxApprovals) {
    throw new Error(`${policyLabels.requiredApprovals}: enter a whole number from 0 to ${maxApprovals}.`);
  }
  const maxStep = numberIn(policyLabels.maxStep, form.maxStep);
  if (!(maxStep >= 0.001 && maxStep <= 100)) {
    throw new Error(`${policyLabels.maxStep}: enter a percentage from 0.001 to 100.`);
  }
  const groups = form.groups.map(({ name, scope }) => ({ name: opened.approvers?.includes(name) ? name : name.trim(), scope }));
  const approvers = groups.map(({ name }) => name);
  if (approvers.includes("") || new Set(approvers).size < approvers.length) {
    throw new Error(`${policyLabels.approvers}: give each group a different name, or remove it.`);
  }
  const guard = form.guard.trim();
  return {
    protected: form.protected,
    requiredApprovals,
    approvers,
    approverScopes: Object.fromEntries(groups.filter(({ scope }) => scope.length > 0).map(({ name, scope }) => [name, { terms: scope }])),
    teamApproval: form.teamApproval,
    editorsMayKill: form.editorsMayKill,
    rollouts: form.rollouts,
    allowFrom: form.allowFrom,
    maxStep,
    guard: guard === policyForm(opened).guard ? opened.guard : guard || "off",
    guardTemplate: form.guardTemplate.trim(),
    temporaryOwner: form.temporaryOwner,
  };
}

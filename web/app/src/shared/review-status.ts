// The status of change requests and promotions.
import type { ChangeEventJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { ActorJson } from "../api/hoist/v1/common_pb";
import type { TenantMemberJson } from "../api/hoist/v1/member_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import type { SelfResponseJson } from "../api/hoist/v1/token_pb";

const statusLabels: Record<string, string> = {
  PENDING: "Awaiting approval",
  DRAFT: "Not validated",
  VALIDATED: "Awaiting approval",
  INVALID: "Invalid",
  COMPLETED: "Applied",
  ROLLED_BACK: "Reverted",
  CHANGES_REQUESTED: "Changes requested",
  APPROVED: "Ready to apply",
  SCHEDULED: "Scheduled",
  APPLIED: "Applied",
  FAILED: "Failed",
  REJECTED: "Rejected",
  CANCELLED: "Cancelled",
};

export const failingAndLive = "Failing and still live";

const failedGuardLabels: Record<string, string> = { reverted: "Reverted by a guard", "failing-and-live": failingAndLive };

export const validApprovals = (c: ChangeJson) => (c.approvals ?? []).filter((a) => !a.lapsed);

export const missingApprovals = (c: ChangeJson): number => Math.max(0, (c.requiredApprovals ?? 0) - validApprovals(c).length);

/** allows reports whether the status permits an action. Promotions call apply "execute". */
export const allows = (c: ChangeJson, action: string): boolean =>
  Boolean(c.allowed?.some((name) => (name === "execute" ? "apply" : name) === action));

/** isBlocked reports whether something other than lapsed approvals prevents applying. */
export const isBlocked = (c: ChangeJson): boolean =>
  Boolean(c.blockers?.some((b) => !(b.code === "RES_STATE" && missingApprovals(c) > 0 && c.approvals?.some((a) => a.lapsed))));

/** needsApproval is also true if the number of approvals is reached, but an approver group or a team has not approved yet. */
export const needsApproval = (c: ChangeJson): boolean =>
  allows(c, "approve") &&
  !isBlocked(c) &&
  (missingApprovals(c) > 0 || Boolean(c.needsOperator) || (c.status !== "SCHEDULED" && !c.hold && !allows(c, "apply")));

/** waitsForFreeze reports whether only a freeze keeps a scheduled request from running. A promotion does not wait, but fails. */
export const waitsForFreeze = (c: ChangeJson): boolean =>
  c.status === "SCHEDULED" && c.kind !== "promotion" && Boolean(c.blockers?.length && c.blockers.every((b) => b.code === "FROZEN"));

export function reviewStatus(c: ChangeJson): string {
  if (c.hold) {
    return "Held";
  }
  if (waitsForFreeze(c)) {
    return "Frozen";
  }
  if (isBlocked(c)) {
    return "Cannot be applied";
  }
  const failedGuard = failedGuardLabels[c.guard?.outcome ?? ""];
  if (failedGuard && (c.status === "APPLIED" || c.status === "COMPLETED")) {
    return failedGuard;
  }
  if (c.notice && c.status === "SCHEDULED") {
    return "Scheduled, weakened";
  }
  if (c.notice && c.status === "APPROVED") {
    return "Approved, weakened";
  }
  if (c.kind === "review" && c.status === "APPROVED") {
    return "Reviewed";
  }
  if (c.needsOperator && needsApproval(c)) {
    return "Awaiting an operator";
  }
  return needsApproval(c) ? "Awaiting approval" : allows(c, "apply") ? "Ready to apply" : (statusLabels[c.status ?? ""] ?? c.status ?? "");
}

const normalizeName = (name = "") => name.toLowerCase().replace(/\s/g, "");

export function samePerson(a: ActorJson = {}, b: ActorJson = {}): boolean {
  const [idA, idB] = [normalizeName(a.id), normalizeName(b.id)];
  if (!idA && !idB) {
    return a.kind === b.kind && a.tokenId === b.tokenId;
  }
  return idA === idB || (idA !== "" && idA === normalizeName(b.owner)) || (idB !== "" && idB === normalizeName(a.owner));
}

/** lastRevalidation returns the latest validation of an open promotion, unless it is the first one. Each validation replaces the diff. */
export const lastRevalidation = (c: ChangeJson): ChangeEventJson | undefined =>
  c.kind === "promotion" && allows(c, "cancel")
    ? c.events
        ?.filter((e) => e.move === "validate")
        .slice(1)
        .at(-1)
    : undefined;

/** needsIndependentExecutor reports whether the server's two-person rule would keep these approvers from applying a promotion. */
export function needsIndependentExecutor(c: ChangeJson, approvers: (ActorJson | undefined)[]): boolean {
  const by = lastRevalidation(c)?.actor;
  const hasNoExtraApproval = approvers.length <= (c.requiredApprovals ?? 0);
  return by !== undefined && hasNoExtraApproval && approvers.some((a) => by.kind === "workload" || samePerson(a, by));
}

/** hasOtherApprover reports whether a member other than the caller has a role that can approve. */
export const hasOtherApprover = (members: TenantMemberJson[], me: SelfResponseJson | undefined): boolean =>
  members.some((m) => !samePerson({ id: m.user }, me?.actor) && m.roles?.some((role) => role !== "viewer" && role !== "editor"));

/** acceptsApproval reports whether the server would count an approval by the caller. */
export const acceptsApproval = ({ reviewPermission }: ChangeJson): boolean =>
  Boolean(reviewPermission?.allowed && !reviewPermission.approved);

/** awaitsApprovalBy reports whether a request needs an approval that the caller can give. */
export function awaitsApprovalBy(c: ChangeJson, me: SelfResponseJson | undefined): boolean {
  // An operator's approval also counts towards the required number, so no other approver is needed for the last one.
  const isOperator = me?.environments?.find((e) => e.environment === c.environment)?.verbs?.includes("flag.unkill");
  return acceptsApproval(c) && needsApproval(c) && (isOperator || !c.needsOperator || missingApprovals(c) > 1);
}

export const startsLater = (c: ChangeJson): boolean => Date.parse(c.startAt ?? "") > Date.now();

/** awaitsAuthor reports whether a request makes no progress until its author edits, repairs or applies it. */
export const awaitsAuthor = (c: ChangeJson): boolean =>
  allows(c, "cancel") && (c.status === "CHANGES_REQUESTED" || c.status === "INVALID" || isBlocked(c) || allows(c, "apply"));

/** isRevert reports whether a request reverts a promotion or an environment. The history determines its content. */
export const isRevert = (c: ChangeJson): boolean => Boolean(c.revertedPromotionId || c.items?.some((item) => item.kind === "environment"));

const nameKeys = (keys: string[]) => (keys.length > 2 ? `${keys[0]} and ${keys.length - 1} more` : keys.join(" and "));

/** withTitle replaces the stored title of a revert, which names the promotion by its type. A request from a list has no items to name. */
export function withTitle(c: ChangeJson): ChangeJson {
  if (!c.revertedPromotionId) {
    return c;
  }
  const keys = nameKeys((c.items ?? []).map((item) => item.key ?? ""));
  return { ...c, title: `Revert ${keys ? `the promotion of ${keys}` : "a promotion"} to ${c.environment}` };
}

/** isRequestedReviewer reports whether a request names the caller, by user name, email address or group. */
export function isRequestedReviewer(c: ChangeJson, me: SelfResponseJson | undefined): boolean {
  const names = [me?.actor?.id, me?.actor?.email, ...(me?.token?.groups ?? [])].filter(Boolean).map(normalizeName);
  return Boolean(c.reviewers?.some((name) => names.includes(normalizeName(name))));
}

/** promotionAsChange returns a promotion in the form in which ChangeService returns it. */
export function promotionAsChange(p: PromotionJson): ChangeJson {
  const { id, status, revision, createdAt, blockers, allowed, approvals, requiredApprovals, reviewers, guard, scheduledAt, writtenFlags } =
    p;
  const keys = [...(p.flagIds ?? []), ...(p.configIds ?? []), ...(p.keyPatterns ?? [])];
  const what = nameKeys(keys) || "everything";
  const title = `Promote ${what} from ${p.sourceEnvironment}`;
  return {
    id,
    status,
    revision,
    createdAt,
    blockers,
    notice: p.notice,
    hold: p.hold,
    allowed,
    approvals,
    requiredApprovals,
    reviewers,
    guard,
    scheduledAt,
    writtenFlags,
    kind: "promotion",
    title,
    notes: p.notes,
    reviewPermission: p.reviewPermission,
    environment: p.targetEnvironment,
    author: p.createdBy,
    triggeredBy: p.triggeredBy,
  };
}

// The status of change requests and promotions.
import type { ChangeEventJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { ActorJson } from "../api/hoist/v1/common_pb";
import type { TenantMemberJson } from "../api/hoist/v1/member_pb";
import type { PromotionJson } from "../api/hoist/v1/promotion_pb";
import type { SelfResponseJson } from "../api/hoist/v1/token_pb";

/** The labels of open requests, by the state that the server reports. */
const stateLabels: Record<string, string> = {
  held: "Held",
  blocked: "Cannot be applied",
  "awaiting-approval": "Awaiting approval",
  frozen: "Frozen",
  scheduled: "Scheduled",
  ready: "Ready to apply",
};

/** The labels of requests that were returned or have ended. */
const statusLabels: Record<string, string> = {
  DRAFT: "Not validated",
  INVALID: "Invalid",
  CHANGES_REQUESTED: "Changes requested",
  APPROVED: "Reviewed", // the review of an emergency change ends with its approval
  COMPLETED: "Applied",
  APPLIED: "Applied",
  ROLLED_BACK: "Reverted",
  FAILED: "Failed",
  REJECTED: "Rejected",
  CANCELLED: "Cancelled",
};

export const failingAndLive = "Failing and still live";

const failedGuardLabels: Record<string, string> = { reverted: "Reverted by a guard", "failing-and-live": failingAndLive };

export const validApprovals = (c: ChangeJson) => (c.approvals ?? []).filter((a) => !a.lapsed);

/** allows reports whether the status permits an action. Promotions call apply "execute". */
export const allows = (c: ChangeJson, action: string): boolean =>
  Boolean(c.allowed?.some((name) => (name === "execute" ? "apply" : name) === action));

/** stateOf returns what an open request waits for, as ReviewProgress.state defines it, or "" if the request has ended. */
export const stateOf = (c: ChangeJson): string => c.progress?.state ?? "";

export function reviewStatus(c: ChangeJson): string {
  const state = stateOf(c);
  if (c.notice && (state === "scheduled" || state === "ready")) {
    return `${state === "ready" ? "Approved" : "Scheduled"}, weakened`;
  }
  if (c.needsOperator && state === "awaiting-approval") {
    return "Awaiting an operator";
  }
  const failedGuard = c.status !== "ROLLED_BACK" && failedGuardLabels[c.guard?.outcome ?? ""];
  return stateLabels[state] ?? (failedGuard || (statusLabels[c.status ?? ""] ?? c.status ?? ""));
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

/** hasOtherApprover reports whether a member other than the caller has a role that can approve. */
export const hasOtherApprover = (members: TenantMemberJson[], me: SelfResponseJson | undefined): boolean =>
  members.some((m) => !samePerson({ id: m.user }, me?.actor) && m.roles?.some((role) => role !== "viewer" && role !== "editor"));

export const startsLater = (c: ChangeJson): boolean => Date.parse(c.startAt ?? "") > Date.now();

/** awaitsAuthor reports whether a request makes no progress until its author edits, repairs or applies it. */
export const awaitsAuthor = (c: ChangeJson): boolean => ["returned", "blocked", "ready"].includes(stateOf(c));

/** isRevert reports whether a request reverts a promotion or an environment. The history determines its content. */
export const isRevert = (c: ChangeJson): boolean => Boolean(c.revertedPromotionId || c.items?.some((item) => item.kind === "environment"));

const nameKeys = (keys: string[]) => (keys.length > 2 ? `${keys[0]} and ${keys.length - 1} more` : keys.join(" and "));

/** withTitle replaces the stored title of a promotion or its revert, which names only its type. A request from a list has no items to name. */
export function withTitle(c: ChangeJson): ChangeJson {
  const keys = nameKeys((c.items ?? []).map((item) => item.key ?? ""));
  if (c.revertedPromotionId) {
    return { ...c, title: `Revert ${keys ? `the promotion of ${keys}` : "a promotion"} to ${c.environment}` };
  }
  return c.kind === "promotion" && keys ? { ...c, title: `Promote ${keys} to ${c.environment}` } : c;
}

/** isRequestedReviewer reports whether a request names the caller, by user name, email address or group. */
export function isRequestedReviewer(c: ChangeJson, me: SelfResponseJson | undefined): boolean {
  const names = [me?.actor?.id, me?.actor?.email, ...(me?.token?.groups ?? [])].filter(Boolean).map(normalizeName);
  return Boolean(c.reviewers?.some((name) => names.includes(normalizeName(name))));
}

/** promotionAsChange returns a promotion in the form in which ChangeService returns it. */
export function promotionAsChange(p: PromotionJson): ChangeJson {
  const keys = [...(p.flagIds ?? []), ...(p.configIds ?? []), ...(p.keyPatterns ?? [])];
  const title = `Promote ${nameKeys(keys) || "everything"} from ${p.sourceEnvironment}`;
  return { ...p, kind: "promotion", title, environment: p.targetEnvironment, author: p.createdBy };
}

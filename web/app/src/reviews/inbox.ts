// The requests, rollouts, schedules and guards that wait for the signed-in user, and the notification about new requests.
import { computed, effect, signal } from "@preact/signals";
import { query } from "../shared/address";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import { actorName } from "../parts/basics";
import { toast } from "../parts/dialog";
import { missingRole, whyNotAllowed } from "../shared/permissions";
import { withStorage } from "../shared/preferences";
import { rejectedPromotions } from "./rejected-promotions";
import { awaitsAuthor, isRequestedReviewer, promotionAsChange, samePerson } from "../shared/review-status";
import { awaitsApproval } from "../shared/rollout-steps";
import { environments, flags, reviews, rollouts, schedules, self, state, undecided } from "../server/store";
import { unresolvedGuards } from "../rollouts/unresolved-guards";

export const policyOf = (env: string | undefined) => environments.value.find((e) => e.key === env)?.policy;

const namesMe = (c: ChangeJson) => isRequestedReviewer(c, self.value);

const awaitsMyApproval = (c: ChangeJson) => Boolean(c.reviewPermission?.awaited);

export const isMine = (c: ChangeJson): boolean => samePerson(c.author, self.value?.actor);

const dismissedKey = "hoist.dismissedPromotions";

/** The IDs of the last promotions and rollbacks that were dismissed or edited in this browser. The server has no field for that. */
const dismissed = signal(withStorage((s) => s.getItem(dismissedKey))?.split(" ") ?? []);

export function dismissFromInbox(id: string): void {
  dismissed.value = [...dismissed.value.slice(-99), id];
  withStorage((s) => s.setItem(dismissedKey, dismissed.value.join(" ")));
}

const rejected = computed(() => rejectedPromotions(undecided.value.ownPromotions ?? [], Date.now()).map(promotionAsChange));

/** A promotion cannot be returned to its author, so a rejected one takes that role. */
const returnedPromotions = computed(() => rejected.value.filter((c) => isMine(c) && !dismissed.value.includes(c.id ?? "")));

export const isReturnedPromotion = (c: ChangeJson): boolean => returnedPromotions.value.some((p) => p.id === c.id);

/** The requests that the caller can approve, or must finish as their author. Those that name the caller as a reviewer come first. */
export const waitingRequests = computed(() =>
  reviews.value
    .filter((c) => awaitsMyApproval(c) || (isMine(c) && awaitsAuthor(c)))
    .concat(returnedPromotions.value)
    .sort((a, b) => Number(namesMe(b)) - Number(namesMe(a))),
);

function canContinue(r: RolloutJson): boolean {
  const env = r.environment ?? "";
  const flag = flags.value.get(env)?.get(r.flag ?? "")?.flag;
  return awaitsApproval(r)
    ? !whyNotAllowed("rollout.approve", env, flag) && ![r.by, ...(r.approvals ?? [])].some((by) => samePerson(by, self.value?.actor))
    : Boolean(r.needsHuman) && !whyNotAllowed(r.reason === "hold" ? "rollout.promote" : "rollout.resume", env, flag);
}

/** The environments in which the caller can resolve guards and rollbacks. */
const operatedEnvironments = computed(() => environments.value.map((e) => e.key).filter((env) => !missingRole("guard.measure", env)));

/** rollbackId identifies one rollback of a rollout, which can be retried. */
export const rollbackId = (r: RolloutJson): string => `${r.environment}/${r.id}/${r.attempt}`;

/** isOpenRollback reports whether an undecided rollback still needs a decision: its flag is in use, and it was not dismissed. */
export function isOpenRollback(r: RolloutJson): boolean {
  const known = flags.value.get(r.environment ?? "");
  const flag = known?.get(r.flag ?? "")?.flag;
  const isRetried = rollouts.value.get(r.environment ?? "")?.some((live) => live.flag === r.flag);
  return (!known || Boolean(flag && !flag.archived)) && !isRetried && !dismissed.value.includes(rollbackId(r));
}

export const openRollbacks = computed(() =>
  (undecided.value.rollbacks ?? []).filter((r) => operatedEnvironments.value.includes(r.environment) && isOpenRollback(r)),
);

const canRetry = ({ environment = "", flag = "" }: RolloutJson) =>
  !whyNotAllowed("rollout.retry", environment, flags.value.get(environment)?.get(flag)?.flag);

/** The rollouts that do not continue by themselves, and that the caller can approve, resume or retry. */
export const waitingRollouts = computed(() =>
  [...rollouts.value.values()].flat().filter(canContinue).concat(openRollbacks.value.filter(canRetry)),
);

/** The schedules that a stop holds, and that the caller can resume. createdBy may be an approver instead of the author. */
export const waitingSchedules = computed(() =>
  [...schedules.value.values()]
    .flat()
    .filter(
      ({ status, environment = "", flag = "" }) =>
        status === "held" && !whyNotAllowed("schedule.resume", environment, flags.value.get(environment)?.get(flag)?.flag),
    ),
);

/** The unresolved guards of the environments in which the caller can resolve them. */
export const waitingGuards = computed(() =>
  operatedEnvironments.value.flatMap((env) => unresolvedGuards((undecided.value.guards ?? []).filter((g) => g.environment === env))),
);

export const inboxCount = computed(() =>
  [waitingRequests, waitingRollouts, waitingSchedules, waitingGuards].reduce((sum, list) => sum + list.value.length, 0),
);

/** The notifications that were due at the last update. It is undefined before the first one, whose requests are not new. */
let known: Set<string> | undefined;

effect(() => {
  const due = waitingRequests.value.filter((c) => awaitsMyApproval(c) && (!c.reviewers?.length || namesMe(c)));
  const keyOf = (c: ChangeJson) => `${c.id} ${namesMe(c)}`;
  const added = due.find((c) => known && !known.has(keyOf(c)));
  known = state.value === "ready" ? new Set(due.map(keyOf)) : undefined;
  // On a phone, the notification would cover the effect of the review that is being read.
  if (added && !toast.peek()?.harm && !query.peek().has("review")) {
    const headline = namesMe(added) ? "Your review is requested" : `${actorName(added.author)} requests approval`;
    toast.value = {
      text: `${headline} in ${added.environment}: ${added.title}`,
    };
  }
});

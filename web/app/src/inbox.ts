// The reviews that wait for the signed-in user, and the notification about new ones.
import { computed, effect } from "@preact/signals";
import type { ChangeJson } from "./api/hoist/v1/change_pb";
import { actorName } from "./parts/basics";
import { toast } from "./parts/dialog";
import { awaitsApprovalBy, isRequestedReviewer } from "./review-status";
import { environments, reviews, self, state } from "./store";

export const policyOf = (env: string | undefined) => environments.value.find((e) => e.key === env)?.policy;

const namesMe = (c: ChangeJson) => isRequestedReviewer(c, self.value);

/** The requests that the caller can approve. Those that name the caller as a reviewer come first. */
export const waitingForMe = computed(() =>
  reviews.value
    .filter((c) => awaitsApprovalBy(c, self.value, policyOf(c.environment)))
    .sort((a, b) => Number(namesMe(b)) - Number(namesMe(a))),
);

/** The notifications that were due at the last update. It is undefined before the first one, whose requests are not new. */
let known: Set<string> | undefined;

effect(() => {
  const due = waitingForMe.value.filter((c) => !c.reviewers?.length || namesMe(c));
  const keyOf = (c: ChangeJson) => `${c.id} ${namesMe(c)}`;
  const added = due.find((c) => known && !known.has(keyOf(c)));
  known = state.value === "ready" ? new Set(due.map(keyOf)) : undefined;
  if (added && !toast.peek()?.harm) {
    const headline = namesMe(added) ? "Your review is requested" : `${actorName(added.author)} requests approval`;
    toast.value = {
      text: `${headline} in ${added.environment}: ${added.title}. See Reviews.`,
    };
  }
});

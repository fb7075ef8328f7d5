// The reviews that wait for the signed-in user, and the notification about new ones.
import { computed, effect } from "@preact/signals";
import { actorName } from "./parts/basics";
import { toast } from "./parts/dialog";
import { awaitsApprovalBy } from "./review-status";
import { environments, reviews, self, state } from "./store";

export const policyOf = (env: string | undefined) => environments.value.find((e) => e.key === env)?.policy;

export const waitingForMe = computed(() => reviews.value.filter((c) => awaitsApprovalBy(c, self.value, policyOf(c.environment))));

/** The requests that were waiting at the last update. It is undefined before the first one, whose requests are not new. */
let known: Set<string | undefined> | undefined;

effect(() => {
  const waiting = waitingForMe.value;
  const added = waiting.find((c) => known && !known.has(c.id));
  known = state.value === "ready" ? new Set(waiting.map((c) => c.id)) : undefined;
  if (added && !toast.peek()?.harm) {
    toast.value = { text: `${actorName(added.author)} requests your approval in ${added.environment}: ${added.title}. See Reviews.` };
  }
});

// Decides when the author of a pilot must choose its default. chooseDefault in cmd/hoist/internal/cli/flagcmd has the same rule.
import type { Draft } from "./draft";

type PilotDraft = Pick<Draft, "flag" | "base" | "later" | "request" | "hasChosenDefault">;

/** hasImpliedDefault reports whether the first rule or target of a draft has turned its default off, as asPilot does. */
function hasImpliedDefault({ flag, base: { flag: saved = {}, status }, hasChosenDefault }: PilotDraft): boolean {
  if (hasChosenDefault) {
    return false;
  }
  const wasUnreleased = status === "off" && !saved.rules?.length;
  const servedFeature = Boolean(saved.default?.variant) && saved.default?.variant !== saved.off;
  return wasUnreleased && servedFeature && Boolean(flag.rules?.length) && flag.default?.variant === flag.off;
}

/**
 * needsDefaultChoice reports whether a draft has an implied default that could empty a launch. That is the case if the flag has plans, and
 * if the draft takes effect later, when the flag may have been launched.
 */
export function needsDefaultChoice(draft: PilotDraft, { needsApproval, hasPlans }: { needsApproval: boolean; hasPlans: boolean }): boolean {
  const isDelayed = draft.later !== undefined || needsApproval || Boolean(draft.request);
  return hasImpliedDefault(draft) && (isDelayed || hasPlans);
}

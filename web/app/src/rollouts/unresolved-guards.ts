// Finds the guards that wait for a decision, and the next step of each.
import type { GuardJson } from "../api/hoist/v1/guard_pb";

/**
 * unresolvedGuards returns the guards whose write is in effect although it is unverified or has failed. guards is one environment's list,
 * newest first. Cancelling a guard is a decision, and a newer guard of the same objects replaces an older one.
 */
export function unresolvedGuards(guards: GuardJson[]): GuardJson[] {
  const guardedLater = new Set<string>();
  return guards.filter(({ objects = [], objectCount = 0, status, nextCommand }) => {
    const isReplaced = objects.length > 0 && objects.length >= objectCount && objects.every((name) => guardedLater.has(name));
    objects.forEach((name) => guardedLater.add(name));
    return !isReplaced && Boolean(nextCommand) && status !== "CANCELLED";
  });
}

/** nextAction returns the button that carries out a guard's next command, "command" if there is no such button, or "" if none is needed. */
export function nextAction({ nextCommand = "" }: GuardJson): "measure" | "accept" | "command" | "" {
  const action = (["measure", "accept"] as const).find((verb) => nextCommand.startsWith(`hoist guard ${verb} `));
  return action ?? (nextCommand ? "command" : "");
}

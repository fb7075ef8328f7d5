import assert from "node:assert/strict";
import { test } from "node:test";
import { rejectedPromotions } from "./rejected-promotions";
import { nextAction, unresolvedGuards } from "../rollouts/unresolved-guards";

test("unresolvedGuards: omits guards that were cancelled or replaced by a newer one", () => {
  const guard = (id: string, status: string, ...objects: string[]) => ({
    id,
    status,
    objects,
    objectCount: objects.length,
    nextCommand: status === "PASSED" ? undefined : `hoist guard accept ${id}`,
  });
  const guards = [
    guard("passed", "PASSED", "flag/a"),
    guard("replaced", "NO_DATA", "flag/a"),
    guard("partly replaced", "NO_DATA", "flag/a", "flag/b"),
    guard("cancelled", "CANCELLED", "flag/c"),
    guard("failed", "CONFLICT", "flag/d"),
  ];
  assert.deepEqual(
    unresolvedGuards(guards).map((g) => g.id),
    ["partly replaced", "failed"],
  );
});

test("nextAction: has a button for measuring and accepting, and shows any other command", () => {
  const commands = ["hoist guard measure 7 --wait", "hoist guard accept 7", "hoist flag kill a -e dev", undefined];
  assert.deepEqual(
    commands.map((nextCommand) => nextAction({ nextCommand })),
    ["measure", "accept", "command", ""],
  );
});

test("rejectedPromotions: omits promotions that are old or were proposed again", () => {
  const promotion = (id: string, status: string, key: string, more = {}) => ({
    id,
    status,
    promotionType: "SELECTIVE",
    flagIds: [key],
    targetEnvironment: "production",
    createdAt: "2040-01-20T00:00:00Z",
    ...more,
  });
  const own = [
    promotion("replacement", "VALIDATED", "a"),
    promotion("abandoned", "CANCELLED", "b"),
    promotion("other target", "VALIDATED", "b", { targetEnvironment: "staging" }),
    promotion("replaced", "REJECTED", "a"),
    promotion("waiting", "REJECTED", "b"),
    promotion("old", "REJECTED", "c", { createdAt: "2040-01-01T00:00:00Z" }),
  ];
  assert.deepEqual(
    rejectedPromotions(own, Date.parse("2040-01-21T00:00:00Z")).map((p) => p.id),
    ["waiting"],
  );
});

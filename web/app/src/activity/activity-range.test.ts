import assert from "node:assert/strict";
import { test } from "node:test";
import { eventsFromState, reversalOf } from "./activity-range";

test("eventsFromState: lists a kill and a rollback, but not the override of a schedule", () => {
  const at = "2030-01-01T10:00:00Z";
  const state = {
    flag: { key: "f" },
    revision: "1",
    updatedAt: "2020-01-01T00:00:00Z",
    exposures: [
      { owner: "schedule/ended", at, revision: "5" },
      { owner: "kill", at, revision: "6" },
    ],
  };
  const events = eventsFromState([state], [{ id: "f-2", phase: "rolled_back", endedAt: at, revision: "7" }], "2030-01-01T09:00:00Z");
  assert.deepEqual(
    events.map((e) => e.verb),
    ["rollout.rollback", "flag.kill"],
  );
});

test("reversalOf: names only the newest write, and prefers a kill to the abort that it caused", () => {
  const nameOf = (...events: [string, string][]) => reversalOf(events.map(([revision, verb]) => ({ revision, verb })))?.name;
  assert.equal(nameOf(["9", "rollout.rollback"], ["8", "rollout.start"]), "Rolled back");
  assert.equal(nameOf(["9", "rollout.abort"], ["9", "flag.kill"]), "Killed");
  assert.equal(nameOf(["9", "flag.unkill"], ["8", "flag.kill"]), undefined);
});

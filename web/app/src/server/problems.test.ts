import assert from "node:assert/strict";
import { test } from "node:test";
import { formatInstant, withLocalTimes } from "../shared/local-time";
import { describeProblem, describeWarning, revertNotes, warningsOf } from "./problems";

test("describeProblem: has the same location in a change request as in a direct write", () => {
  for (const prefix of ["", "/segment", "/commands/0", "/commands/0/segment"]) {
    assert.equal(describeProblem({ field: `${prefix}/rules/0/if/1`, message: "is empty" }), "Rule 1, clause 2: is empty");
  }
});

test("describeWarning: has no JSON pointer and no command", () => {
  assert.equal(describeWarning({ field: "/rules/0/then", message: 'serves "off"' }), 'Rule 1: serves "off".');
  assert.equal(
    describeWarning({ message: "flag a is killed", remedy: "to end that", command: "hoist flag unkill a" }),
    "Flag a is killed.",
  );
  assert.equal(describeWarning({ message: "new-checkout has a twin", remedy: "cancel one" }), "new-checkout has a twin; cancel one.");
});

test("warningsOf: shows the strings of a server that sends no details", () => {
  assert.deepEqual(warningsOf({ warnings: ["in use: a"] }), [{ message: "in use: a" }]);
});

test("revertNotes: omits the overrides of a flag that is not reverted", () => {
  const notes = [
    { kind: "skipped", key: "a", message: "flag a is not reverted: rollout a-2 needs it; abort the rollout first" },
    { kind: "override", key: "a", message: "flag a: rollout a-2 is not stopped and still controls its default" },
    { kind: "override", key: "b", message: "flag b: it stays killed" },
  ];
  assert.deepEqual(revertNotes(notes), [
    "Flag a is not reverted: rollout a-2 needs it; abort the rollout first.",
    "Flag b: it stays killed.",
  ]);
});

test("withLocalTimes: formats only the times that the server lists", () => {
  const times = [{ text: "2026-12-29T03:00:00.000Z", at: "2026-12-29T03:00:00Z" }];
  const message = "2026-12-29T03:00:00.000Z is before 2027-01-01T00:00:00Z";
  assert.equal(withLocalTimes(message, times), `${formatInstant("2026-12-29T03:00:00Z")} is before 2027-01-01T00:00:00Z`);
  assert.equal(describeWarning({ message, times }), `${withLocalTimes(message, times)}.`);
});

test("formatInstant: has the format of the server's effects", () => {
  process.env.TZ = "Asia/Tokyo";
  assert.equal(formatInstant("2099-02-28T21:00:00Z"), "1 March 2099, 06:00 +09:00");
  process.env.TZ = "UTC";
  assert.equal(formatInstant("2020-03-01T06:00:07Z"), "1 March 2020, 06:00:07 UTC");
  assert.doesNotMatch(formatInstant(new Date(Date.now() + 86_400_000).toISOString()), /\d{4}/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatInstant, withLocalTimes } from "../src/local-time";
import { describeProblem, describeWarning, revertNotes, splitAtVariants, warningsOf } from "../src/problems";

test("splitAtVariants: finds quoted variants, and leaves quoted values", () => {
  assert.deepEqual(splitAtVariants('Variant "blue" is never served.'), ["Variant ", "blue", " is never served."]);
  assert.deepEqual(splitAtVariants('Serves "off", which'), ["Serves ", "off", ", which"]);
  assert.deepEqual(splitAtVariants("It no longer serves “on”."), ["It no longer serves ", "on", "."]);
  assert.deepEqual(splitAtVariants('The string "true" is not a boolean.'), ['The string "true" is not a boolean.']);
});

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

test("withLocalTimes: formats the server's times, and keeps quoted input", () => {
  const local = formatInstant("2026-12-29T03:00:00Z");
  assert.equal(withLocalTimes("2026-12-29T03:00:00.000Z is in the past"), `${local} is in the past`);
  assert.equal(withLocalTimes("From 2026-12-29 03:00 UTC: on"), `From ${local}: on`);
  assert.equal(withLocalTimes('invalid value "2026-12-29T03:00:00Z"'), 'invalid value "2026-12-29T03:00:00Z"');
});

test("formatInstant: has the format of the server's effects", () => {
  assert.equal(formatInstant("2099-02-28T21:00:00Z", "Asia/Tokyo"), "1 March 2099, 06:00 +09:00");
  assert.equal(formatInstant("2020-03-01T06:00:07Z", "UTC"), "1 March 2020, 06:00:07 UTC");
  assert.doesNotMatch(formatInstant(new Date(Date.now() + 86_400_000).toISOString()), /\d{4}/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { copyOf } from "../shared/flag-edits";
import { plannedChanges } from "./planned";
import { hasOtherApprover } from "../shared/review-status";

test("plannedChanges gives schedules and requests one form, and says which will not run", () => {
  const day = (n: number) => `2099-01-0${n}T09:00:00Z`;
  const schedules = [
    { id: "s1", action: "ENABLE", status: "held", start: day(4) },
    { id: "s2", action: "REMOVE_TARGET", targetValue: "acme", status: "waiting", start: day(5), next: day(5) },
    { id: "s3", action: "DISABLE", status: "active", start: day(1) },
  ];
  const requests = [
    { id: "a", title: "Launch", status: "SCHEDULED", scheduledAt: day(3) },
    { id: "b", title: "Proposed", status: "PENDING", startAt: day(2), progress: { state: "awaiting-approval" } },
    { id: "c", title: "Conflicting", status: "SCHEDULED", scheduledAt: day(1), progress: { state: "blocked" } },
    { id: "d", title: "Undated", status: "PENDING" },
  ];
  assert.deepEqual(
    plannedChanges(undefined, schedules, requests).map(({ what, obstacle }) => [what, obstacle]),
    [
      ["Conflicting", "blocked"],
      ["Proposed", "not approved"],
      ["Launch", undefined],
      ["Targeting is on", "held"],
      ["The target `acme` ends", undefined],
      ["Targeting is off", undefined],
    ],
  );
});

test("copyOf turns targeting off and keeps the weights, but not the buckets", () => {
  const weights = [{ variant: "on", weight: 100_000 }];
  const copy = copyOf({ key: "a", enabled: true, default: { split: { salt: "a", weights, ranges: [{ variant: "on" }] } } }, "b", "");
  assert.equal(JSON.stringify(copy), JSON.stringify({ key: "b", default: { split: { weights } } }));
});

test("copyOf drops only the annotations of an import", () => {
  assert.deepEqual(copyOf({ annotations: { "import.source": "unleash", ticket: "7" } }, "b", "").annotations, { ticket: "7" });
});

test("hasOtherApprover counts neither the caller nor editors", () => {
  const me = { actor: { id: "admin" } };
  const members = [
    { user: "admin", roles: ["admin"] },
    { user: "eve", roles: ["editor"] },
  ];
  assert.equal(hasOtherApprover(members, me), false);
  assert.equal(hasOtherApprover([...members, { user: "olga", roles: ["operator"] }], me), true);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { formatInstant } from "../shared/local-time";
import { describeEvent } from "../shared/changes";
import { fromLocalInput, parseInstant, toLocalInput } from "../shared/local-time";
import { describeDetail } from "../rollouts/plan-lines";
import { targetsOf } from "../shared/promotion-paths";
import { describeMembers, choosePair, groupItems } from "./promotion-plan";
import { reviewStatus } from "../shared/review-status";
import { describeStepEvent } from "../shared/rollout-audit";
import { describeStoredSchedule } from "./schedule-text";

test("reviewStatus: shows the outcome of the guard", () => {
  assert.equal(
    reviewStatus({ status: "APPLIED", guard: { status: "INCONCLUSIVE", outcome: "failing-and-live" } }),
    "Failing and still live",
  );
});

test("reviewStatus: follows the server's state, and not the stored status", () => {
  assert.equal(reviewStatus({ status: "APPROVED", progress: { state: "awaiting-approval" } }), "Awaiting approval");
});

test("describeEvent: distinguishes a creation from a change", () => {
  const rows = [
    { verb: "flag.put", after: "a" },
    { verb: "flag.put", before: "a", after: "b" },
    { verb: "metric.put", after: "a" },
    { verb: "rollout.land" },
  ];
  assert.deepEqual(rows.map(describeEvent), ["Created", "Changed", "Metric created", "Rollout completed"]);
});

test("local time: converts in the local zone, and rejects ambiguous input", () => {
  process.env.TZ = "Europe/Berlin";
  assert.equal(fromLocalInput("2030-07-01T13:30"), "2030-07-01T11:30:00Z");
  assert.equal(toLocalInput("2030-01-01T12:30:00Z"), "2030-01-01T13:30");
  assert.equal(fromLocalInput("2030-03-31T02:30"), undefined, "the clocks skip this time");
  assert.deepEqual(["13:30", "2030-07-01T13:30", "1400", "2030-07-01T13:30+02:00"].map(parseInstant), [
    undefined,
    undefined,
    undefined,
    "2030-07-01T11:30:00Z",
  ]);
});

test("describeStoredSchedule: shows times in the schedule's zone", () => {
  const [action, start, effect] = describeStoredSchedule({
    action: "SET_VALUE",
    variant: "on",
    start: "2027-01-01T17:00:00.000Z",
    zone: "Asia/Tokyo",
    land: true,
  });
  assert.deepEqual([action, effect], ["The default serves on", "Edits the flag permanently"]);
  assert.equal(start, `Starts ${formatInstant("2027-01-01T17:00:00.000Z")}`, "in the viewer's zone");
});

test("choosePair: follows the policies", () => {
  const all = [{ key: "dev" }, { key: "staging" }, { key: "eu" }, { key: "us", policy: { allowFrom: ["staging"] } }];
  assert.deepEqual(targetsOf(all, "staging"), ["eu", "us"]);
  assert.deepEqual(
    [choosePair(all, "dev", null), choosePair(all, "us", "gone"), choosePair(all, "dev", "us")].map((p) => `${p.source} ${p.target}`),
    ["dev staging", "staging us", "us dev"],
  );
});

test("groupItems: offers an unchanged flag whose segment differs", () => {
  const items = [
    { kind: "segment", key: "inner", change: "modified", usedBy: ["f"] },
    { kind: "segment", key: "unused", change: "added" },
    { kind: "flag", key: "old", change: "removed" },
  ];
  const { candidates, rest } = groupItems(items);
  assert.deepEqual([candidates, rest], [[{ key: "f", kind: "flag", items: [items[0]] }], items.slice(1)]);
});

test("describeDetail: describes metrics, and keeps compound conditions", () => {
  const describeLine = (code: string, metric: string) => describeDetail({}, { code, record: btoa(metric) }).replaceAll("\u00a0", " ");
  assert.equal(
    describeLine("metric", '{"name":"errors","failureCondition":"result > 2","failureLimit":1,"guardStable":true}'),
    "Metric errors must stay below 2.\n1 failure is tolerated. The stable variant is measured too.",
  );
  assert.match(
    describeLine("dry-run-metric", '{"name":"e","failureCondition":"result > 2 && false"}'),
    /^Report only.*fails if result > 2 && false/,
  );
});

test("describeStepEvent: reports an advance only if the audience grew", () => {
  const steps = [
    { kind: "setWeight", weight: 20 },
    { kind: "hold", weight: 20 },
    { kind: "setWeight", weight: 50 },
  ];
  const events = [
    { revision: "2", move: "advance", kind: "holding", step: 1 },
    { revision: "3", move: "advance", kind: "step", from: 1, step: 2 },
  ];
  const stepEventLabel = (revision: string) =>
    describeStepEvent({ verb: "rollout.advance", target: "rollout/r", revision }, { steps, events }).label.replaceAll("\u00a0", " ");
  assert.deepEqual(["1", "2", "3"].map(stepEventLabel), [
    "Rollout progress recorded",
    "Rollout waiting at 20 %",
    "Rollout advanced from 20 % to 50 %",
  ]);
  assert.equal(describeEvent({ verb: "rollout.land", target: "flag/f" }), "Flag updated by its rollout");
});

test("describeMembers: names the attribute and the first keys", () => {
  assert.match(describeMembers({ include: ["a", "b", "c", "d"] }, { include: ["a", "b", "c"] }), /^includes d, a, b and 1 more/);
  const segments = [{ by: "company", include: ["a", "b", "c", "d"], rules: [{}] }, { exclude: ["a"] }, {}];
  const described = segments.map((segment) => describeMembers(segment));
  assert.deepEqual(described, ["includes a, b, c and 1 more (by company); has 1 rule", "excludes 1 key (by targetingKey)", "is empty"]);
});

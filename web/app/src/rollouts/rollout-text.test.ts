import assert from "node:assert/strict";
import { test } from "node:test";
import type { RolloutJson, RolloutMetricJson } from "../api/hoist/v1/rollout_pb";
import { reasonOf } from "../shared/format";
import { expandSteps } from "./plan";
import { isSkipped, stagesOf, stepTimes } from "../shared/rollout-steps";
import { overallHealth, rolloutStatus } from "./rollout-text";

const normalizeSpaces = (text: string) => text.replace(/\s/g, " ");
const timeAtMinute = (n: number) => new Date(n * 60_000).toISOString();
const steps = expandSteps([
  { weight: "", segment: "staff", wait: "10m" },
  { weight: "10", wait: "20m" },
  { weight: "50", wait: "" },
]);
const holding: RolloutJson = { flag: "f", candidate: "on", phase: "holding", attempt: 2, step: 1, holdEnd: timeAtMinute(10), steps };
const metric = (name: string, verdict: string, more: RolloutMetricJson = {}, value = "[0.2]"): RolloutMetricJson => ({
  ...{
    name,
    phase: "Running",
    unit: "ratio",
    failureCondition: "result[0] > 0.01",
    measurements: [{ verdict, value, stable: "[0.1]", detail: "RAW" }],
  },
  ...more,
});

test("stepTimes: estimates only while the rollout advances on its own", () => {
  const events = [
    { attempt: 1, at: timeAtMinute(-99) },
    { attempt: 2, at: timeAtMinute(0) },
    { attempt: 2, step: 1, at: timeAtMinute(0) },
  ];
  const stepMinutes = (r: RolloutJson, now = 1) =>
    Array.from(stepTimes({ ...holding, events, ...r }, now * 60_000), (at) => at && at / 60_000);
  assert.deepEqual(stepMinutes({}), [0, 0, 10, 10, 30, 30, undefined]);
  for (const stopped of [
    stepMinutes({ phase: "paused" }),
    stepMinutes({ freeze: {} }),
    stepMinutes({ phase: "aborted" }),
    stepMinutes({ evidenceMissing: ["m"] }, 11),
  ]) {
    assert.deepEqual(stopped.filter(Boolean), []);
  }
});

test("rolloutStatus: distinguishes a pending approval from a pause", () => {
  assert.equal(rolloutStatus(holding), "Running in ring staff");
  const status = (...reasons: string[]) =>
    normalizeSpaces(rolloutStatus({ ...holding, phase: "paused", step: 3, waits: reasons.map((reason) => ({ reason })) }));
  assert.deepEqual(
    [status("approval"), status("approval", "manual"), status("manual")],
    ["Awaiting approval at 10 %", "Paused at 10 %", "Paused at 10 %"],
  );
});

test("overallHealth: is not ok while any deciding metric lacks a success", () => {
  const ok = metric("a", "Successful");
  const levels = [
    [],
    [ok, { name: "b", phase: "Pending" }],
    [ok, metric("b", "NoData")],
    [ok, metric("b", "Error")],
    [ok, metric("b", "Failed", { dryRun: true })],
  ].map((m) => overallHealth(m).level);
  assert.deepEqual(levels, ["unknown", "unknown", "unknown", "harm", "ok"]);
});

test("reasonOf: omits the messages of the controller", () => {
  assert.deepEqual(
    [{ kind: "system" }, { kind: "user" }].map((actor) => reasonOf({ verb: "rollout.abort", actor, reason: "RAW" })),
    ["", "RAW"],
  );
});

test("overallHealth: is not ok for a value that nothing has checked", () => {
  const passed = (name: string, detail: string) => ({ name, measurements: [{ verdict: "Successful", detail }] });
  assert.equal(overallHealth([passed("latency", ""), passed("errors", "not checked: too few users")]).label, "errors: not checked");
});

test("isSkipped: marks the stages that an operator omitted in this attempt", () => {
  const stages = stagesOf(expandSteps(["10", "25", "50", "100"].map((weight) => ({ weight, wait: "1m" }))));
  const skipped = (move: string, step: number, attempt = 1) =>
    stages.filter((stage) => isSkipped({ attempt, events: [{ attempt: 1, move, from: 1, step }] }, stage)).map((stage) => stage.weight);
  assert.deepEqual(
    [skipped("skip", 3), skipped("promote-full", 8), skipped("promote", 2), skipped("skip", 3, 2)],
    [[25], [25, 50], [], []],
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  defaultCandidate,
  expandSteps,
  newPlanForm,
  type Plan,
  planError,
  planFormOf,
  planOf,
  presets,
  reusableMetrics,
  stepsError,
} from "./plan";
import { describeDetail } from "./plan-lines";
import { metricErrors, metricFormOf, metricOf, metricsOf, newMetricForm, type PlanMetric, withUnit } from "./plan-metric";
import { planDuration } from "../shared/rollout-steps";

const jsonRoundTrip = (value: unknown): unknown => JSON.parse(JSON.stringify(value));
const prometheus = { source: "prom", query: 'errors{v="{{args.cohort}}"}\n', timeout: "5s" };

const errors: PlanMetric = {
  name: "Errors",
  interval: "1m0s",
  unit: "ratio",
  failureCondition: "len(result) > 0 && result[0] >= 0.070",
  failureLimit: 3,
  initialDelay: "1m0s",
  guardStable: true,
  prometheus,
};
const once: PlanMetric = { name: "once", successCondition: "result[0] < 2 * stable[0]", failureLimit: -1, noData: "fail", prometheus };
const metrics: PlanMetric[] = [
  errors,
  once,
  { name: "build", scope: "global", successCondition: 'result == "ok"', web: { source: "ci", path: "/x", body: "{}" } },
  { name: "crashes", interval: "30s", noData: "inconclusive", outcomes: { metric: "crash" } },
  { name: "burn", burnRate: { source: "prom", objective: 0.999 } },
];

test("planOf: an unedited form returns its plan unchanged", () => {
  const analysis = { args: { job: "shop" }, dryRun: ["burn"], background: { repeat: "once", metrics } };
  const plans: [Plan, ReturnType<typeof expandSteps>][] = [
    [
      { generate: { list: [10], hold: "1h0m0s" }, analysis, notify: ["webhook:chat"], target: { by: "org" }, onFailure: "pause" },
      expandSteps([{ weight: "10", wait: "1h" }]),
    ],
    [{ steps: [{ gates: [] }], analysis: "none" }, [{ kind: "gates", names: ["hours"] }]],
    [{ strategy: "blueGreen", blueGreen: {}, analysis: {} }, [{ kind: "analysis", names: ["smoke"] }]],
  ];
  for (const [plan, expandedSteps] of plans) {
    const form = planFormOf({ plan: plan as never, expandedSteps });
    assert.equal(planError(form), "");
    assert.deepEqual(jsonRoundTrip(planOf(form)), plan);
  }
});

test("planOf: edited steps replace generated ones", () => {
  const form = planFormOf({
    plan: { generate: { list: [10], hold: "24h0m0s" }, analysis: "none" },
    expandedSteps: expandSteps([{ weight: "10", wait: "24h" }]),
  });
  assert.deepEqual(form.steps, [{ weight: "10", wait: "1d" }]);
  assert.deepEqual(
    jsonRoundTrip(
      planOf({
        ...form,
        steps: [
          { weight: "", segment: "staff", wait: "" },
          { weight: "0,5", wait: "1h 30m" },
        ],
      }),
    ),
    {
      strategy: "rings",
      rings: [{ name: "staff", segments: ["staff"] }],
      steps: [{ setRing: "staff" }, { approval: { count: 1 } }, { setWeight: 0.5 }, { hold: "5400s" }],
      analysis: "none",
    },
  );
});

test("stepsError: names the step", () => {
  const step = (weight: string, wait = "1m") => ({ weight, wait });
  assert.match(stepsError([step("5"), step("5")]), /^Step 2: percentages must increase/);
  assert.match(stepsError([step("101")]), /^Step 1: percentages/);
  assert.match(stepsError([step("5", "10")]), /^Step 1: invalid duration “10”/);
  assert.match(stepsError([step("5"), { ...step(""), segment: "a" }, { ...step(""), segment: "a" }]), /^Step 3: an earlier step/);
  assert.match(planError({ ...newPlanForm(), steps: presets[3].steps }), /^Step 1: choose a segment/);
  assert.equal(stepsError([]), "Add at least one step.");
});

test("planDuration: is the sum of the holds", () => {
  assert.deepEqual(
    presets.slice(0, 3).map((p) => planDuration(expandSteps(p.steps)).replace(/\s/g, " ")),
    ["20 min", "2 h 30 min", "At least 3 d 1 h"],
  );
});

test("metricOf: converts a percentage, and changes only the limit of an existing condition", () => {
  const form = metricFormOf(errors);
  assert.equal(form.limit, "7");
  assert.equal(metricOf(withUnit(form, "s")).failureCondition, errors.failureCondition);
  assert.equal(metricOf({ ...form, limit: "1.1" }).failureCondition, "len(result) > 0 && result[0] >= 0.011");
  assert.equal(metricOf({ ...newMetricForm("web"), stays: "above", limit: "-2" }).failureCondition, "result < -2");
});

test("metricsOf: omits unselected metrics, and never reuses a name", () => {
  const added = { ...newMetricForm("prometheus"), name: "once", limit: "1" };
  assert.deepEqual(
    metricsOf([added, { ...metricFormOf(errors), selected: false }, metricFormOf(once), added]).map((m) => m.name),
    ["once-2", "once", "once-3"],
  );
});

test("metricErrors: an empty form, and a query for all users, are incomplete", () => {
  assert.deepEqual(Object.keys(metricErrors(newMetricForm("prometheus"))), ["name", "address", "query", "limit"]);
  const form = { ...newMetricForm("prometheus", "prom"), name: "a", query: "up", limit: "1", failures: "1.5", interval: "5" };
  assert.deepEqual(Object.keys(metricErrors(form)), ["query", "failures", "interval"]);
  assert.deepEqual(metricErrors({ ...form, cohorts: "all", failures: "0", interval: "5s" }), {});
});

test("reusableMetrics: fills in the plan's own arguments only", () => {
  const plan = {
    analysis: { args: { job: 'a"b' }, background: { metrics: [{ name: "m", prometheus: { query: "{{ args.job }} {{args.cohort}}" } }] } },
  };
  assert.equal(reusableMetrics(plan)[0]?.prometheus?.query, 'a"b {{args.cohort}}');
});

test("metricOf: a requests metric keeps its other settings, and omits an empty allow", () => {
  const base = {
    name: "requests",
    initialDelay: "1m",
    failureLimit: 2,
    requests: { failureMargin: 0.02, minRequests: 20, allow: ["4xx"] },
  };
  const edit = (changes: object) => jsonRoundTrip(metricOf({ ...metricFormOf(base), ...changes }));
  assert.deepEqual(edit({}), base);
  assert.deepEqual(edit({ allow: [], minRequests: " " }), { ...base, requests: { failureMargin: 0.02 } });
  assert.deepEqual(edit({ allow: ["slow"], minRequests: "5" }), {
    ...base,
    requests: { failureMargin: 0.02, minRequests: 5, allow: ["slow"] },
  });
  for (const minRequests of ["0", "-1", "1.5", "1,000", "many"]) {
    assert.deepEqual(Object.keys(metricErrors({ ...metricFormOf(base), minRequests })), ["minRequests"]);
  }
});

test("metricOf: a slowMargin of 1 allows slower requests until that is cleared", () => {
  const form = metricFormOf({ name: "requests", requests: { slowMargin: 1 } });
  assert.deepEqual(form.allow, ["slow"]);
  assert.deepEqual(jsonRoundTrip(metricOf(form).requests), { slowMargin: 1 });
  assert.deepEqual(jsonRoundTrip(metricOf({ ...form, allow: [] }).requests), {});
});

test("describeDetail: a reviewer sees what a requests metric allows", () => {
  const record = btoa(JSON.stringify({ name: "requests", requests: { allow: ["slow", "4xx"], minRequests: 20 } }));
  assert.match(describeDetail({}, { code: "metric", record }), /Allowed: slower requests, more 4xx responses\. Needs 20 requests/);
});

test("planOf: adding the check of requests sets the deadline, and an existing plan keeps its own", () => {
  const requests = [{ name: "requests", requests: {} }];
  assert.equal(planOf(newPlanForm(requests)).progressDeadline, "1h");
  assert.equal(planOf(newPlanForm([errors])).progressDeadline, undefined);
  assert.equal(planOf({ ...newPlanForm(requests), base: { plan: { onDeadline: "rollback" }, expanded: [] } }).onDeadline, "rollback");
  assert.equal(planOf(planFormOf({ plan: { analysis: { background: { metrics: requests } } } })).progressDeadline, undefined);
});

test("defaultCandidate: prefers the variant that a split has begun to release", () => {
  const flag = { type: "string", enabled: true, off: "grey", variants: ["grey", "red", "blue"].map((key) => ({ key })) };
  const split = (...variants: string[]) => ({ split: { weights: variants.map((variant) => ({ variant, weight: 50_000 })) } });
  assert.equal(defaultCandidate(flag, { variant: "grey" }), "red");
  assert.equal(defaultCandidate(flag, split("grey", "blue")), "blue");
  assert.equal(defaultCandidate(flag, split("red", "blue")), undefined);
  assert.equal(defaultCandidate({ ...flag, enabled: false, default: { variant: "blue" } }, { variant: "grey" }), "blue");
});

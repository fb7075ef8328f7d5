import assert from "node:assert/strict";
import { test } from "node:test";
import { formatResult, metricLimit, parseMeasurement, withLimit } from "../src/measurements";

test("metricLimit: accepts only a direct comparison of result with a number", () => {
  for (const [failureCondition, at] of [
    ["result > 0.05", 0.05],
    ["result[0]>=1e-3", 0.001],
    ["asFloat(result.rate) > 2", 2],
    ["len(result) > 0 && result[0] > 0.05", 0.05],
    ["(result > 2 * stable) or (result > 7)", 7],
    ["result[0] > 2 * stable[0]", undefined],
    ["result > 0.05 + stable", undefined],
    ["result - stable > 0.01", undefined],
    ["!(result < 0.05)", undefined],
  ] as const) {
    assert.equal(metricLimit({ failureCondition })?.at, at, failureCondition);
  }
  assert.deepEqual(metricLimit({ successCondition: "result >= 0.99" }), { at: 0.99, harm: "below" });
});

test("withLimit: replaces only the limit", () => {
  assert.equal(
    withLimit({ failureCondition: "len(result) > 0 && result[0] > 0.05" }, 0.1).failureCondition,
    "len(result) > 0 && result[0] > 0.1",
  );
});

test("parseMeasurement: returns the number that the condition reads", () => {
  for (const [text, failureCondition, value] of [
    ["[0.2]", "result[0] > 1", 0.2],
    ["[1e-07 3]", "result[1] > 1", 3],
    ["[1 3]", "any(result, # > 2)", NaN],
    ['{"count":9,"rate":"0.5"}', "asFloat(result.rate) > 1", 0.5],
    ['"HTTP 503"', 'result != "ok"', NaN],
    ["[NaN]", "result[0] > 1", NaN],
    ["null", "result > 1", NaN],
    ["", "result > 1", NaN],
  ] as const) {
    assert.equal(parseMeasurement(text, { failureCondition }), value, text);
  }
});

test("formatResult: rounds, but never onto the limit", () => {
  const m = { failureCondition: "result > 0.02", unit: "ratio" };
  assert.deepEqual(
    ["0.0061234", "0.0200004", "123.456", '"down"', "[]", "[NaN NaN]"].map((text) => formatResult(text, m)),
    ["0.612\u00a0%", "2.00004\u00a0%", "12,346\u00a0%", '"down"', "", ""],
  );
});

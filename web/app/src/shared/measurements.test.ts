import assert from "node:assert/strict";
import { test } from "node:test";
import { formatResult, metricLimit, withLimit } from "./measurements";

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

test("formatResult: rounds, but never onto the limit", () => {
  const m = { failureCondition: "result > 0.02", unit: "ratio" };
  assert.deepEqual(
    [{ number: 0.0061234 }, { number: 0.0200004 }, { number: 123.456 }, { number: 0 }, { text: '"down"' }, undefined].map((result) =>
      formatResult(result, m),
    ),
    ["0.612\u00a0%", "2.00004\u00a0%", "12,346\u00a0%", "0\u00a0%", '"down"', ""],
  );
});

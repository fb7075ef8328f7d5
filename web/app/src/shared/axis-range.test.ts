import assert from "node:assert/strict";
import { test } from "node:test";
import { intervalRange, metricRange } from "./axis-range";

test("metricRange: a percentage stays between 0 and 100 %", () => {
  assert.equal(metricRange([0.995, 1], { at: 0.98, harm: "below" }, "ratio")[1], 1);
  assert.deepEqual(metricRange([95, Number.NaN], { at: 5, harm: "above" }, "%"), [0, 100]);
  assert.deepEqual(metricRange([200], undefined, "%"), [0, 250]);
  assert.deepEqual(metricRange([], undefined, "ms"), [0, 1]);
});

test("intervalRange: follows the current interval, and ends at the lowest possible value", () => {
  assert.deepEqual(intervalRange({ low: 4, high: 80 }, [-100, Infinity]), [-40, 120]);
  assert.deepEqual(intervalRange({ low: -90, high: 910 }, [-100, Infinity]), [-100, 1410]);
});

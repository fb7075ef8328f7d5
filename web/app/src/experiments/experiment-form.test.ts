import assert from "node:assert/strict";
import { test } from "node:test";
import { type ExperimentForm, formOf, readForm, weightsOf } from "./experiment-form";
import { axisRange, describeEvidence } from "./results";
import { trackSnippet } from "./track-snippet";

const flag = { variants: ["a", "b", "c"].map((key) => ({ key })) };

function readFormWith(change: Partial<ExperimentForm>) {
  const form = { ...formOf(), ...change };
  return readForm(form, "test", weightsOf(form, flag, "b"));
}

test("readForm: puts the control first, and resets the weights when the variants change", () => {
  const weights = new Map([
    ["a", "20"],
    ["b", "80"],
  ]);
  assert.deepEqual(readFormWith({ weights }).experiment.arms, [
    { variant: "b", weight: 80 },
    { variant: "a", weight: 20 },
  ]);
  assert.deepEqual(
    readFormWith({ weights, variants: ["a", "c"] }).experiment.arms?.map((arm) => arm.weight),
    [33.334, 33.333, 33.333],
  );
});

test("readForm: allocates partial traffic in a group", () => {
  const groupOf = (change: Partial<ExperimentForm>) => [readFormWith(change).experiment.group, readFormWith(change).experiment.groupShare];
  assert.deepEqual(
    [groupOf({}), groupOf({ traffic: "12,5" }), groupOf({ group: " cart " })],
    [
      ["", 0],
      ["test", 12.5],
      ["cart", 100],
    ],
  );
});

test("readForm: reports invalid fields", () => {
  assert.deepEqual(Object.values(readFormWith({}).errors).filter(Boolean), []);
  assert.match(
    readFormWith({
      weights: new Map([
        ["a", "20"],
        ["b", "70"],
      ]),
    }).errors.weights ?? "",
    /add up to 90/,
  );
  assert.match(
    readFormWith({
      weights: new Map([
        ["a", ""],
        ["b", "100"],
      ]),
    }).errors.weights ?? "",
    /Invalid percentage for a/,
  );
  assert.equal(
    Object.values(readFormWith({ traffic: "0", plannedUsers: "10,000", breakdown: "a,b,c,d" }).errors).filter(Boolean).length,
    3,
  );
  assert.match(readFormWith({ plannedEnd: true }).errors.plannedUsers ?? "", /needs the number/);
});

test("describeEvidence: formats extreme values and final tests", () => {
  assert.equal(describeEvidence({ difference: { eValue: "Infinity" } }), "p-value <\u00a00.0001, e-value >\u00a01,000,000");
  assert.equal(describeEvidence({ difference: { pValue: 0.0312, final: true } }), "p-value 0.031");
});

test("axisRange: extends beyond 100 %", () => {
  assert.equal(axisRange([{ arms: [{ difference: { relative: true, low: 0.62, high: 1.87 } }] }]), 2);
});

test("trackSnippet: quotes event names", () => {
  const events = [{ event: `it's "paid"`, valued: true }];
  assert.equal(trackSnippet("Go", events, "org", ""), `flags.Track("it's \\"paid\\"", user, 20)`);
  assert.ok(
    trackSnippet("curl", events, "org", "").endsWith(
      `-d '{"outcomes":[{"event":"it'\\''s \\"paid\\"","value":20,"units":{"org":"user-1"}}]}'`,
    ),
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClauseJson } from "../api/hoist/v1/flag_pb";
import { typeClause } from "./clause-types";
import { contextOf } from "../flags/context";
import { withTargets } from "./flag-edits";

const typedValuesAndCoerce = (operator: string, values: ClauseJson["values"], types: string[]) => {
  const { values: stored, coerce = false } = typeClause({ operator, values }, { operator }, types);
  return [stored, coerce];
};

test("typeClause: uses the reported type, and coerces where there is no single one", () => {
  assert.deepEqual(typedValuesAndCoerce("in", ["1005"], ["number"]), [[1005], false]);
  assert.deepEqual(typedValuesAndCoerce("in", [true, "true"], ["boolean"]), [[true], false]);
  assert.deepEqual(typedValuesAndCoerce("in", [1005], ["string"]), [["1005"], false]);
  assert.deepEqual(typedValuesAndCoerce("in", ["1005"], []), [["1005"], true]);
  assert.deepEqual(typedValuesAndCoerce("in", [1005], ["number", "string"]), [[1005], true]);
  assert.deepEqual(typedValuesAndCoerce("in", ["1234567890123456789"], ["number"]), [["1234567890123456789"], true]);
  assert.deepEqual(typedValuesAndCoerce("in", ["DE"], []), [["DE"], false]);
  assert.deepEqual(typedValuesAndCoerce("gte", [18], ["string"]), [[18], true]);
  assert.deepEqual(typedValuesAndCoerce("starts-with", ["42"], ["number"]), [["42"], true]);
});

test("typeClause: drops the coerce of a half-typed value, and keeps an author's options", () => {
  const half = { operator: "in", values: ["1"], coerce: true };
  assert.deepEqual(typeClause({ ...half, values: ["1a"] }, half, []), { operator: "in", values: ["1a"] });
  const version = { operator: "semver-gte", values: ["2.0.0"], coerce: true };
  assert.equal(typeClause({ ...version, values: ["3.0.0"] }, version, ["string"]).coerce, true);
  const imported = { operator: "in", values: ["5"], as: "text" };
  assert.deepEqual(typeClause(imported, imported, ["number"]), imported);
});

test("typeClause: a value does not keep the type of the previous attribute", () => {
  const seats = { attribute: "seats", operator: "in", values: [5] };
  assert.deepEqual(typeClause({ ...seats, attribute: "seats_paid" }, seats, []), {
    attribute: "seats_paid",
    operator: "in",
    values: ["5"],
    coerce: true,
  });
  assert.deepEqual(typeClause({ ...seats, negate: true }, seats, []), { ...seats, negate: true });
});

test("withTargets: a numeric targeting key matches in both types", () => {
  assert.equal(withTargets({}, "on", ["1005"]).rules?.[0]?.if?.[0]?.coerce, true);
});

test("contextOf: sends an attribute in its reported type, whatever the clause compares", () => {
  const types: Record<string, string[]> = { id: ["number"], beta: ["boolean"], age: ["string"] };
  const clauses = [
    { attribute: "id", operator: "in", values: ["1005"] },
    { attribute: "age", operator: "gte", values: [18] },
  ];
  assert.deepEqual(
    contextOf({ id: "1005", beta: "true", age: "20" }, clauses, (name) => types[name] ?? []),
    { id: 1005, beta: true, age: "20" },
  );
});

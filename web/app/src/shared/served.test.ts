import assert from "node:assert/strict";
import { test } from "node:test";
import { isTargetList, ruleName } from "./served";
import { duration } from "./format";
import { describeClause, describeBucketing } from "./sentence";

test("ruleName: uses a chosen ID or the audience, and never a generated ID", () => {
  const country = [{ attribute: "country", operator: "in", values: ["DE", "FR"] }];
  assert.equal(ruleName({ id: "europe", if: country }), "europe");
  assert.equal(ruleName({ id: "country-DE", if: country }), "“country is one of DE, FR”");
  assert.equal(ruleName({ id: "r", if: [{ operator: "segment", values: ["staff"] }] }), "staff");
});

test("formatting: durations and bucketing settings", () => {
  assert.deepEqual(["1h0m0s", "1h30m0s", "1.5s", "7d"].map(duration), ["1\u00a0h", "1\u00a0h 30\u00a0min", "1.5\u00a0s", "7d"]);
  assert.equal(describeBucketing({ by: "org", hash: "growthbook-v2" }), "Users are bucketed by org. Uses the same hash as GrowthBook.");
  assert.equal(describeBucketing({ by: "targetingKey", hash: "murmur3-32" }), "");
});

test("describeClause: renders clauses as sentences", () => {
  const describeTestClause = (clause: object) =>
    describeClause(clause)
      .map((p) => (typeof p === "string" ? p : Object.values(p)[0]))
      .join("");
  assert.equal(
    describeTestClause({ attribute: "email", operator: "ends-with", values: ["@shop.example"] }),
    "email ends with @shop.example",
  );
  assert.equal(
    describeTestClause({ attribute: "country", operator: "in", negate: true, values: ["DE", "AT"] }),
    "country is none of DE AT",
  );
  assert.equal(describeTestClause({ attribute: "age", operator: "gte", values: [18] }), "age is at least 18");
  assert.equal(describeTestClause({ operator: "segment", values: ["beta"], negate: true }), "they are not in beta");
  assert.equal(describeTestClause({ attribute: "x", operator: "exists" }), "x exists");
  assert.equal(describeTestClause({ attribute: "n", operator: "in", values: [1, 2, 3, 4, 5, 6, 7] }), "n is one of 1 2 3 4 5 and 2 more");
  assert.equal(describeTestClause({ attribute: "x", operator: "of-a-newer-release", values: ["y"] }), "x of-a-newer-release y");
});

test("isTargetList: decides as the server does, and names the rule", () => {
  const clause = { attribute: "targetingKey", operator: "in", values: ["acme", 7] };
  const lists = [{}, { description: "Trials" }, { disabled: true }, { if: [{ ...clause, ignoreCase: true }] }];
  const others = [{ id: "acme" }, { then: { split: {} } }, { if: [clause, clause] }, { if: [{ ...clause, negate: true }] }];
  for (const [i, fields] of [...lists, ...others].entries()) {
    const rule = { id: "targets-on", if: [clause], then: { variant: "on" }, ...fields };
    assert.deepEqual([isTargetList(rule), ruleName(rule) === "individual targets"], [i < lists.length, i < lists.length]);
  }
});

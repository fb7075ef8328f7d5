import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagStateJson } from "../src/api/hoist/v1/flag_pb";
import { summarizeServed } from "../src/served";
import { duration } from "../src/format";
import { describeClause, describeBucketing } from "../src/sentence";

const boolean: FlagStateJson = {
  flag: {
    key: "f",
    type: "boolean",
    enabled: true,
    off: "off",
    variants: [
      { key: "on", value: true },
      { key: "off", value: false },
    ],
    default: { variant: "off" },
  },
};
const flagStateWith = (flag: object, state: object = {}): FlagStateJson => ({ ...boolean, ...state, flag: { ...boolean.flag, ...flag } });
const split = (...weights: [string, number][]) => ({ split: { weights: weights.map(([variant, weight]) => ({ variant, weight })) } });

test("summarizeServed: describes each kind of flag state", () => {
  const staff = { id: "r", if: [{ operator: "segment", values: ["staff"] }], then: { variant: "on" } };
  const texts = {
    off: summarizeServed(boolean).text,
    disabled: summarizeServed(flagStateWith({ enabled: false, default: { variant: "on" } })).text,
    on: summarizeServed(flagStateWith({ default: { variant: "on" } })).text,
    share: summarizeServed(flagStateWith({ default: split(["on", 10_000], ["off", 90_000]) })).text,
    thousandth: summarizeServed(flagStateWith({ default: split(["on", 1], ["off", 99_999]) })).text,
    staff: summarizeServed(flagStateWith({ rules: [staff] })).text,
    exception: summarizeServed(flagStateWith({ default: { variant: "on" }, rules: [{ ...staff, then: { variant: "off" } }] })).text,
    killed: summarizeServed(flagStateWith({}, { killed: true, exposures: [{ owner: "kill", by: { id: "ann" } }] })).text,
    killedOnSchedule: summarizeServed(
      flagStateWith({}, { killed: true, exposures: [{ owner: "kill", by: { kind: "system", id: "pilot" } }] }),
    ).text,
    experiment: summarizeServed(flagStateWith({}, { exposures: [{ owner: "experiment/faster" }] })).text,
    config: summarizeServed(flagStateWith({ kind: "config", value: 99 })).text,
    colours: summarizeServed(
      flagStateWith({ type: "string", variants: [{ key: "blue" }, { key: "red" }], default: split(["blue", 50_000], ["red", 50_000]) }),
    ).text,
    rollout: summarizeServed(boolean, [{ seat: "default", candidate: "on", weight: 25 }]).text,
  };
  assert.deepEqual(texts, {
    off: "off",
    disabled: "off",
    on: "on",
    share: "10\u00a0% on",
    thousandth: "0.001\u00a0% on",
    staff: "staff only",
    exception: "on, but not for staff",
    killed: "killed by ann",
    killedOnSchedule: "killed automatically",
    experiment: "off + experiment faster",
    config: "99",
    colours: "blue 50, red 50\u00a0%",
    rollout: "25\u00a0% on",
  });
});

test("summarizeServed: mentions the rules beside a split, and never a generated rule ID", () => {
  const rules = [
    { id: "country-DE", if: [{ attribute: "country", operator: "in", values: ["DE", "FR", "NL"] }], then: { variant: "off" } },
  ];
  assert.equal(summarizeServed(flagStateWith({ rules, default: split(["on", 1000], ["off", 99_000]) })).text, "1\u00a0% on + 1 rule");
  assert.equal(summarizeServed(flagStateWith({ rules, default: { variant: "on" } })).text, "on, except for 1 rule");
});

test("summarizeServed: includes rollouts and active schedules", () => {
  const beta = flagStateWith({ rules: [{ id: "beta", then: { variant: "off" } }] });
  assert.equal(summarizeServed(beta, [{ seat: "rule:beta", candidate: "on", weight: 25 }]).text, "beta only");
  assert.equal(summarizeServed(boolean, [{ seat: "default", candidate: "on", rings: ["staff"] }]).text, "staff only");
  assert.equal(summarizeServed(boolean, [], [{ action: "SET_PERCENTAGE", targetPercentage: 5 }]).text, "5\u00a0% on");
  assert.equal(summarizeServed(flagStateWith({ default: { variant: "on" } }), [], [{ action: "DISABLE" }]).text, "off");
  assert.equal(summarizeServed(flagStateWith({ kind: "config", value: 1 }), [], [{ action: "SET_VALUE", targetValue: 2 }]).text, "2");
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

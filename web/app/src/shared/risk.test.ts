import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson, RuleJson } from "../api/hoist/v1/flag_pb";
import { renameVariant } from "./flag-edits";
import { describeProblems, mistakesIn } from "../flags/mistakes";
import { riskOf } from "./risk";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const dark: FlagJson = { type: "boolean", enabled: true, variants, off: "off", default: { variant: "off" } };
const released: FlagJson = { ...dark, default: { variant: "on" } };
const rule = (...values: string[]): RuleJson => ({
  id: "r",
  if: [{ attribute: "plan", operator: "in", values }],
  then: { variant: "off" },
});

test("riskOf: names a release to the users of the default", () => {
  assert.equal(riskOf({ status: "on", flag: dark }, released), "Release to everyone");
  assert.equal(riskOf({ status: "off", flag: { ...released, enabled: false } }, released), "Release to everyone");
  assert.equal(riskOf({ status: "on", flag: dark }, { ...released, rules: [rule("free")] }), "Release to all other users");
  assert.equal(riskOf({ status: "on", flag: dark }, released, [{ code: "failed-before" }]), "Serve again after a rollback");
});

test("riskOf: is silent about an edit that releases nothing", () => {
  for (const [status, saved, draft] of [
    ["on", released, dark],
    ["on", released, { ...released, name: "New name" }],
    ["on", released, renameVariant(released, "on", "enabled")],
    ["off", dark, { ...released, enabled: false }],
    ["killed", dark, released],
  ] as const) {
    assert.equal(riskOf({ status, flag: saved }, draft), undefined, JSON.stringify(draft));
  }
});

test("mistakesIn: returns the findings about what the draft adds, and not about what is saved", () => {
  const finding = (field: string) => ({ field, code: "lint.value", message: "is odd" });
  const warnings = ["/rules/0/if/0/values/0", "/rules/0/if/0/values/1", "/rules/0"].map(finding);
  assert.deepEqual(mistakesIn(warnings, [rule("*a", "*b")], [rule("*a")]), [warnings[1]]);
  const targets = { id: "targets-on", if: [{ attribute: "targetingKey", operator: "in", values: ["*a"] }], then: { variant: "on" } };
  assert.deepEqual(mistakesIn(warnings, [targets]), []);
  assert.equal(describeProblems([finding("/rules/1/if/0")], [targets, rule()]), "Rule 1, clause 1: is odd");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson, RuleJson } from "../api/hoist/v1/flag_pb";
import {
  addRule,
  buildSplit,
  finalizeDraft,
  remainderVariant,
  draftProblems,
  withEditedRule,
  withNewRule,
  withValue,
  splitError,
} from "./draft-edits";

const rule = (id: string, variant = "on"): RuleJson => ({ id, if: [{ attribute: "a", operator: "in", values: [id] }], then: { variant } });
const flag = (rules: RuleJson[], rest: object = {}): FlagJson => ({
  key: "f",
  off: "off",
  variants: [{ key: "on" }, { key: "off" }],
  default: { variant: "off" },
  rules,
  ...rest,
});
const ruleIds = (f: FlagJson) => f.rules?.map((r) => r.id);

test("buildSplit: gives the remainder to one variant, and splitError reports invalid totals", () => {
  assert.equal(remainderVariant(flag([])), "off");
  assert.deepEqual(buildSplit({ label: "l" }, ["on", "off"], new Map([["on", 10]]), "off"), {
    label: "l",
    split: {
      weights: [
        { variant: "on", weight: 10_000 },
        { variant: "off", weight: 90_000 },
      ],
    },
  });
  assert.deepEqual(buildSplit(undefined, ["on", "off"], new Map([["on", 100]]), "off"), { variant: "on" });
  assert.deepEqual(
    buildSplit({ split: { by: "company", salt: "s", ranges: [] } }, ["on", "off"], new Map([["on", 0.001]]), "off").split?.by,
    "company",
  );
  assert.equal(
    splitError(
      buildSplit(
        undefined,
        ["a", "b", "off"],
        new Map([
          ["a", 95],
          ["b", 10],
        ]),
        "off",
      ),
    ),
    "The percentages add up to 105\u00a0%. Reduce them by 5\u00a0%.",
  );
  assert.match(splitError(buildSplit(undefined, ["a", "off"], new Map([["a", Number("x")]]), "off")), /numbers from 0 to 100/);
});

test("withValue: converts a value to the type that the clause compares", () => {
  assert.deepEqual(withValue({ operator: "gte" }, "18").values, [18]);
  assert.deepEqual(withValue({ operator: "in", values: [1] }, "2").values, [1, 2]);
  assert.deepEqual(withValue({ operator: "in", values: ["a"] }, "2").values, ["a", "2"]);
  assert.deepEqual(withValue({ operator: "in", values: ["a"] }, "a").values, ["a"]);
  assert.deepEqual(withValue({ operator: "before" }, "2026-12-31").values, ["2026-12-31T00:00:00Z"]);
});

test("finalizeDraft: derives the ID of a new rule from its first clause", () => {
  const base = flag([rule("acme")]);
  const added = { ...addRule(base), if: [{ attribute: "targetingKey", operator: "in", values: ["acme"] }] };
  assert.equal(added.then?.variant, "on");
  assert.deepEqual(ruleIds(finalizeDraft({ flag: flag([rule("acme"), added]), base: { flag: base } })), ["acme", "acme-2"]);
  const number = { ...added, if: [{ attribute: "shop", operator: "in", values: ["17"] }] };
  assert.deepEqual(finalizeDraft({ flag: flag([number]), base: { flag: base } }).rules, [
    { id: "shop-17", if: [{ attribute: "shop", operator: "in", values: ["17"] }], then: { variant: "on" } },
  ]);
  assert.deepEqual(
    draftProblems(flag([addRule(base)])).map((p) => p.field),
    ["/rules/0/if/0"],
  );
});

test("withNewRule: only the first rule of an unreleased flag is a pilot", () => {
  const served = (f: FlagJson) => [f.rules?.find((r) => r.id?.startsWith("new:"))?.then?.variant, f.default?.variant];
  const on = { default: { variant: "on" } };
  assert.deepEqual(served(withNewRule(flag([], on), true)), ["on", "off"]);
  assert.deepEqual(served(withNewRule(flag([]), true)), ["on", "off"]);
  assert.deepEqual(served(withNewRule(flag([], on), false)), ["off", "on"]);
  assert.deepEqual(served(withNewRule(flag([rule("acme")], on), true)), ["off", "on"]);
});

test("withEditedRule: a first rule that becomes an exclusion is no pilot", () => {
  const saved = flag([], { default: { variant: "on" } });
  const serving = (f: FlagJson, variant: string) => withEditedRule(f, { ...f.rules?.[0], then: { variant } }, saved);
  const excluding = serving(withNewRule(saved, true), "off");
  assert.deepEqual([excluding.default?.variant, serving(excluding, "on").default?.variant], ["on", "off"]);
});

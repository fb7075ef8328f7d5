import assert from "node:assert/strict";
import { test } from "node:test";
import type { ClauseJson, FlagJson, RuleJson, ServeJson } from "../src/api/hoist/v1/flag_pb";
import { mergeFlag, mergeSegment } from "../src/merge";

const clause = (attribute: string, values: (string | number)[], operator = "in"): ClauseJson => ({ attribute, operator, values });
const rule = (id: string, variant = "on", clauses: ClauseJson[] = [clause("a", [id])]): RuleJson => ({
  id,
  if: clauses,
  then: { variant },
});
const flag = (rest: FlagJson): FlagJson => ({
  key: "f",
  variants: [{ key: "on" }, { key: "off" }],
  default: { variant: "off" },
  rules: [],
  ...rest,
});
const withRules = (...ids: string[]): FlagJson => ({ rules: ids.map((id) => rule(id)) });
const withClauses = (...clauses: ClauseJson[]): FlagJson => ({ rules: [rule("r", "on", clauses)] });
const split = (on: number, rest: object = {}): ServeJson => ({
  split: {
    weights: [
      { variant: "on", weight: on },
      { variant: "off", weight: 100_000 - on },
    ],
    ...rest,
  },
});
const withVariantValue = (v: Record<string, number | number[]>): FlagJson => ({ variants: [{ key: "v", value: v }] });
const [de, pro, adult] = [clause("country", ["DE"]), clause("plan", ["pro"]), clause("age", [18], "gte")];
const derived = { salt: "s", ranges: [{ variant: "on", to: "7" }] };

test("mergeFlag: keeps independent edits of both sides", () => {
  const cases: Record<string, [base: FlagJson, mine: FlagJson, theirs: FlagJson, merged: FlagJson]> = {
    fields: [
      { owner: "x", name: "n" },
      { owner: "x", enabled: true },
      { owner: "ann", name: "n" },
      { owner: "ann", enabled: true },
    ],
    tags: [{ tags: ["a", "b"] }, { tags: ["b", "mine"] }, { tags: ["a", "b", "theirs"] }, { tags: ["b", "theirs", "mine"] }],
    variants: [{ variants: [] }, { variants: [{ key: "m" }] }, { variants: [{ key: "t" }] }, { variants: [{ key: "m" }, { key: "t" }] }],
    "keys of a JSON value": [
      withVariantValue({ a: 1, b: 1 }),
      withVariantValue({ b: 1, a: 2 }),
      withVariantValue({ a: 1, b: 3, c: 4 }),
      withVariantValue({ a: 2, b: 3, c: 4 }),
    ],
    "rule order": [
      withRules("a", "b", "c"),
      withRules("c", "mine", "a"),
      withRules("a", "b", "c", "theirs"),
      withRules("c", "theirs", "mine", "a"),
    ],
    "their rule order": [withRules("a", "b"), withRules("new", "a", "b"), withRules("b", "a"), withRules("new", "b", "a")],
    "values of a clause": [
      withClauses(clause("c", ["DE", "AT"])),
      withClauses(clause("c", ["AT", "LU"])),
      withClauses(clause("c", ["DE", "AT", "LI"])),
      withClauses(clause("c", ["AT", "LI", "LU"])),
    ],
    "a clause that moved": [
      withClauses(pro, de),
      withClauses(pro, clause("country", ["DE", "LU"])),
      withClauses(clause("country", ["DE", "LI"])),
      withClauses(clause("country", ["DE", "LI", "LU"])),
    ],
    "new clauses": [withClauses(de), withClauses(de, pro), withClauses(de, adult), withClauses(de, pro, adult)],
    "the same new clause": [withClauses(de), withClauses(de, pro), withClauses(adult, de, pro), withClauses(adult, de, pro)],
    "clauses of a group": [
      withClauses({ operator: "any", clauses: [de] }),
      withClauses({ operator: "any", clauses: [de, pro] }),
      withClauses({ operator: "any", clauses: [adult, de] }),
      withClauses({ operator: "any", clauses: [adult, de, pro] }),
    ],
    "clauses and result": [
      withClauses(de),
      withClauses(de, pro),
      { rules: [rule("r", "off", [de])] },
      { rules: [rule("r", "off", [de, pro])] },
    ],
    "the same weights": [{}, { default: split(10) }, { default: split(10, derived) }, { default: split(10, derived) }],
    "weights and attribute": [
      { default: split(5, derived) },
      { default: split(10, { salt: "s" }) },
      { default: split(5, { ...derived, by: "shop" }) },
      { default: split(10, { salt: "s", by: "shop" }) },
    ],
  };
  for (const [name, [base, mine, theirs, merged]] of Object.entries(cases)) {
    assert.deepEqual(mergeFlag(flag(base), flag(mine), flag(theirs)), { merged: flag(merged), conflicts: [] }, name);
  }
});

test("mergeFlag: reports contradicting edits and applies the chosen side", () => {
  const cases: [label: string, base: FlagJson, mine: FlagJson, theirs: FlagJson][] = [
    ["Owner", { owner: "x" }, {}, { owner: "ann" }],
    ["Variant v, value, a", withVariantValue({ a: [1] }), withVariantValue({ a: [1, 2] }), withVariantValue({ a: [1, 3] })],
    ["Default", {}, { default: split(10) }, { default: split(20) }],
    ["Default", {}, { default: split(10) }, { default: { variant: "on" } }],
    ["Rule order", withRules("a", "b", "c"), withRules("b", "a", "c"), withRules("a", "c", "b")],
    ["Rule r", withClauses(de), withClauses(de, pro), {}],
    ["Rule r", withClauses(de), {}, withClauses(de, pro)],
    ["Rule r, result", withClauses(de), { rules: [rule("r", "x", [de])] }, { rules: [rule("r", "y", [de])] }],
    ["Rule r, clause 1", withClauses(adult), withClauses(clause("age", [21], "gte")), withClauses(clause("age", [16], "gte"))],
    ["Rule r, clause 1", withClauses(de), withClauses(clause("country", ["DE", "LU"])), withClauses({ ...de, negate: true })],
    ["Rule r, clause 1", withClauses(de), withClauses(clause("region", ["DE"])), withClauses(clause("country", ["DE", "LI"]))],
    ["Rule r, clause 2", withClauses(pro, de), withClauses(pro), withClauses(pro, clause("country", ["LI"]))],
  ];
  for (const [label, base, mine, theirs] of cases) {
    for (const [side, expected] of [
      ["mine", mine],
      ["theirs", theirs],
    ] as const) {
      const { merged, conflicts } = mergeFlag(flag(base), flag(mine), flag(theirs), new Map([[label, side]]));
      assert.deepEqual([conflicts.map((c) => c.label), merged], [[label], flag(expected)], `${label}: ${side}`);
    }
  }
});

test("mergeSegment: merges lists and matches rules without ids", () => {
  const base = { include: ["a", "b"], rules: [{ if: [pro] }, { if: [de] }] };
  const mine = { include: ["b", "mine"], rules: [{ if: [pro] }, { if: [clause("country", ["DE", "LU"])] }] };
  const theirs = { include: ["a", "b", "theirs"], exclude: ["x"], rules: [{ if: [clause("country", ["DE", "LI"]), adult] }] };
  const merged = { include: ["b", "theirs", "mine"], exclude: ["x"], rules: [{ if: [clause("country", ["DE", "LI", "LU"]), adult] }] };
  assert.deepEqual(mergeSegment(base, mine, theirs), { merged, conflicts: [] });
  assert.deepEqual(
    mergeSegment(base, mine, { ...base, rules: [{ if: [pro] }] }).conflicts.map((c) => [c.label, c.theirs]),
    [["Rule 2", undefined]],
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson, RuleJson } from "../api/hoist/v1/flag_pb";
import { parseContext } from "../flags/context";
import { type DraftRule } from "../flags/draft";
import { deriveRuleId, draftProblems, finalizeDraft } from "../flags/draft-edits";
import {
  asPilot,
  dependentsOf,
  keyFromName,
  renameVariant,
  ruleLabel,
  targetKeys,
  targetRules,
  variantUses,
  withTargets,
} from "./flag-edits";
import { describeClause } from "./sentence";

const weights = [
  { variant: "on", weight: 10_000 },
  { variant: "off", weight: 90_000 },
];
const rule: RuleJson = {
  id: "r",
  if: [{ attribute: "a", operator: "exists" }],
  then: { split: { missing: "on", weights, ranges: [{ variant: "on", to: "9" }] } },
};
const flag: FlagJson = { key: "f", variants: [{ key: "on" }, { key: "off" }], off: "off", rules: [rule], default: { variant: "off" } };
const ruleIds = (rules: RuleJson[] = []) => rules.map((r) => r.id);

test("withTargets: puts targets before the rules, and leaves no trace when they are removed", () => {
  const both = withTargets(withTargets(flag, "on", ["a", "a"]), "off", ["b"]);
  assert.deepEqual([ruleIds(both.rules), both.rules?.[0]?.if?.[0]?.values], [["targets-on", "targets-off", "r"], ["a"]]);
  assert.deepEqual(withTargets(withTargets(both, "on", []), "off", []), flag);
  assert.deepEqual(
    draftProblems(withTargets(both, "off", ["a"]), flag).map((p) => p.field),
    ["/rules/1"],
  );
});

test("targetRules: ignores rules that are not plain lists of keys", () => {
  const target = withTargets(flag, "on", ["a"]).rules?.[0] ?? {};
  const negated = { ...target, if: [{ ...target.if?.[0], negate: true }] };
  assert.deepEqual(
    [[rule], [negated], [{ ...target, id: "vip" }]].flatMap((rules) => targetRules({ rules })),
    [],
  );
  assert.deepEqual(ruleIds(withTargets({ rules: [negated] }, "on", ["b"]).rules), ["targets-on-2", "targets-on"]);
});

test("withTargets: edits a list that stands after a rule, which keeps its number", () => {
  const list = { ...withTargets({}, "on", ["a"]).rules?.[0], description: "From a file" };
  const edited = withTargets({ ...flag, rules: [rule, list] }, "on", ["a", "b"]);
  assert.deepEqual(
    [ruleIds(edited.rules), targetKeys(targetRules(edited)[0])],
    [
      ["r", "targets-on"],
      ["a", "b"],
    ],
  );
  assert.deepEqual(withTargets(edited, "on", []), flag);
  assert.deepEqual(
    draftProblems(withTargets(edited, "off", ["b"]), flag).map((p) => p.field),
    ["/rules/2"],
  );
  assert.deepEqual(
    [0, 1].map((i) => ruleLabel([list, rule], i)),
    ["individual targets of on", "rule 1"],
  );
});

test("asPilot: turns the default off only for the first rule or target of an unreleased flag", () => {
  const fresh = { ...flag, rules: undefined, default: { variant: "on" } };
  const flags = [
    asPilot(fresh, "on", true),
    asPilot(fresh, "off", true),
    asPilot(fresh, "on", false),
    asPilot({ ...fresh, rules: [rule] }, "on", true),
  ];
  assert.deepEqual(
    flags.map((f) => f.default?.variant),
    ["off", "on", "on", "on"],
  );
});

test("renameVariant: renames every use, including bucket ranges", () => {
  assert.equal(JSON.stringify(renameVariant(flag, "on", "new")), JSON.stringify(flag).replaceAll('"on"', '"new"'));
  assert.deepEqual(variantUses(renameVariant(flag, "off", "old"), "old"), ["off variant", "rule 1", "default"]);
});

test("draftProblems: rejects a rename together with new percentages", () => {
  const renamed: DraftRule = { ...rule, newId: "s" };
  const then = { split: { weights } };
  const problemFields = (draft: FlagJson) => draftProblems(draft, flag).map((p) => p.field);
  assert.deepEqual(
    [
      problemFields({ ...flag, rules: [renamed] }),
      problemFields(renameVariant(flag, "on", "new")),
      problemFields({ ...flag, rules: [{ ...rule, then }] }),
    ],
    [[], [], []],
  );
  assert.deepEqual(problemFields({ ...flag, rules: [{ ...renamed, then }] }), ["/rules/0/then"]);
  assert.deepEqual(problemFields(renameVariant({ ...flag, rules: [{ ...rule, then }] }, "on", "new")), ["/rules/0/then"]);
  assert.deepEqual(finalizeDraft({ flag: { ...flag, rules: [renamed] }, base: { flag } }).rules, [{ ...rule, id: "s" }]);
});

test("dependentsOf: follows prerequisites and nested clauses, and skips archived flags", () => {
  const flagWithPrerequisite = (key: string, other: string): FlagJson => ({ key, prerequisites: [{ flag: other }] });
  const nested = { key: "c", rules: [{ if: [{ operator: "any", clauses: [{ operator: "prerequisite", attribute: "b" }] }] }] };
  assert.deepEqual(
    dependentsOf("a", [
      nested,
      flagWithPrerequisite("b", "a"),
      { ...flagWithPrerequisite("d", "a"), archived: true },
      flagWithPrerequisite("e", "d"),
    ]),
    ["b", "c"],
  );
});

test("keyFromName: returns a valid key or nothing", () => {
  assert.deepEqual(["Größe der Box", " _Shop's checkout (v2.1)! ", "検索"].map(keyFromName), ["grosse-der-box", "shops-checkout-v2.1", ""]);
});

test("deriveRuleId: names the attribute and the operator", () => {
  const clauses = [
    { attribute: "beta", operator: "in", values: [true] },
    { attribute: "age", operator: "gte", values: [18] },
    { operator: "segment", negate: true, values: ["staff"] },
  ];
  assert.deepEqual(
    clauses.map((c) => deriveRuleId({ if: [c] })),
    ["beta-true", "age-gte-18", "not-staff"],
  );
});

test("describeClause: quotes a value that contains a comma", () => {
  assert.deepEqual(describeClause({ attribute: "country", operator: "in", values: ["DE, FR"] }).at(-1), { value: "“DE, FR”" });
});

test("parseContext: accepts only an object", () => {
  assert.deepEqual(parseContext('{"context": {"a": 1}}'), { a: 1 });
  assert.deepEqual(parseContext('{"context": {"a": 1}, "targetingKey": "k"}'), { context: { a: 1 }, targetingKey: "k" });
  assert.throws(() => parseContext("[1]"), /expected a JSON object/);
});

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { type DefinitionKind, diffDefinitions, summarizeDiff } from "./diff";
import { fold, type Line, lineText, literal } from "./diff-lines";

interface Field {
  jsonName: string;
  type: string;
  typeName?: string;
  label: string;
}

interface Message {
  name: string;
  field: Field[];
}

const image = execFileSync("node_modules/.bin/buf", ["build", "../../transport/proto", "--exclude-source-info", "-o", "-#format=json"], {
  encoding: "utf8",
  maxBuffer: 1 << 26,
});
const files = (JSON.parse(image) as { file: { package: string; messageType?: Message[] }[] }).file;
const messages = new Map<string, Field[]>(
  files.flatMap((f) => (f.messageType ?? []).map((m) => [`.${f.package}.${m.name}`, m.field] as const)),
);

/** messageSamples returns a value with every field set, followed by one variation for each field at any depth. */
function messageSamples(typeName: string, parents: string[] = []): [path: string, value: object][] {
  const fields = (messages.get(typeName) ?? []).filter((f) => !(f.typeName === typeName && parents.includes(typeName)));
  const choices = fields.map((f) => [f.jsonName, fieldSamples(f, [...parents, typeName])] as const);
  const base = Object.fromEntries(choices.map(([name, values]) => [name, values[0]?.[1]]));
  return [
    ["", base],
    ...choices.flatMap(([name, values]) =>
      values.slice(1).map(([path, value]): [string, object] => [`/${name}${path}`, { ...base, [name]: value }]),
    ),
  ];
}

function fieldSamples(field: Field, parents: string[]): [string, unknown][] {
  if (field.typeName?.endsWith("Entry")) {
    return [
      ["", { a: "x" }],
      ["/value", { a: "y" }],
      ["/key", { b: "x" }],
    ];
  }
  const scalars: Record<string, unknown[]> = {
    TYPE_STRING: ["a", "b"],
    TYPE_BOOL: [true, false],
    TYPE_INT32: [1000, 2000],
    TYPE_UINT64: ["1000000000", "2000000000"],
  };
  const values = field.typeName === ".google.protobuf.Value" ? [1, "1"] : scalars[field.type];
  assert.ok(values ?? messages.has(field.typeName ?? ""), `no samples for ${field.jsonName} of type ${field.type}`);
  const single: [string, unknown][] = values?.map((value) => ["", value]) ?? messageSamples(field.typeName ?? "", parents);
  return field.label === "LABEL_REPEATED"
    ? [...single.map(([path, value]): [string, unknown] => [path, [value]]), ["/length", []]]
    : single;
}

/** foldedText returns the text of one side, folded as in the view. */
const foldedText = (lines: Line[]) =>
  fold(lines, 30)
    .map((line) =>
      "tokens" in line
        ? fold(line.tokens, 30)
            .map((t) => ("text" in t ? t.text : "…"))
            .join(" ")
        : "…",
    )
    .join("\n");

const renderDiff = (kind: DefinitionKind, before?: object, after?: object) =>
  diffDefinitions(kind, before, after).map((d) => [d.label, foldedText(d.before), foldedText(d.after)]);

for (const [kind, typeName, atLeast] of [
  ["flag", ".hoist.v1.Flag", 80],
  ["segment", ".hoist.v1.Segment", 30],
] as const) {
  const [[, base] = ["", {}], ...variations] = messageSamples(typeName);

  test(`diffDefinitions: shows a change of every field of a ${kind}`, () => {
    assert.ok(variations.length >= atLeast, `only ${variations.length} variations`);
    for (const [path, changed] of variations.filter(([path]) => !path.endsWith("/ranges/length"))) {
      for (const parts of [renderDiff(kind, base, changed), renderDiff(kind, changed, base)]) {
        assert.ok(parts.length > 0, `${path} is not shown`);
        parts.forEach(([, before, after]) => assert.notEqual(before, after, `${path} reads the same on both sides`));
      }
    }
  });

  // The JSON fallback covers a single hidden field. This test finds fields that are hidden behind another change of the same part.
  test(`diffDefinitions: no two versions of a ${kind} have the same diff`, () => {
    const other = JSON.parse(JSON.stringify(base).replaceAll(/"(variant|operator|salt)":"a"/g, '"$1":"z"')) as object;
    const seen = new Map([[JSON.stringify(renderDiff(kind, other, base)), "the base"]]);
    for (const [path, changed] of variations) {
      const text = JSON.stringify(renderDiff(kind, other, changed));
      assert.equal(seen.get(text), undefined, `${path} has the same diff`);
      seen.set(text, path);
    }
  });
}

const flag: FlagJson = {
  key: "f",
  type: "boolean",
  enabled: true,
  off: "off",
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  default: { variant: "off" },
};
const withValues = (values: (string | number)[], operator = "in", negate = false): FlagJson => ({
  ...flag,
  rules: [{ id: "r", if: [{ attribute: "a", operator, negate, values }], then: { variant: "on" } }],
});

test("diffDefinitions: sides never read the same", () => {
  const many = Array.from({ length: 500 }, (_, i) => `user-${i}`);
  const pairs: [FlagJson, FlagJson][] = [
    [withValues(many), withValues(many.map((v) => (v === "user-400" ? "other" : v)))],
    [withValues(many), withValues([...many.slice(0, 498), "user-499", "user-498"])],
    [withValues([5]), withValues(["5"])],
    [withValues([5], "gt"), withValues([5], "lte", true)],
    [{ value: `${"x".repeat(20_000)}a${"x".repeat(20_000)}` }, { value: "x".repeat(40_000) }],
    [{ value: false }, { value: 0 }],
    [{ value: { a: { b: 1 } } }, { value: { "a.b": 1 } }],
    [{ value: [] }, { value: {} }],
    [{ value: "" }, {}],
    [{ rules: [{ id: "a" }, { id: "b" }] }, { rules: [{ id: "b" }, { id: "a" }] }],
    [flag, { ...flag, ofALaterRelease: 3 } as FlagJson],
  ];
  for (const [before, after] of pairs) {
    const [part, ...others] = renderDiff("flag", before, after);
    assert.ok(part && others.length === 0, JSON.stringify(after));
    assert.notEqual(part[1], part[2]);
    assert.ok(part.join().length < 1000, "long values are folded");
  }
  assert.match(renderDiff("flag", ...(pairs[0] ?? []))[0]?.[2] ?? "", /… other …/);
});

test("diffDefinitions: ignores differences between encodings", () => {
  const weights = [{ variant: "on", weight: 100_000 }];
  const stored = {
    ...flag,
    value: { a: 1, b: 2 },
    default: { split: { salt: "s", weights, ranges: [{ variant: "on", from: 0, to: 2 ** 32 }] } },
  };
  const message = {
    ...flag,
    kind: "flag",
    tags: [],
    archived: false,
    value: { b: 2, a: 1 },
    default: { split: { salt: "s", weights, ranges: [{ variant: "on", to: "4294967296" }] } },
  };
  assert.deepEqual(renderDiff("flag", stored, message), []);
  assert.deepEqual(
    renderDiff("flag", stored, { ...message, default: { split: { weights } } }),
    [],
    "the server keeps the salt and the ranges",
  );
});

test("diffDefinitions: lists only the changed keys of a large segment", () => {
  const include = Array.from({ length: 200_000 }, (_, i) => `u${i}`);
  assert.deepEqual(renderDiff("segment", { include }, { include: [...include.slice(1), "new"] }), [
    ["Included keys", "200,000 keys\nRemoved: u0", "200,000 keys\nAdded: new"],
  ]);
});

test("literal: makes types and invisible characters visible", () => {
  const values = ["ann", "ann ", "a\u200bnn", "a  b", "a\u00a0b", "e\u0301", "true", true, "", "a\nb"];
  assert.deepEqual(values.map(literal), [
    "ann",
    '"ann "',
    '"a\\u200bnn"',
    '"a \\u0020b"',
    '"a\\u00a0b"',
    '"e\\u0301"',
    '"true"',
    "true",
    '""',
    '"a\\nb"',
  ]);
});

test("summarizeDiff: describes each kind of change", () => {
  const summarize = (change: FlagJson) => summarizeDiff("flag", flag, { ...flag, ...change });
  assert.deepEqual(summarizeDiff("flag", undefined, flag), ["Created"]);
  assert.deepEqual(summarizeDiff("flag", flag, undefined), ["Deleted"]);
  assert.deepEqual(summarize({ enabled: false, owner: "ann" }), ["Turned off", "Owner changed"]);
  assert.deepEqual(
    summarize({
      default: {
        split: {
          weights: [
            { variant: "on", weight: 5000 },
            { variant: "off", weight: 95_000 },
          ],
        },
      },
    }),
    ["Default: off from 100 to 95\u00a0%, on from 0 to 5\u00a0%"],
  );
  assert.deepEqual(summarize({ default: { variant: "on" }, rules: [{ id: "staff", then: { variant: "off" } }] }), [
    "New rule: staff, serving off",
    "Default: on instead of off",
  ]);
  assert.deepEqual(summarizeDiff("segment", { include: ["a"] }, { include: ["b"] }), ["b added; a removed"]);
});

test("diffDefinitions: shows neither a generated rule ID nor the conversion of a typed boolean", () => {
  const withClause = (id: string, clause: object) => ({
    key: "f",
    rules: [{ id, if: [{ attribute: "beta", operator: "in", ...clause }], then: { variant: "on" } }],
  });
  const typed = withClause("beta-true", { values: ["true"], coerce: true });
  const [added] = diffDefinitions("flag", { key: "f" }, typed);
  assert.deepEqual([added?.label, added?.after.map(lineText)], ["Rule 1", ["If beta is true", "Serve on"]]);
  assert.equal(diffDefinitions("flag", { key: "f" }, withClause("testers", { values: [true] }))[0]?.label, "Rule 1: testers");
  for (const values of [["true"], [true]]) {
    const [changed] = diffDefinitions("flag", typed, withClause("beta-true", { values }));
    assert.notDeepEqual(changed?.before.map(lineText), changed?.after.map(lineText));
  }
});

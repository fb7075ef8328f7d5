// Caller input, tested through the hoisttest client.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { md5, sha1 } from "../src/evaluator/hashes.js";
import type { Clause } from "../src/evaluator/index.js";
import { utf8 } from "../src/evaluator/text.js";
import { Flags } from "../src/hoisttest.js";
import { Client, serializeClientFlags, type Context, type Options } from "../src/index.js";
import { flag, quiet } from "./helpers.js";

function fail(): never {
  throw new Error("broken");
}

function logged(hooks: Options["hooks"] = []) {
  const log: string[] = [];
  return { log, flags: new Flags({}, { hooks, logger: { warn: (line) => void log.push(line) } }) };
}

const MISTAKES: [name: string, key: unknown, context: unknown, code: string][] = [
  ["a text as context", "split", "ann", "INVALID_CONTEXT"],
  ["a list as context", "split", [], "INVALID_CONTEXT"],
  ["a Map as context", "split", new Map([["targetingKey", "ann"]]), "INVALID_CONTEXT"],
  ["a promise as context", "split", Promise.resolve({}), "INVALID_CONTEXT"],
  ["a context that throws", "split", new Proxy({}, { get: fail }), "INVALID_CONTEXT"],
  ["a fraction as targetingKey", "split", { targetingKey: 7.5 }, "INVALID_CONTEXT"],
  ["a rounded integer as targetingKey", "split", { targetingKey: 2 ** 53 }, "INVALID_CONTEXT"],
  ["no targetingKey", "split", null, "TARGETING_KEY_MISSING"],
  ["an unknown flag", "__proto__", {}, "FLAG_NOT_FOUND"],
  ["a symbol as flag", Symbol(), {}, "FLAG_NOT_FOUND"],
  ["a flag of another type", "text", {}, "TYPE_MISMATCH"],
];
for (const [name, key, context, code] of MISTAKES) {
  test(`getters: ${name} returns the default and warns once`, async () => {
    const { flags, log } = logged();
    flags.set("text", "x").define({ ...flag("split"), rules: [], default: { split: { weights: [{ variant: "off", weight: 100_000 }] } } });
    const codes: unknown[] = [];
    flags.on("WARNING", (event) => codes.push(event.errorCode));
    assert.equal(flags.boolean(key as string, true, context as Context), true);
    const { value, reason, errorCode } = flags.booleanDetails(key as string, true, context as Context);
    await nextTurn();
    assert.deepEqual([value, reason, errorCode, codes, log.length], [true, "ERROR", code, [code], 1]);
  });
}

test("context: converts values that JSON does not have", () => {
  const cases: [Clause, unknown, boolean][] = [
    [{ operator: "after", values: ["2024-01-01T00:00:00Z"] }, new Date("2024-01-01T00:00:00.001Z"), true],
    [{ operator: "before", values: [1] }, [new Date(0)], true],
    [{ operator: "exists" }, new Date(NaN), false],
    [{ operator: "exists" }, fail, false],
    [{ operator: "in", values: [7] }, 7n, true],
    [{ operator: "gt", values: [7] }, 10n ** 30n, false],
    [{ operator: "gt", values: [7], negate: true }, NaN, false],
    [{ operator: "starts-with", values: ["https:"] }, new URL("https://shop.example"), true],
    [{ operator: "matches", values: ["^(a+)+$"] }, `${"a".repeat(500)}!`, false], // RegExp would never finish
  ];
  for (const [clause, a, want] of cases) {
    assert.equal(new Flags().define(flag("f", { attribute: "a", ...clause })).boolean("f", !want, { a }), want, JSON.stringify(clause));
  }
});

test("hashes: match Node's crypto at every input length", () => {
  for (let length = 0; length < 200; length++) {
    const text = "a".repeat(length) + "é中😀\ud800";
    assert.equal(md5(utf8(text))[3], createHash("md5").update(text).digest().readUInt32LE(12));
    assert.equal(sha1(utf8(text)), createHash("sha1").update(text).digest().readUInt32BE());
  }
});

test("callbacks: failing hooks and listeners are logged once and isolated", async () => {
  const { flags, log } = logged([fail]);
  flags.on("CHANGED", () => Promise.reject(new Error("broken")));
  assert.deepEqual([flags.set("a", 1).number("a", 9), flags.set("a", 0).number("a", 9)], [1, 0]);
  await nextTurn();
  assert.deepEqual(log, ["hoist: a hook failed: broken", "hoist: a listener of CHANGED failed: broken"]);
});

test("track: invalid arguments emit a warning and a log line", async () => {
  const { flags, log } = logged();
  const warnings: unknown[] = [];
  flags.on("WARNING", (event) => warnings.push(event));
  flags.track("", {});
  flags.track("purchase", "ann" as never);
  flags.track("purchase", { targetingKey: "ann" }, NaN);
  await nextTurn();
  assert.deepEqual([flags.tracked, log.length, warnings.length], [[], 3, 3]);
});

test("object: returns a frozen value", () => {
  const limits = new Flags({ limits: { hosts: ["a"] } }).object("limits", { hosts: [""] });
  assert.throws(() => limits.hosts.push("b"), TypeError);
});

test("hoisttest: values are client-visible", () => {
  const bootstrap = new Flags({ a: 1 }).set("b", "sale").clientFlags();
  assert.deepEqual(
    bootstrap?.flags.map((flag) => flag.key),
    ["a", "b"],
  );
});

test("serializeClientFlags: no value can end a script element", () => {
  const bootstrap = new Flags({ banner: "</script><!--" }).clientFlags();
  assert.doesNotMatch(serializeClientFlags(bootstrap), /</);
  assert.deepEqual(JSON.parse(serializeClientFlags(bootstrap)), bootstrap);
  assert.equal(serializeClientFlags(undefined), "null");
});

test("hoisttest: resolves segments and prerequisites, and records exposures", async () => {
  const flags = new Flags({ other: 1 }, { logger: quiet })
    .define(flag("a", { operator: "segment", values: ["staff"] }))
    .define({ ...flag("b"), prerequisites: [{ flag: "a", variants: ["on"] }] });
  await nextTurn();
  const changed: unknown[] = [];
  flags.on("CHANGED", (event) => changed.push(event.flags));
  flags.on("CHANGED", () => changed.push("unsubscribed"))();
  flags.defineSegment({ key: "staff", include: ["ann"] }).boolean("b", false, { targetingKey: "ann" });
  flags.remove("a").defineSegment({ key: "staff" }).boolean("b", false, { targetingKey: "ann" });
  await nextTurn();
  assert.deepEqual(changed, [
    ["a", "b"],
    ["a", "b"],
  ]);
  assert.deepEqual(
    flags.exposures.map((exposure) => exposure.reason),
    ["TARGETING_MATCH", "PREREQUISITE_FAILED"],
  );
  assert.throws(() => flags.set("c", [] as never), /"c": a flag serves/);
  assert.throws(() => flags.define(flag("c", { attribute: "a", operator: "equals" })), /"c": the operator "equals" is unknown/);
  assert.throws(() => flags.define({ ...flag("c"), enabled: undefined, enable: true } as never), /unknown field "enable"/);
});

test("options: the error names the invalid option", () => {
  const cases: [object, RegExp][] = [
    [{ addr: undefined }, /addr is required/],
    [{ addr: [] }, /must be a URL/],
    [{ addr: "ftp://127.0.0.1:0" }, /must be a URL/],
    [{ addr: "http://ann:secret@127.0.0.1:0" }, /no user or password/],
    [{ addr: "127.0.0.1:0,flags.invalid:7700" }, /write https:\/\/flags.invalid:7700, or http:\/\/flags.invalid:7700 /],
    [{ staleAfterMs: 30 }, /staleAfterMs must be milliseconds from 5000/],
    [{ token: "a\nb" }, /token must be one line/],
    [{ cachefile: "x" }, /"cachefile" is unknown; there are .*cacheFile/],
  ];
  for (const [options, message] of cases) assert.throws(() => void new Client({ addr: "127.0.0.1:0", ...options }).close(), message);
});

test("getters: warn once about a default of the wrong type, as from another SDK's order of arguments", () => {
  const user = { targetingKey: "ann" } as never;
  for (const value of [true, "text", 1, { max: 7 }]) {
    const type = typeof value as "boolean" | "string" | "number" | "object";
    for (const getter of [type, `${type}Details`] as const) {
      for (const third of [value, undefined]) {
        const { flags, log } = logged();
        flags.set("f", value);
        for (const valid of [value, null, undefined]) flags[getter]("f", valid as never, user);
        assert.equal(log.length, 0);
        for (let i = 0; i < 2; i++) flags[getter]("f", user, third as never);
        assert.equal(log.filter((line) => /default for flag "f".*\(key, default, context\)/.test(line)).length, 1, getter);
      }
    }
  }
});

test("hoisttest: define names the command that converts flag files", () => {
  assert.throws(() => new Flags().define({ key: "f", type: "boolean", enabled: true, default: "off" as never }), /--format sdk --from/);
});

test("track: accepts a decimal string, and no other string", () => {
  const flags = new Flags();
  for (const value of ["19.99", "", "19,99"]) flags.track("purchase", { targetingKey: "ann" }, value);
  assert.deepEqual(
    flags.tracked.map(({ value }) => value),
    [19.99],
  );
});

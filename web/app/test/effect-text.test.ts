import assert from "node:assert/strict";
import { test } from "node:test";
import { combineEffects, omittedFlags } from "../src/effect-text";

test("omittedFlags: lists exactly the flags that the summary only counts", () => {
  const flags = ["k".repeat(70), "b", "c"].map((key) => ({ key, sentence: "`. Flag ` gets `on`." }));
  const lines = [`Flag \`${"k".repeat(60)}…\`: \`. Flag \` gets \`on\`.`, "Results change for 2 more flags."];
  assert.deepEqual(omittedFlags({ summary: lines.join("\n"), flags }), flags.slice(1));
  assert.deepEqual(omittedFlags({ summary: flags[1]?.sentence, flags: flags.slice(1, 2) }), []);
  assert.deepEqual(omittedFlags({ summary: "Results change for 1 flag.", flags: flags.slice(1, 2) }), flags.slice(1, 2));
});

test("combineEffects: describes the first flags, and says how many were not examined", () => {
  const effects = ["a", "b", "c", "d"].map((key) => ({ summary: "Gone.", flags: [{ key, sentence: "Gone." }] }));
  assert.equal(combineEffects(effects.slice(0, 1), 0).summary, "Gone.");
  const combined = combineEffects(effects, 2);
  assert.equal(combined.summary, "Flag `a`: Gone.\nFlag `b`: Gone.\nFlag `c`: Gone.\nNot examined: 2 more flags.");
  assert.deepEqual(omittedFlags(combined), [{ key: "d", sentence: "Gone." }]);
});

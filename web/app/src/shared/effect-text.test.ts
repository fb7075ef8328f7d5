import assert from "node:assert/strict";
import { test } from "node:test";
import { arrangeEffect, effectLine } from "./effect-text";

const row = { flag: "a", who: "everyone", before: "`off`", after: "`on`", sentence: "Everyone gets `on` instead of `off`." };
const written = [{ key: "a", events: ["changed"] }];

test("arrangeEffect: one row is a sentence, which names a flag that was not written", () => {
  assert.deepEqual(arrangeEffect({ rows: [row], flags: written }), { brief: { lines: [row.sentence] } });
  assert.deepEqual(arrangeEffect({ rows: [row], flags: [{ key: "a" }] }).brief.lines, [`Flag \`a\`: ${row.sentence}`]);
  assert.deepEqual(arrangeEffect({ summary: "No user is affected." }), { brief: { lines: ["No user is affected."] } });
});

test("arrangeEffect: several rows are a table, and folded rows are in the details", () => {
  const rows = [row, { ...row, before: "", event: "when the kill ends" }, { ...row, flag: "b", folded: true }];
  const { brief, details } = arrangeEffect({ rows, flags: written, notes: ["Also affects `b`."] });
  assert.deepEqual(brief, {
    table: [
      ["When", "Who", "Before", "After"],
      ["now", "everyone", "`off`", "`on`"],
      ["when the kill ends", "everyone", "depends on the user", "`on`"],
    ],
    lines: ["Also affects `b`."],
  });
  assert.deepEqual(details?.table?.at(-1), ["now", "`b`", "everyone", "`off`", "`on`"]);
});

test("effectLine: shows times in the browser's zone, and counts the other rows", (t) => {
  const zone = process.env.TZ;
  t.after(() => (zone === undefined ? delete process.env.TZ : (process.env.TZ = zone)));
  process.env.TZ = "Asia/Tokyo";
  assert.equal(
    effectLine({ rows: [{ ...row, start: "2099-03-01T05:00:00Z" }, row], flags: written }),
    "From 1 March 2099, 14:00 +09:00: everyone gets `on` instead of `off`. The effect has 1 more row.",
  );
});

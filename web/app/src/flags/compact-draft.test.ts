import assert from "node:assert/strict";
import { test } from "node:test";
import { compactDraft, expandDraft } from "./compact-draft";

test("compactDraft: a large draft keeps its edits, and never gets a newer revision than its keys have", () => {
  const include = Array.from({ length: 10_001 }, (_, i) => `k${i}`);
  const base = { revision: "5", segment: { key: "s", include, exclude: ["x"] } };
  const draft = { base, later: "2040-01-05T09:00", segment: { key: "s", include: [...include.slice(1), "x"], exclude: ["k0"] } };
  const compact = compactDraft(draft);
  assert.ok(JSON.stringify(compact).length < 500);
  assert.deepEqual(expandDraft(compact, base), draft);
  assert.equal(expandDraft(compact, undefined), undefined);
  assert.equal(expandDraft(compact, { ...base, revision: "4" })?.base.revision, "4");
  assert.equal(expandDraft(compact, { ...base, revision: "6" })?.base.revision, "5");
});

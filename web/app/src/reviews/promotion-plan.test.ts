import assert from "node:assert/strict";
import { test } from "node:test";
import { type Candidate, findRepeatedFailures } from "./promotion-plan";

test("findRepeatedFailures: finds more failures than one dry run names", async () => {
  const candidates = ["bad1", "good", "bad2", "bad3"].map((key) => ({ key, kind: "flag", items: [{ kind: "flag", key }] }));
  let dryRuns = 0;
  const dryRun = (picked: Candidate[]) => {
    dryRuns++;
    const failed = picked.filter((c) => c.key !== "good");
    const warnings = failed.slice(0, 3).map((c, i) => ({ code: "failed-before", object: i < 2 ? `flag/${c.key}` : undefined }));
    return Promise.resolve([...warnings, { code: "in-use", object: "flag/good" }]);
  };
  assert.deepEqual([...(await findRepeatedFailures(candidates, dryRun)).keys()], ["bad1", "bad2", "bad3"]);
  assert.equal(dryRuns, 2);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { adviceOf, isDecidedByOtherSymptom, withoutAdvice } from "./request-findings";

test("adviceOf: separates the log text and the whole command from the sentences around them", () => {
  const command = "hoist rollout start a.b --value 'Use `x`. Or y' --allow slow -e dev --supersede";
  const summary = `Slow. Search the log of shop.eu for \`unhealthy request for flag a.b\`. To accept that, run \`${command}\`. Stop it with \`x\`.`;
  assert.equal(adviceOf(summary).search?.code, "unhealthy request for flag a.b");
  assert.equal(adviceOf(summary).accept?.code, command);
  assert.equal(withoutAdvice(summary), "Slow. Stop it with `x`.");
});

test("adviceOf: a setting has no command", () => {
  for (const text of [
    "To accept that, set `allow: [slow]` under `requests` in the plan, and start again.",
    "To accept that, repeat the start with `--allow slow`.",
  ]) {
    assert.deepEqual(adviceOf(`Slow. ${text}`).accept, { text, code: undefined });
    assert.equal(withoutAdvice(`Slow. ${text}`), "Slow.");
  }
});

test("isDecidedByOtherSymptom: reads the table, or else the finding", () => {
  const byRow = (id: string) => isDecidedByOtherSymptom({ table: { rows: [{ id: "4xx" }, { id, deciding: true }] } });
  assert.deepEqual(["requests", "failed", "hanging", "slow"].map(byRow), [false, false, true, true]);
  const byDetail = (detail: string) => isDecidedByOtherSymptom({ measurements: [{ verdict: "Failed", detail }] });
  assert.equal(byDetail("9 % of requests with on failed (9 of 100)"), false);
  assert.equal(byDetail("9 % of requests with on took over 50 ms (9 of 100)"), true);
});

// The shared evaluation cases, or with HOIST_CASES the random cases of `make same-answers`.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect, isDeepStrictEqual } from "node:util";
import { Environment, type Context, type FlagDefinition, type Result, type SegmentDefinition } from "../src/evaluator/index.js";

interface CaseFile {
  flags: FlagDefinition[];
  segments?: SegmentDefinition[];
  cases: { name: string; flag: string; context: Context; expect: Partial<Result> }[];
}

const COMPARED = ["value", "variant", "reason", "ruleId", "label", "errorCode"] as const;
const folder = process.env.HOIST_CASES ?? "../../evaluator/testdata/cases";

/** Reads integer literals beyond 2^53 as bigint. */
function parseExactly(json: string): unknown {
  const marked = json.replace(/"(?:[^"\\]|\\.)*"|[-+.\deE]+/g, (token) =>
    /^-?\d+$/.test(token) && !Number.isSafeInteger(Number(token)) ? `{"$bigint":"${token}"}` : token,
  );
  return JSON.parse(marked, (_, value?: { $bigint?: string }) => (value?.$bigint ? BigInt(value.$bigint) : value));
}

test("evaluator: matches Go in every shared case", (t) => {
  const differences = [];
  let count = 0;
  for (const name of readdirSync(folder).filter((name) => name.endsWith(".json"))) {
    const file = parseExactly(readFileSync(join(folder, name), "utf8")) as CaseFile;
    const environment = new Environment(file);
    count += file.cases.length;
    for (const each of file.cases) {
      const got = environment.evaluate(each.flag, each.context);
      if (COMPARED.every((member) => isDeepStrictEqual(got[member], each.expect[member]))) continue;
      differences.push(`${name}: ${inspect({ ...each, got }, { depth: null })}\n${environment.get(each.flag)?.record}`);
    }
  }
  assert.ok(count > 0, `${folder} has no cases`);
  assert.equal(differences.length, 0, `${differences.length} of ${count} results differ:\n${differences.slice(0, 10).join("\n\n")}`);
  t.diagnostic(`${count} results are equal`);
});

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { ClauseJson } from "../api/hoist/v1/flag_pb";
import { describeClause } from "./sentence";

interface Case {
  clause: ClauseJson;
  text: string;
  web?: string;
}

// A case has its own "web" wording only where the UI shows values as chips or links, or leaves an option to the editor.
test("describeClause: words a clause as the server does", () => {
  const cases = JSON.parse(readFileSync("../../internal/explain/effect/testdata/clauses.json", "utf8")) as Case[];
  assert.ok(cases.length > 0);
  for (const { clause, text, web = text } of cases) {
    const pieces = describeClause(clause, 3).map((piece) => (typeof piece === "string" ? piece : Object.values(piece)[0]));
    assert.equal(pieces.join(""), web);
  }
});

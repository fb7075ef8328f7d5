import assert from "node:assert/strict";
import { test } from "node:test";
import { inScope } from "./scope";

test("inScope: matches key patterns and exact owners", () => {
  const cases: [string[], string, string, boolean][] = [
    [[], "a", "", true],
    [["key:pay.*"], "pay.eu", "", true],
    [["key:pay.*"], "payxeu", "", false],
    [["key:pay"], "pay.eu", "", false],
    [["key:*.eu.*"], "pay.eu.cards", "", true],
    [["key:ab*ba"], "aba", "", false],
    [["key:a*b*b"], "ab", "", false],
    [["owner:payments"], "a", "payments", true],
    [["owner:payments"], "a", "Payments", false],
    [["key:b", "owner:payments"], "b", "search", true],
  ];
  for (const [scope, key, owner, want] of cases) {
    assert.equal(inScope(scope, { key, owner }), want, `${scope.join()} with ${key} of ${owner}`);
  }
});

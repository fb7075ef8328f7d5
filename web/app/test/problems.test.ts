import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutOperation } from "../src/problems";

test("withoutOperation: keeps the object and the reason", () => {
  assert.equal(withoutOperation('flag.put flag "a.b" in default/dev: it is locked: ask ann'), 'Flag "a.b": it is locked: ask ann');
  assert.equal(withoutOperation("environment.delete environment default/staging: it is protected"), "Environment staging: it is protected");
  assert.equal(withoutOperation("example.com is unreachable: try again"), "example.com is unreachable: try again");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { sortExistingFirst } from "./item-order";

test("sortExistingFirst: added and removed definitions follow the other items", () => {
  const items = [
    { kind: "flag", key: "a", change: "added" },
    { kind: "config", key: "b", change: "removed" },
    { kind: "rollout", key: "c", change: "added" },
    { kind: "flag", key: "d", change: "modified" },
  ];
  assert.deepEqual(sortExistingFirst(items), [...items].reverse());
});

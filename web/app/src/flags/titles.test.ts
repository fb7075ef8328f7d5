import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { flagTitle, segmentTitle } from "./titles";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag: FlagJson = { key: "chat", type: "boolean", variants, off: "off", enabled: true, default: { variant: "off" } };

test("flagTitle names the edit, and claims no result", () => {
  const rules = [{ id: "r0", if: [{ attribute: "plan", operator: "in", values: ["pro"] }], then: { variant: "off" } }];
  assert.equal(flagTitle(flag, { ...flag, rules }), "Add a rule to chat");
  assert.equal(flagTitle({ ...flag, enabled: false }, flag), "Turn on targeting for chat");
  assert.equal(flagTitle(flag, { ...flag, owner: "ann" }), "Change the owner of chat");
});

test("segmentTitle counts the keys", () => {
  assert.equal(segmentTitle({ key: "beta" }, { key: "beta", include: ["a", "b", "c", "d"] }), "Add 4 keys to beta");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson } from "../src/api/hoist/v1/flag_pb";
import { withTargets } from "../src/flag-edits";
import { flagTitle, segmentTitle } from "../src/titles";

const variants = [
  { key: "on", value: true },
  { key: "off", value: false },
];
const flag: FlagJson = { key: "chat", type: "boolean", variants, off: "off", enabled: true, default: { variant: "off" } };

test("flagTitle names the customer or the condition", () => {
  const pilot = withTargets(flag, "on", ["acme"]);
  const trial = { ...pilot, until: { acme: "2099-01-01T00:00:00Z" } };
  const rules = [{ id: "r0", if: [{ attribute: "plan", operator: "in", values: ["pro"] }], then: { variant: "on" } }];
  const weights = [
    { variant: "on", weight: 10_000 },
    { variant: "off", weight: 90_000 },
  ];
  const cases: [FlagJson, FlagJson, string][] = [
    [flag, pilot, "Release chat to acme"],
    [{ ...pilot, enabled: false }, pilot, "Release chat to acme"],
    [flag, trial, "Release chat to acme for a limited time"],
    [trial, pilot, "Remove the end date for acme in chat"],
    [trial, withTargets(flag, "on", ["globex"]), "Release chat to globex and remove acme from it"],
    [flag, { ...flag, rules }, "Release chat to users whose plan is pro"],
    [{ ...flag, enabled: false }, { ...flag, default: { variant: "on" } }, "Release chat to everyone"],
    [flag, { ...flag, default: { split: { weights } } }, "Release chat to 10\u00a0% of users"],
    [pilot, { ...pilot, enabled: false }, "Turn chat off"],
    [flag, { ...flag, owner: "ann" }, "Change the owner of chat"],
    [{ key: "limit", value: 1 }, { key: "limit", value: 2 }, "Set limit to 2"],
  ];
  cases.forEach(([before, after, title]) => assert.equal(flagTitle(before, after), title));
});

test("segmentTitle names the keys", () => {
  assert.equal(segmentTitle({ key: "beta" }, { key: "beta", include: ["a", "b", "c", "d"] }), "Add a, b and 2 more to beta");
});

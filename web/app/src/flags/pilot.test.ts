import assert from "node:assert/strict";
import { test } from "node:test";
import { needsDefaultChoice } from "./pilot";

const saved = { key: "search", off: "off", default: { variant: "on" } };
const pilot = {
  base: { flag: saved, status: "off" },
  flag: { ...saved, rules: [{ id: "staff", then: { variant: "on" } }], default: { variant: "off" } },
};
const direct = { needsApproval: false, hasPlans: false };
const later = "2040-01-01T09:00";

test("needsDefaultChoice: asks unless a pilot takes effect at once and the flag has no plans", () => {
  assert.equal(needsDefaultChoice(pilot, direct), false);
  assert.equal(needsDefaultChoice(pilot, { ...direct, hasPlans: true }), true);
  assert.equal(needsDefaultChoice(pilot, { ...direct, needsApproval: true }), true);
  assert.equal(needsDefaultChoice({ ...pilot, later }, direct), true);
});

test("needsDefaultChoice: accepts either choice", () => {
  assert.equal(needsDefaultChoice({ ...pilot, later, hasChosenDefault: true }, direct), false);
  assert.equal(needsDefaultChoice({ ...pilot, later, flag: { ...pilot.flag, default: saved.default } }, direct), false);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { type Timing } from "./draft";
import { buildSplit } from "./draft-edits";
import { definitionOf, draftOfSchedules, needsSchedules, planSchedules } from "./draft-schedules";
import { parseTimeOfDay } from "../shared/local-time";
import { describeRecurrence } from "./planned";
import { withTargets } from "../shared/flag-edits";

const rule = { id: "staff", then: { variant: "off" } };
const saved: FlagJson = { key: "chat", variants: [{ key: "on" }, { key: "off" }], rules: [rule], default: { variant: "off" } };
const week = { later: "2099-01-05T22:00", until: "2099-01-12T09:00" };
const plan = (edit: FlagJson, timing: Timing = week) => planSchedules({ flag: { ...saved, ...edit }, base: { flag: saved }, ...timing });

test("planSchedules covers every edit, and draftOfSchedules returns to the draft", () => {
  const edits = [
    { enabled: true, default: { variant: "on" } },
    { rules: [{ ...rule, then: { variant: "on" } }] },
    { default: buildSplit(undefined, ["on", "off"], new Map([["on", 10]]), "off") },
  ];
  for (const edit of edits) {
    for (const timing of [week, { later: week.later, weekdays: "1-5", dailyEnd: "06:00" }]) {
      const draft = draftOfSchedules(saved, plan(edit, timing).schedules);
      assert.deepEqual(JSON.parse(JSON.stringify(draft)), { flag: { ...saved, ...edit }, ...timing });
    }
  }
});

test("planSchedules ends an overnight period on the next day", () => {
  const { schedules } = plan({ enabled: true }, { later: week.later, weekdays: "1-5", dailyEnd: "06:00" });
  assert.deepEqual(
    schedules.map((s) => `${s.action} ${s.cron}`),
    ["DISABLE 0 6 * * 2-6", "ENABLE 0 22 * * 1-5"],
  );
});

test("planSchedules repeats on one day of the week", () => {
  const { schedules } = plan({ enabled: true }, { later: week.later, weekdays: "6", dailyEnd: "06:00" });
  assert.equal(describeRecurrence(schedules), "every Saturday from 22:00 to 06:00");
  assert.equal(schedules[0]?.cron, "0 6 * * 0");
});

test("planSchedules drops no edit and no time", () => {
  for (const edit of [
    { name: "Chat" },
    { rules: [] },
    { rules: [rule, { ...rule, id: "new:1" }] },
    { rules: [{ ...rule, disabled: true }] },
  ]) {
    assert.match(plan({ enabled: true, ...edit }).problem ?? "", /cannot end or repeat/);
  }
  for (const timing of [{ until: "" }, { until: week.later }, { weekdays: "*", dailyEnd: "25:00" }]) {
    assert.match(plan({ enabled: true }, { ...week, ...timing }).problem ?? "", /^Enter/);
  }
});

test("draftOfSchedules rejects a setting that a draft lacks", () => {
  const [schedule] = plan({ enabled: true }).schedules;
  for (const setting of [{ name: "Sale" }, { cron: "0 22 1 * *" }, { metadata: { ticket: "7" } }]) {
    assert.equal(draftOfSchedules(saved, [{ ...schedule, ...setting }]), undefined);
  }
});

test("parseTimeOfDay reads the usual spellings", () => {
  assert.deepEqual(["9", "930", "17.05", "12 am", "5:30PM"].map(parseTimeOfDay), ["09:00", "09:30", "17:05", "00:00", "17:30"]);
  assert.deepEqual(["", "24:00", "9:60", "13pm"].filter(parseTimeOfDay), []);
});

test("Until is the end date of new targets only if no other edit outlasts them", () => {
  const fresh = { ...saved, off: "off", rules: undefined };
  const outcome = (base: FlagJson, edit: FlagJson) => {
    const draft = { flag: withTargets({ ...base, ...edit }, "on", ["acme"]), base: { flag: base }, ...week };
    return needsSchedules(draft) ? planSchedules(draft).problem && "rejected" : Object.keys(definitionOf(draft).until ?? {}).join();
  };
  assert.equal(outcome(saved, {}), "acme");
  assert.equal(outcome(fresh, { enabled: true }), "acme");
  assert.equal(outcome(saved, { enabled: true }), "rejected");
  assert.equal(outcome(fresh, { enabled: true, default: { variant: "on" } }), "rejected");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { columnsOf, rowsOf, sortRows, statusOf, targetingOf, withDependents } from "./flag-rows";

const statesByKey = (...all: FlagJson[]) => new Map(all.map((flag) => [flag.key ?? "", { flag }]));

const flag = (more: FlagJson): FlagJson => ({
  type: "boolean",
  enabled: true,
  variants: [
    { key: "on", value: true },
    { key: "off", value: false },
  ],
  off: "off",
  default: { variant: "off" },
  ...more,
});

test("statusOf: shows the server's phrase, and the day of a launch in the browser's time zone", () => {
  assert.deepEqual(statusOf({ flag: flag({ enabled: false }), status: "on", serves: "Staff" }), { kind: "on", text: "Staff" });
  const servesFrom = new Date(2099, 0, 5, 0, 30).toISOString();
  assert.equal(statusOf({ flag: flag({}), status: "off", serves: "From 4 January 2099", servesFrom }).text, "From 5 January 2099");
  assert.deepEqual(
    ["Nobody", "Nobody (needs payments)", "Rolled back", "Staff (after a rollback)"].map(
      (serves) => statusOf({ flag: flag({}), status: "on", serves }).kind,
    ),
    ["off", "off", "rolled-back", "on"],
  );
  assert.equal(statusOf({ flag: flag({}), status: "off" }).text, "Off");
});

test("withDependents: follows prerequisites", () => {
  const needing = (key: string) => ({ flag: flag({ prerequisites: [{ flag: key }] }) });
  const states = new Map(Object.entries({ c: needing("b"), b: needing("a"), d: needing("x") }));
  assert.deepEqual([...withDependents(["a"], states)], ["a", "b", "c"]);
});

test("sortRows: puts rows without a value last in both directions", () => {
  const flags = new Map([
    ["dev", statesByKey({ key: "c", owner: "team-10" }, { key: "a" })],
    ["qa", statesByKey({ key: "a", owner: "hidden" }, { key: "b", owner: "team-9" })],
  ]);
  const keysSortedByOwner = (descending: boolean) =>
    sortRows(rowsOf(flags, ["dev", "qa"]), (row) => row.state.flag?.owner, descending)
      .map((row) => row.key)
      .join("");
  assert.deepEqual([keysSortedByOwner(false), keysSortedByOwner(true)], ["bca", "cba"]);
});

test("columnsOf: always includes the selected environment, and ignores deleted ones", () => {
  const all = [..."abcdef"];
  assert.deepEqual([columnsOf(all, "f", undefined), columnsOf(all, "c", ["f", "gone", "a"])], [[..."def"], [..."acf"]]);
});

test("targetingOf: compares clauses, and ignores salts and descriptions", () => {
  const targeting = (value: string, salt: string) =>
    targetingOf(
      flag({
        description: salt,
        rules: [{ if: [{ values: [value] }], then: { split: { salt, weights: [{ variant: "on", weight: 100_000 }] } } }],
      }),
    );
  assert.equal(targeting("DE", "1"), targeting("DE", "2"));
  assert.notEqual(targeting("DE", "1"), targeting("FR", "1"));
});

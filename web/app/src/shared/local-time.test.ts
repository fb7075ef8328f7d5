import assert from "node:assert/strict";
import { test } from "node:test";
import { fromLocalInput, inZone, toLocalInput } from "./local-time";

const inNewYork = (time: string) => fromLocalInput(inZone(time, "America/New_York"));

test("fromLocalInput: follows the clock changes of the chosen zone", () => {
  assert.equal(inNewYork("2040-01-02T09:00"), "2040-01-02T14:00:00Z");
  assert.equal(inNewYork("2040-03-11T02:30"), undefined);
  assert.equal(inNewYork("2040-03-11T03:00"), "2040-03-11T07:00:00Z");
  assert.equal(inNewYork("2040-11-04T01:30"), "2040-11-04T05:30:00Z");
  assert.equal(inNewYork("2040-01-02T9"), undefined);
});

test("toLocalInput: keeps the instant in any zone", () => {
  for (const zone of ["UTC", "Asia/Kathmandu", "Pacific/Kiritimati", "America/St_Johns"]) {
    assert.equal(fromLocalInput(toLocalInput("2040-07-02T13:00:00Z", zone)), "2040-07-02T13:00:00Z", zone);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { withValue } from "./draft-edits";
import { formatLines, parseLines } from "../shared/lines";
import { parsePercent, parseValue } from "../shared/values";

test("parseLines: returns stored items unchanged and trims new ones", () => {
  const stored = ["a,b", "a;b", " a ", "a", " ", "a\tb", "a\nb", "a\r", '"a\\nb"'];
  assert.deepEqual(parseLines(`${formatLines(stored)}\n\n  new, one \n`, stored).sort(), [...stored, "new, one"].sort());
});

test("parseValue: rejects JSON that parsing would alter", () => {
  for (const text of ['{"id": 9007199254740993}', '{"a": [-9007199254740992]}', '{"a": 1e999}', '{"a": 1, "b": {}, "\\u0061": 2}']) {
    assert.throws(() => parseValue("object", text), /too large|Duplicate key/, text);
  }
  const text = '{"a": {"a": 1e21}, "b": [{"a": 9007199254740991}, {"a": "9007199254740993 \\" }"}], "c": "a"}';
  assert.deepEqual(parseValue("object", text), JSON.parse(text));
});

test("withValue: keeps text that a number would alter", () => {
  for (const text of ["007", "0x10", "9007199254740993"]) {
    assert.deepEqual(withValue({ operator: "in", values: [1] }, text).values, [1, text]);
  }
});

test("parsePercent: does not round or guess", () => {
  assert.deepEqual(["12.345", "0,25", "5.", "0.0004", "1,000", "0x10", "5%", ""].map(parsePercent), [
    12.345,
    0.25,
    5,
    NaN,
    NaN,
    NaN,
    NaN,
    NaN,
  ]);
});

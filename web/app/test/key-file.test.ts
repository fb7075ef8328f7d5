import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeFile, type Delimiter, extractKeys, guessLayout, parseTable } from "../src/key-file";
import { editMembers, incrementalEdit } from "../src/member-edit";

function readKeys(text: string, column?: number, delimiter?: Delimiter) {
  const table = parseTable(text, delimiter);
  const layout = guessLayout(table);
  return extractKeys(table, column ?? layout.column ?? assert.fail("the column is ambiguous"), layout.header);
}

test("decodeFile: reads byte order marks and rejects other encodings", () => {
  const text = "\ufeffid\nzoë";
  for (const bytes of [Buffer.from(text), Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
    assert.equal(decodeFile(bytes), "id\nzoë");
  }
  assert.throws(() => decodeFile(Buffer.from("zoë\n", "latin1")), /not UTF-8/);
  assert.throws(() => decodeFile(Buffer.from("id\n1", "utf16le")), /not UTF-8/);
  assert.throws(() => decodeFile(Buffer.from("PK\x03\x04")), /workbook/);
});

test("extractKeys: handles delimiters, quotes, headers and mixed line endings", () => {
  assert.deepEqual(readKeys('name;Customer ID\r\n"Acme; Inc.";"00123"\n"B ""x"", Ltd";7\r').keys, ["00123", "7"]);
  assert.deepEqual(readKeys("plan\tuser_id\nfree\t u1 \n").keys, ["u1"]);
  assert.deepEqual(readKeys("sep=;\nid;amount\n1;2,5\n").keys, ["1"]);
  assert.deepEqual(readKeys("ann\nuser-1\nuser-2").keys, ["ann", "user-1", "user-2"], "a first row that may be a key is kept");
  assert.deepEqual(readKeys("cn=ann,ou=sales\n", 0, "none").keys, ["cn=ann,ou=sales"]);
  assert.deepEqual(guessLayout(parseTable("id,email\n1,a@shop.example")), { header: true, column: undefined });
  assert.deepEqual(guessLayout(parseTable("Kunde;Nummer\nAcme;17")), { header: true, column: undefined });
  assert.deepEqual(readKeys("").keys, []);
});

test("extractKeys: reports every row that it skips", () => {
  assert.deepEqual(readKeys("\nid,plan\n1,a\n\n,b\n1,c\n2\n3,d\n4,e\n", 0), {
    keys: ["1", "2", "3", "4"],
    blank: [1, 4, 5],
    duplicates: [6],
    short: [7],
    error: "",
  });
});

test("extractKeys: rejects rows whose key cannot be trusted", () => {
  assert.match(readKeys("id\nGlobex\nAcme, Inc.").error, /^Row 3 has 2 columns/);
  assert.match(readKeys('id\n"a\nb\nc').error, /^Row 2 has an unmatched quote/);
  assert.match(readKeys('id\n"a\nb"').error, /^Row 2 has a line break/);
  assert.match(readKeys("id\n1.23457E+11").error, /^Row 2 .* rounded/);
});

test("editMembers: adds, removes and replaces, and moves keys of the other list only on request", () => {
  const segment = { owner: "web", include: ["a", "b"], exclude: ["x", "y"] };
  assert.deepEqual(editMembers(segment, "include", "add", ["b", "c", "x"], false), {
    segment: { ...segment, include: ["a", "b", "c"] },
    keys: ["b", "c"],
    added: 1,
    removed: 0,
    overlap: ["x"],
  });
  assert.deepEqual(editMembers(segment, "include", "replace", ["x", "b"], true).segment, {
    owner: "web",
    include: ["b", "x"],
    exclude: ["y"],
  });
  assert.deepEqual(editMembers(segment, "exclude", "remove", ["x", "a"], true), {
    segment: { ...segment, exclude: ["y"] },
    keys: ["x", "a"],
    added: 0,
    removed: 1,
    overlap: [],
  });
});

test("incrementalEdit: sends the changed keys only if that loses nothing of the draft", () => {
  const [march, april] = ["2040-03-01T00:00:00Z", "2040-04-01T00:00:00Z"];
  const saved = { key: "s", include: ["a", "b"], exclude: ["x"], until: { a: march } };
  const edit = (fields: object) => incrementalEdit(saved, { ...saved, ...fields });
  assert.deepEqual(edit({ include: ["a", "c"], until: { a: march, c: april } }), { key: "s", add: ["c"], remove: ["b"], until: april });
  assert.deepEqual(edit({ until: undefined }), { key: "s", add: ["a"], remove: [], until: "none" });
  for (const fields of [{ exclude: [] }, { rules: [{}] }, { until: { a: march, x: april } }, { until: { b: april } }]) {
    assert.equal(edit(fields), undefined);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import cases from "../../../../cmd/hoist/internal/keyfile/testdata/cases.json";
import { decodeFile, defaultLayout, extractKeys, parseTable } from "./key-file";
import { editMembers, incrementalEdit } from "./member-edit";

type Case = (typeof cases)[number];

function encode({ text, encoding = "utf-8" }: Case): Buffer {
  return encoding === "utf-16be" ? Buffer.from(text, "utf-16le").swap16() : Buffer.from(text, encoding as BufferEncoding);
}

/** readKeys makes the choices in the dialog that correspond to the options of the CLI. It throws the error that the dialog shows. */
function readKeys(c: Case): string[] {
  const table = parseTable(decodeFile(encode(c)), c.delimiter);
  let { header, column } = defaultLayout(table);
  if (Number(c.column)) {
    column = Number(c.column) - 1;
  } else if (c.column) {
    const names = table.rows.map((row) => row.cells.map((cell) => cell.toLowerCase()));
    header = typeof header === "number" ? header : names.findIndex((cells) => cells.includes(c.column));
    column = names[header].indexOf(c.column);
  }
  if (c.header || c.noHeader) {
    header = c.header ? 0 : "none";
  }
  assert.equal(table.error, "", table.error);
  const { keys, error } = extractKeys(table, column ?? assert.fail("the dialog asks for one of several columns"), header);
  assert.equal(error, "", error);
  return keys;
}

// The CLI's test runs the same cases.
for (const c of cases) {
  test(`key file: ${c.name}`, () => {
    if (c.error) {
      assert.throws(() => readKeys(c), new RegExp(c.error));
    } else {
      assert.deepEqual(readKeys(c), c.keys);
    }
  });
}

test("defaultLayout: offers no row of data as the header", () => {
  assert.deepEqual(defaultLayout(parseTable("Ann,ann@shop.example\nBob,bob@shop.example")), { header: undefined, column: undefined });
});

test("extractKeys: reports every row that it skips", () => {
  assert.deepEqual(extractKeys(parseTable("Export\nid,plan\n1,a\n\n,b\n1,c\n2,d\n"), 0, 1), {
    keys: ["1", "2"],
    titles: [1],
    blank: [4, 5],
    duplicates: [6],
    error: "",
  });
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

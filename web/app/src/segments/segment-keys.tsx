// The dialog that adds, removes or replaces keys in the draft of a segment, from a CSV file or from pasted lines.
import { computed, signal } from "@preact/signals";
import { useMemo } from "preact/hooks";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { counted, abbreviated } from "../shared/format";
import { decodeFile, defaultLayout, extractKeys, headerRows, type KeyReport, type Layout, parseTable, type Table } from "./key-file";
import { tableRows } from "../shared/lines";
import { editMembers, listNames, type MemberAction, type MemberEdit, type MemberList, otherList, withEnds } from "./member-edit";
import { Fact } from "../parts/basics";
import { errorText, openDialog } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { currentEnv } from "../server/store";
import { Shown } from "../shared/shown";
import { type EditDraft, EndField, endOf } from "./segment-end-date";

const maxFileBytes = 256 << 20;

const delimiters: [string, string][] = [
  [",", "Comma"],
  [";", "Semicolon"],
  ["\t", "Tab"],
  ["none", "None: each line is one key"],
];

const actions: Record<MemberAction, string> = { add: "Add keys", remove: "Remove keys", replace: "Replace all keys" };

const listed = (items: (string | number)[]) =>
  `${items
    .slice(0, 3)
    .map((item) => abbreviated(String(item)))
    .join(", ")}${items.length > 3 ? ", …" : ""}`;

const rowNumbers = (rows: number[]) => `${rows.length === 1 ? "row" : "rows"} ${listed(rows)}`;

/** createSource returns the state of the dialog's input. */
function createSource(fromFile: boolean) {
  const text = signal<string | undefined>(undefined);
  const fileError = signal("");
  const delimiter = signal<string | undefined>(fromFile ? undefined : "none");
  const overrides = signal<Partial<Layout>>({});
  const table = computed(() => (text.value === undefined ? undefined : parseTable(text.value, delimiter.value)));
  const defaults = computed<Layout>(() => (fromFile && table.value ? defaultLayout(table.value) : { header: "none", column: 0 }));
  const layout = computed(() => ({ ...defaults.value, ...overrides.value }));
  const report = computed(() =>
    table.value && layout.value.column !== undefined ? extractKeys(table.value, layout.value.column, layout.value.header) : undefined,
  );
  return { text, fileError, delimiter, overrides, table, layout, report };
}

type Source = ReturnType<typeof createSource>;

async function readFile(source: Source, input: HTMLInputElement): Promise<void> {
  const file = input.files?.[0];
  source.text.value = undefined;
  source.delimiter.value = undefined;
  source.overrides.value = {};
  source.fileError.value = "";
  try {
    if (file && file.size > maxFileBytes) {
      throw new Error("The file is larger than 256 MiB. Export only the column with the keys.");
    }
    const bytes = await file?.arrayBuffer();
    if (bytes && input.files?.[0] === file) {
      source.text.value = decodeFile(new Uint8Array(bytes));
    }
  } catch (e) {
    source.fileError.value = errorText(e);
  }
}

function FileLayout({ source, table }: { source: Source; table: Table }) {
  const { header, column } = source.layout.value;
  const start = typeof header === "number" ? header + 1 : 0;
  const head = start > 0 ? table.rows[start - 1].cells : [];
  const candidates = table.rows.slice(0, headerRows);
  const width = Math.max(column === undefined ? 0 : column + 1, ...candidates.map((row) => row.cells.length));
  const names = Array.from({ length: width }, (_, i) => head[i] || `Column ${i + 1}`);
  const chooseHeader = (value: string) => override({ header: value === "none" ? value : Number(value) });
  const override = (change: Partial<Layout>) => (source.overrides.value = { ...source.overrides.value, ...change });
  const chooseDelimiter = (delimiter: string) => {
    source.overrides.value = {};
    source.delimiter.value = delimiter;
  };
  return (
    <>
      <div class="field">
        <label for="key-header">Header row</label>
        <select id="key-header" value={header ?? ""} onChange={(e) => chooseHeader(e.currentTarget.value)}>
          <option value="" disabled>
            Choose a row, or None
          </option>
          <option value="none">None: the first row is a key</option>
          {candidates.map((row, i) => (
            <option key={i} value={i}>
              Row {row.number}: {listed(row.cells.filter(Boolean)).slice(0, 60)}
            </option>
          ))}
        </select>
      </div>
      <div class="field-row">
        <div class="field">
          <label for="key-column">Column with the keys</label>
          <select id="key-column" value={column ?? ""} onChange={(e) => override({ column: Number(e.currentTarget.value) })}>
            <option value="" disabled>
              Choose a column
            </option>
            {names.map((name, i) => (
              <option key={i} value={i}>
                {name}
              </option>
            ))}
          </select>
        </div>
        <div class="field">
          <label for="key-delimiter">Delimiter</label>
          <select id="key-delimiter" value={table.delimiter} onChange={(e) => chooseDelimiter(e.currentTarget.value)}>
            {!delimiters.some(([value]) => value === table.delimiter) && (
              <option value={table.delimiter} disabled>
                {table.delimiter || "Choose a delimiter"}
              </option>
            )}
            {delimiters.map(([value, name]) => (
              <option key={value} value={value}>
                {name}
              </option>
            ))}
          </select>
        </div>
      </div>
      <div class="scroll" role="region" tabIndex={0} aria-label="First rows">
        <table class="table csv-preview">
          <thead>
            <tr>
              {names.map((name, i) => (
                <th key={i} scope="col" class={i === column ? "chosen" : undefined}>
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {table.rows.slice(start, start + 3).map((row, n) => (
              <tr key={n}>
                {names.map((_, i) => (
                  <td key={i} class={i === column ? "chosen" : undefined}>
                    {row.cells[i]}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </>
  );
}

function Summary({ report, edit, list, action }: { report: KeyReport; edit: MemberEdit; list: MemberList; action: MemberAction }) {
  const { keys, titles, blank, duplicates } = report;
  const unchanged = edit.keys.length - (action === "remove" ? edit.removed : edit.added);
  const suspicious = useMemo(() => tableRows(keys, []), [keys]);
  return (
    <ul class="facts" aria-label="Summary" aria-live="polite">
      <Fact icon="check">
        {counted(keys.length, "key")} read: {listed(keys)}
      </Fact>
      {titles.length > 0 && (
        <Fact icon="warn">
          {counted(titles.length, "row")} above the header skipped: {rowNumbers(titles)}
        </Fact>
      )}
      {blank.length > 0 && (
        <Fact icon="warn">
          {counted(blank.length, "row")} without a key skipped: {rowNumbers(blank)}
        </Fact>
      )}
      {duplicates.length > 0 && (
        <Fact icon="warn">
          {counted(duplicates.length, "duplicate")} skipped: {rowNumbers(duplicates)}
        </Fact>
      )}
      {suspicious.length > 0 && (
        <Fact icon="warn">
          {counted(suspicious.length, "key")} with separators or quotes, used exactly as written: {suspicious[0]}
        </Fact>
      )}
      {unchanged > 0 && (
        <Fact icon={action === "remove" ? "warn" : "minus"}>
          {counted(unchanged, "key")} {action === "remove" ? "not found" : "already"} in the list
        </Fact>
      )}
      <Fact icon="people">
        <b>
          {edit.added.toLocaleString("en")} to add, {edit.removed.toLocaleString("en")} to remove.
        </b>{" "}
        The segment will have {counted(edit.segment[list]?.length ?? 0, `${listNames[list]} key`)}.
      </Fact>
    </ul>
  );
}

/** editKeys opens the dialog for a draft, or for the saved segment if it has none. read returns that as it is now. */
export function editKeys(opened: SegmentJson, read: () => Promise<SegmentJson>, fromFile: boolean, editDraft: EditDraft): void {
  const { key } = opened;
  const source = createSource(fromFile);
  const list = signal<MemberList>("include");
  const action = signal<MemberAction>("add");
  const move = signal(!fromFile);
  const applyTo = (segment: SegmentJson) => editMembers(segment, list.value, action.value, source.report.value?.keys ?? [], move.value);
  const shown = new Shown(opened, {
    name: `segment ${key}`,
    read,
    // A replacement removes every key that it does not name, so it depends on all of them.
    essence: (segment) => [applyTo(segment).added, applyTo(segment).removed, action.value === "replace" && segment[list.value]?.join("\n")],
    events: () => [{ environment: currentEnv(), target: `segment/${key}` }],
  });
  const edit = computed(() => applyTo(shown.value));
  const end = signal<string | undefined>(undefined);
  const setsEnd = () => end.value !== undefined && action.value !== "remove";
  const changesSegment = () => edit.value.added + edit.value.removed > 0 || (setsEnd() && edit.value.keys.length > 0);
  const inputError = () => source.fileError.value || source.table.value?.error || source.report.value?.error;

  const submit = () => {
    if (inputError()) {
      throw new Error("Correct the problem above.");
    } else if (source.table.value && !source.report.value) {
      throw new Error("Choose the column with the keys.");
    } else if (!source.report.value?.keys.length) {
      throw new Error(
        !fromFile ? "Enter at least one key." : source.table.value ? "The file has no keys in this column." : "Choose a file.",
      );
    } else if (!changesSegment()) {
      throw new Error("These keys would not change the segment.");
    }
    const until = setsEnd() ? endOf(end.value) : undefined;
    editDraft((draft) => {
      const { segment, keys } = applyTo(draft);
      return until ? withEnds(segment, keys, until) : segment;
    });
  };

  openDialog({
    title: fromFile ? `Upload CSV to ${key}` : `Add or remove keys of ${key}`,
    text: `Keys are compared with ${opened.by || "the targeting key"}. This edits your draft, which you can then save for now or later.`,
    wide: true,
    more: () => (
      <>
        {fromFile ? (
          <div class="field">
            <label for="key-file">CSV file</label>
            <input
              id="key-file"
              type="file"
              accept=".csv,.tsv,.txt,text/csv,text/plain"
              autofocus
              onInput={(e) => void readFile(source, e.currentTarget)}
            />
          </div>
        ) : (
          <TextField
            id="key-lines"
            label="Keys, one per line"
            rows={6}
            focus
            spellcheck={false}
            value={source.text.value ?? ""}
            change={(text) => (source.text.value = text)}
          />
        )}
        {!fromFile && source.text.value?.includes(",") && (
          <p class="note">
            <span>
              A line with commas is one key.{" "}
              <button class="link" type="button" onClick={() => (source.text.value = source.text.value?.replace(/[ \t]*,\s*/g, "\n"))}>
                Split at commas
              </button>
            </span>
          </p>
        )}
        {fromFile && source.table.value && source.table.value.rows.length > 0 && <FileLayout source={source} table={source.table.value} />}
        <div class="field-row">
          <div class="field">
            <label for="key-action">Action</label>
            <select id="key-action" value={action.value} onChange={(e) => (action.value = e.currentTarget.value as MemberAction)}>
              {Object.entries(actions).map(([value, name]) => (
                <option key={value} value={value}>
                  {name}
                </option>
              ))}
            </select>
          </div>
          <div class="field">
            <label for="key-list">List</label>
            <select id="key-list" value={list.value} onChange={(e) => (list.value = e.currentTarget.value as MemberList)}>
              <option value="include">Included keys</option>
              <option value="exclude">Excluded keys</option>
            </select>
          </div>
        </div>
        {action.value !== "remove" && <EndField end={end.value} change={(time) => (end.value = time)} />}
        <ErrorMessage text={inputError()} />
        {!inputError() && source.report.value && source.report.value.keys.length > 0 && (
          <Summary report={source.report.value} edit={edit.value} list={list.value} action={action.value} />
        )}
        {!inputError() && edit.value.overlap.length > 0 && (
          <label class="inline">
            <input type="checkbox" checked={move.value} onChange={() => (move.value = !move.value)} />
            Also move {counted(edit.value.overlap.length, `${listNames[otherList(list.value)]} key`)} ({listed(edit.value.overlap)}) to this
            list. Otherwise they are skipped.
          </label>
        )}
      </>
    ),
    get action() {
      return actions[action.value];
    },
    shows: [shown],
    act: () => Promise.resolve().then(submit),
  });
}

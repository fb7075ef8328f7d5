// Reads segment keys from a CSV file or a plain list. Every row ends up as a key, in a count of skipped rows, or in an error.
// The CLI has the same rules in cmd/hoist/internal/keyfile, and both are tested with the cases in its testdata.
import Papa from "papaparse";
import { counted } from "../shared/format";

const encodingProblem = "not UTF-8, or UTF-16 with a byte order mark. Save the file or workbook as CSV UTF-8.";

/**
 * decodeFile decodes UTF-8, or UTF-16 with a byte order mark. Invalid bytes become U+FFFD, because they matter only in a key. It throws if
 * the file is not text.
 */
export function decodeFile(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const encoding = first === 0xff && second === 0xfe ? "utf-16le" : first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
  const text = new TextDecoder(encoding).decode(bytes);
  if (text.includes("\0")) {
    throw new Error(`The file is ${encodingProblem}`);
  }
  return text;
}

/** A row with at least one value. Its number counts from 1, and its cells are trimmed. */
export interface Row {
  number: number;
  cells: string[];
}

export interface Table {
  /** One character, or "none" if each line is one key. */
  delimiter: string;
  rows: Row[];
  /** The numbers of the rows without any value. */
  blank: number[];
  /** Why the text is not valid CSV, or "". */
  error: string;
}

const literalHint = "To read each line as it is, choose the delimiter None.";

const splitRows = (text: string, delimiter: string) => Papa.parse<string[]>(text, { delimiter, newline: "\n" }).data;

const countValues = (cells: string[]) => cells.filter((cell) => cell.trim()).length;

/** detectDelimiters returns the delimiter that splits the most rows, or all that tie. "|" is no candidate, because it is common in keys. */
function detectDelimiters(text: string): string[] {
  const present = [",", ";", "\t"].filter((delimiter) => text.includes(delimiter));
  if (present.length < 2) {
    return present;
  }
  const scores = present.map((delimiter) => splitRows(text, delimiter).filter((cells) => cells.length > 1 && countValues(cells)).length);
  return present.filter((_, i) => scores[i] === Math.max(1, ...scores));
}

/** normalizeQuotes removes the spaces or the = before a quoted cell. It reports the first quote that does not enclose a cell. */
function normalizeQuotes(text: string, delimiter: string): { csv: string; error: string } {
  const separator = `\\u${delimiter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  const spaces = delimiter === "\t" ? "" : `[^\\S\\n${separator}]*`;
  const quote = new RegExp(`(^|${separator})(?:=|${spaces})("[^"]*(?:""[^"]*)*")(?=${separator}|$)|"`, "gm");
  let error = "";
  const csv = text.replace(quote, (found, before: string, cell: string | undefined, offset: number) => {
    if (cell === undefined) {
      error ||= `Line ${text.slice(0, offset).split("\n").length} has an unmatched quote. ${literalHint}`;
      return found;
    }
    return before + cell;
  });
  return { csv, error };
}

function isJSON(text: string): boolean {
  try {
    return /^\s*[[{]/.test(text) && Boolean(JSON.parse(text));
  } catch {
    return false;
  }
}

function createTable(delimiter: string, records: string[][], error: string): Table {
  const table: Table = { delimiter, rows: [], blank: [], error };
  records.forEach((cells, i) => {
    if (countValues(cells) > 0) {
      table.rows.push({ number: i + 1, cells: cells.map((cell) => cell.trim()) });
    } else {
      table.blank.push(i + 1);
    }
  });
  return table;
}

/** Exports write a cell as the text formula ="007" to stop Excel from dropping leading zeros. */
const unwrapFormula = (cell: string) => cell.trim().replace(/^="([^"\n]*)"$/, "$1");

/** parseTable splits a text into rows and cells. Without a delimiter, it detects one. */
export function parseTable(raw: string, chosen?: string): Table {
  const lines = raw.replace(/\r\n?/g, "\n").replaceAll("\ufeff", "").replace(/\n$/, "");
  if (chosen === "none") {
    return createTable(chosen, lines ? lines.split("\n").map((line) => [line]) : [], "");
  }
  const declared = /^"?sep=(.)"?\n/.exec(lines); // the first line of some Excel exports
  const text = lines.slice(declared?.[0].length);
  const known = chosen ?? declared?.[1];
  const [delimiter = ",", tie] = known ? [known] : detectDelimiters(text);
  const { csv, error } = normalizeQuotes(text, delimiter);
  const records = splitRows(csv, delimiter).map((cells) => cells.map(unwrapFormula));
  if (isJSON(text)) {
    return createTable(delimiter, records, "This is JSON. Upload CSV, or one key per line.");
  }
  if (tie) {
    return createTable("", records, "Several characters could separate the columns. Choose the delimiter.");
  }
  return createTable(delimiter, records, error);
}

/** Layout locates the keys. A field is undefined until the user chooses it. */
export interface Layout {
  /** The index of the header in the table's rows. The rows above it are titles. */
  header: number | "none" | undefined;
  column: number | undefined;
}

/** How many rows can be the header. */
export const headerRows = 20;

/** An email address, a UUID or a number. */
const identifier = /^([^ @]+@[^ @]+|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[+-]?\d+([.,]\d+)*)$/i;

/** A title and a header. */
const maxCaptions = 2;

const valueColumns = ({ cells }: Row) => cells.flatMap((cell, i) => (cell ? [i] : []));

/**
 * defaultLayout returns the layout before the user's choices. One column has no header, but the user must confirm that if only the first
 * one or two keys are not identifiers. Of several columns the user chooses one, from the names in the first row that reaches the last
 * column.
 */
export function defaultLayout({ rows }: Table): Layout {
  const columns = new Set(rows.flatMap(valueColumns));
  if (columns.size > 1) {
    const ends = rows.slice(0, headerRows).map((row) => valueColumns(row).at(-1) ?? 0);
    const header = ends.indexOf(Math.max(...ends));
    return { header: rows[header].cells.some((cell) => identifier.test(cell)) ? undefined : header, column: undefined };
  }
  const [column = 0] = columns;
  const keys = rows.map(({ cells }) => cells[column]);
  const count = keys.findIndex((key) => identifier.test(key));
  const captions = keys.slice(0, count);
  const isAmbiguous = count > 0 && count <= maxCaptions && keys.every((key) => identifier.test(key) || captions.includes(key));
  return { header: isAmbiguous ? undefined : "none", column };
}

export interface KeyReport {
  /** Trimmed and unique, in the order of the file. */
  keys: string[];
  /** The numbers of the skipped rows. */
  titles: number[];
  blank: number[];
  duplicates: number[];
  /** Why the keys must not be used, or "". */
  error: string;
}

const maxKeyBytes = 512;

/** keyError returns why a key is invalid, or "". */
function keyError(key: string): string {
  if (key.includes("\ufffd")) {
    return `has a key that is ${encodingProblem}`;
  }
  if (/\p{Cc}/u.test(key)) {
    return "has a line break, tab or other control character inside its key.";
  }
  return key.length * 3 > maxKeyBytes && new TextEncoder().encode(key).length > maxKeyBytes
    ? `has a key of more than ${maxKeyBytes} bytes.`
    : "";
}

/** artefactError recognizes the values that a spreadsheet or an export tool writes in place of a key. */
function artefactError(key: string, isLastRow: boolean): string {
  if (/^\d([.,]\d+)?E\+\d+$/i.test(key)) {
    return `has the key ${key}: a spreadsheet has rounded it. Format the column as text and export it again.`;
  }
  if (key.startsWith("# ") || key.startsWith("```")) {
    return `looks like a comment or a code fence. Delete it. ${literalHint}`;
  }
  return isLastRow && /^((grand )?totals?|sum)(:.*| \d+)?$|^\(?\d+ (rows?|records?)\b/i.test(key)
    ? `looks like a footer. Delete it. ${literalHint}`
    : "";
}

/** widthError rejects a row whose cells may have shifted, or a caption. reference is the header, or else the first row of data. */
function widthError({ cells }: Row, column: number, reference: Row, firstData: Row): string {
  const [width, values] = [reference.cells.length, countValues(reference.cells)];
  if (values === 1 && countValues(cells) === 1 && cells[column]) {
    return ""; // a single column, with stray delimiters at most
  }
  const hasTrailingDelimiter = cells.length === firstData.cells.length && countValues(cells.slice(width)) === 0;
  return (cells.length > width && !hasTrailingDelimiter) || (cells.length === 1 && values > 1)
    ? `has ${counted(cells.length, "column")}, but row ${reference.number} has ${width}. Check the header row and the delimiter.`
    : "";
}

/** extractKeys returns the keys in one column. */
export function extractKeys(table: Table, column: number, header: Layout["header"]): KeyReport {
  const start = typeof header === "number" ? header + 1 : 0;
  const headerRow = start > 0 ? table.rows[start - 1] : undefined;
  const rows = table.rows.slice(start);
  const report: KeyReport = {
    keys: [],
    titles: table.rows.slice(0, Math.max(start - 1, 0)).map((row) => row.number),
    blank: table.blank.filter((number) => number > (headerRow?.number ?? 0)),
    duplicates: [],
    error: table.error,
  };
  if (header === undefined) {
    report.error ||= `Row ${rows[0].number} could be a header or a key. Choose the header row, or None.`;
  }
  const keys = new Set<string>();
  for (const row of rows) {
    const key = row.cells[column] ?? "";
    let problem = widthError(row, column, headerRow ?? rows[0], rows[0]);
    if (key === "") {
      report.blank.push(row.number);
    } else if (keys.has(key) || key === headerRow?.cells[column]) {
      report.duplicates.push(row.number); // concatenated exports repeat the header
    } else {
      keys.add(key);
      problem ||= keyError(key) || (table.delimiter === "none" ? "" : artefactError(key, row === rows.at(-1)));
    }
    report.error ||= problem && `Row ${row.number} ${problem}`;
  }
  report.blank.sort((a, b) => a - b);
  return { ...report, keys: [...keys] };
}

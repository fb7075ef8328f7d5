// Reads segment keys from a CSV file or a plain list. Every row ends up as a key, in a count of skipped rows, or in an error.
import Papa from "papaparse";

/** decodeFile decodes UTF-8, or UTF-16 with a byte order mark. It throws for other encodings, whose keys would never match. */
export function decodeFile(bytes: Uint8Array): string {
  const [first, second, third] = bytes;
  if ((first === 0x50 && second === 0x4b && third === 0x03) || (first === 0xd0 && second === 0xcf)) {
    throw new Error("This is a workbook or an archive, not a CSV file. Export it as CSV UTF-8.");
  }
  const encoding = first === 0xff && second === 0xfe ? "utf-16le" : first === 0xfe && second === 0xff ? "utf-16be" : "utf-8";
  let text: string | undefined;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    text = undefined;
  }
  if (text === undefined || text.includes("\0")) {
    throw new Error("The file is not UTF-8 or UTF-16 text. Export it as CSV UTF-8.");
  }
  return text;
}

/** A column separator, or "none" to read each line as one key. */
export type Delimiter = "," | ";" | "\t" | "none";

export interface Table {
  delimiter: Delimiter;
  rows: string[][];
  /** The index of the first row that is not blank. */
  first: number;
  /** Why the text is not valid CSV, or "". */
  error: string;
}

const isBlank = (row: string[]) => row.every((cell) => cell.trim() === "");

const literalHint = "If the keys contain this character, choose the delimiter None.";

/** detectDelimiter returns the delimiter that splits the first rows most consistently. */
function detectDelimiter(text: string): Delimiter {
  return Papa.parse(text, { delimitersToGuess: [",", ";", "\t"], preview: 10, skipEmptyLines: true, newline: "\n" }).meta
    .delimiter as Delimiter;
}

/** parseTable splits a text into rows and cells. Without a delimiter, it detects one. */
export function parseTable(raw: string, chosen?: Delimiter): Table {
  const lines = raw.replace(/\r\n?/g, "\n").replace(/\n$/, "");
  const declared = /^sep=([,;\t])\n/i.exec(lines); // the first line of some Excel exports
  const text = lines.slice(declared?.[0].length);
  const delimiter = chosen ?? (declared?.[1] as Delimiter | undefined) ?? detectDelimiter(text);
  const { data: rows, errors } =
    delimiter === "none"
      ? { data: text ? text.split("\n").map((line) => [line]) : [], errors: [] }
      : Papa.parse<string[]>(text, { delimiter, newline: "\n" });
  const error = errors[0] ? `Row ${(errors[0].row ?? 0) + 1} has an unmatched quote. ${literalHint}` : "";
  return {
    delimiter,
    rows,
    first: Math.max(
      0,
      rows.findIndex((row) => !isBlank(row)),
    ),
    error,
  };
}

const keyHeader = /^(keys?|u?u?ids?|e[-_ ]?mails?|(targeting|user|customer|account|member|org|tenant|device)s?([-_ ]?(id|key|name))?)$/i;

/** shapeOf classifies a cell, so that a header can be told from the values below it. */
const shapeOf = (cell = "") => (cell.includes("@") ? "address" : /\d/.test(cell) ? "id" : "word");

/** guessLayout returns whether the table has a header, and the column with the keys if only one is plausible. */
export function guessLayout({ rows, first }: Table): { header: boolean; column: number | undefined } {
  const head = (rows[first] ?? []).map((cell) => cell.trim());
  const named = head.flatMap((cell, i) => (keyHeader.test(cell) ? [i] : []));
  const below = rows.slice(first + 1, first + 11).filter((row) => !isBlank(row));
  const differs =
    below.length > 0 &&
    head.every((cell) => shapeOf(cell) === "word") &&
    head.some((_, i) => below.every((row) => shapeOf(row[i]) !== "word"));
  return {
    header: named.length > 0 || (head.length > 1 && differs),
    column: head.length <= 1 ? 0 : named.length === 1 ? named[0] : undefined,
  };
}

export interface KeyReport {
  /** Trimmed and unique, in the order of the file. */
  keys: string[];
  /** The row numbers, from 1, of skipped and of suspicious rows. */
  blank: number[];
  duplicates: number[];
  short: number[];
  /** Why the keys must not be used, or "". */
  error: string;
}

/** rowError returns why a row cannot be trusted, or "". */
function rowError(row: string[], key: string, width: number, literal: boolean): string {
  if (row.length > width && !isBlank(row.slice(width))) {
    return `has ${row.length} columns, but the first row has ${width}. ${literalHint}`;
  }
  if (key.includes("\n")) {
    return "has a line break inside its key. Check the quotes.";
  }
  return !literal && /^\d(?:[.,]\d+)?E\+\d+$/.test(key)
    ? `has the key ${key}, which a spreadsheet has rounded. Format the column as text and export it again.`
    : "";
}

/** extractKeys returns the keys in one column. */
export function extractKeys({ rows, first, delimiter, error }: Table, column: number, header: boolean): KeyReport {
  const keys = new Set<string>();
  const report: KeyReport = { keys: [], blank: [], duplicates: [], short: [], error };
  const width = rows[first]?.length ?? 0;
  rows.forEach((row, i) => {
    if (header && i === first) {
      return;
    }
    const key = row[column]?.trim() ?? "";
    const problem = rowError(row, key, width, delimiter === "none");
    report.error ||= problem && `Row ${i + 1} ${problem}`;
    if (key === "") {
      report.blank.push(i + 1);
    } else if (keys.has(key)) {
      report.duplicates.push(i + 1);
    } else {
      keys.add(key);
      if (row.length < width) {
        report.short.push(i + 1);
      }
    }
  });
  return { ...report, keys: [...keys] };
}

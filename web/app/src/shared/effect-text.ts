// Lays out the rows of the effect of a write, as internal/explain/effect/layout.go does for terminals.
import type { EffectJson, EffectRowJson } from "../api/hoist/v1/common_pb";
import { counted } from "./format";
import { formatInstant } from "./local-time";

/** An effect as a reader sees it: a table, with its header first, if it has several rows, and then sentences. */
export interface EffectLayout {
  table?: string[][];
  lines: string[];
}

/** when returns the period of a row in the browser's time zone, and its event. It is empty if the row begins at once and has no end. */
function when({ start, end, event }: EffectRowJson): string {
  const period = [start && `from ${formatInstant(start)}`, end && `until ${formatInstant(end)}`].filter(Boolean).join(" ");
  return [period, event].filter(Boolean).join(", ");
}

/** rowSentence returns a row as a sentence with its time. */
export function rowSentence(row: EffectRowJson, namesFlag: boolean): string {
  const [time, { sentence = "" }] = [when(row), row];
  const text = time ? `${time.charAt(0).toUpperCase()}${time.slice(1)}: ${sentence.charAt(0).toLowerCase()}${sentence.slice(1)}` : sentence;
  return namesFlag ? `Flag \`${row.flag}\`: ${text}` : text;
}

/** namesFlag reports whether rows need the name of their flag: they are about several, or about one that the write did not change. */
export const namesFlag = ({ flags = [] }: EffectJson, rows: EffectRowJson[]): boolean =>
  !flags[0]?.events?.length || rows.some((row) => row.flag !== flags[0]?.key);

/** withFlagNames returns an effect whose rows all name their flag, for a write of several flags of which only one may change a result. */
export const withFlagNames = (effect: EffectJson): EffectJson => ({ ...effect, flags: [] });

/** rowTable returns rows as a table. It leaves out the columns that would be empty. */
export function rowTable(rows: EffectRowJson[], withFlag: boolean, withDetails: boolean): string[][] {
  const all: [header: string, empty: string, cell: (row: EffectRowJson) => string | undefined][] = [
    ["When", "now", when],
    ["Flag", "", (row) => (withFlag ? `\`${row.flag}\`` : "")],
    ["Who", "", (row) => row.who],
    ["Before", "depends on the user", (row) => row.before],
    ["After", "", (row) => row.after],
    ["Details", "–", (row) => (withDetails ? row.details?.join(" ") : "")],
  ];
  const columns = all.filter(([, , cell]) => rows.some(cell));
  return [columns.map(([header]) => header), ...rows.map((row) => columns.map(([, empty, cell]) => cell(row) || empty))];
}

/** The number of rows that are shown without opening the details. */
const maxShownRows = 12;

/** arrangeEffect returns what is shown of an effect at once, and what its disclosure adds. A narrow column gets sentences only. */
export function arrangeEffect(effect: EffectJson, isNarrow = false): { brief: EffectLayout; details?: EffectLayout } {
  const { rows = [], notes = [], summary = "" } = effect;
  if (rows.length === 0) {
    return { brief: { lines: [summary] } };
  }
  const unfolded = rows.filter((row) => !row.folded);
  const shown = unfolded.slice(0, maxShownRows);
  const omitted = unfolded.length > shown.length ? [`The effect has ${counted(unfolded.length - shown.length, "more row")}.`] : [];
  const withFlag = namesFlag(effect, shown);
  if (isNarrow) {
    return { brief: { lines: [...shown.map((row) => rowSentence(row, withFlag)), ...omitted, ...notes] } };
  }
  const brief =
    shown.length > 1
      ? { table: rowTable(shown, withFlag, false), lines: [...omitted, ...notes] }
      : { lines: [...shown.map((row) => rowSentence(row, withFlag)), ...notes] };
  if (shown.length === rows.length && !rows.some((row) => row.details?.length)) {
    return { brief };
  }
  const isSentence = rows.length === 1 && shown.length === 1;
  const table = isSentence ? undefined : rowTable(rows, namesFlag(effect, rows), true);
  return { brief, details: { table, lines: table ? [] : (rows[0]?.details ?? []) } };
}

/** effectLine returns the first row of an effect as a sentence, and counts the others. */
export function effectLine(effect: EffectJson): string {
  const [first, ...rest] = (effect.rows ?? []).filter((row) => !row.folded);
  if (!first) {
    return effect.summary ?? "";
  }
  const omitted = rest.length > 0 ? [`The effect has ${counted(rest.length, "more row")}.`] : [];
  return [rowSentence(first, namesFlag(effect, [first])), ...omitted, ...(effect.notes ?? [])].join(" ");
}

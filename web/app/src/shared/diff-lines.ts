// The text of a diff: lines of tokens, the marking of what differs between two sides, and the folding of what does not.

export interface Token {
  text: string;
  /** A value is shown as code, and a name in bold. */
  style?: "value" | "name";
  changed?: boolean;
  /** The next token is another piece of the same value. */
  continues?: boolean;
}

export interface Line {
  /** Pairs a changed line with its counterpart on the other side. */
  key: string;
  tokens: Token[];
  depth?: number;
  changed?: boolean;
}

export const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** Characters that are invisible or that look like a space, and runs of spaces. */
const invisible = /[\p{C}\p{Default_Ignorable_Code_Point}]|(?! )\p{Z}|(?<= ) /gu;

const escapeUnits = (text: string) => text.replace(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * literal formats a JSON value so that different values look different. A string is quoted unless it cannot be mistaken for another type,
 * and invisible characters are escaped.
 */
export function literal(value: unknown): string {
  const json = JSON.stringify(value ?? null).replace(invisible, escapeUnits);
  if (json !== json.normalize()) {
    return json.replace(/[^ -~]/g, escapeUnits);
  }
  const plain = typeof value === "string" && json === `"${value}"` && !/^(|true|false|null|-?[\d.]+(e[+-]?\d+)?|[ [{].*|.* )$/.test(value);
  return plain ? value : json;
}

export const valueToken = (value: unknown): Token => ({ text: literal(value), style: "value" });

/** jsonLines returns one line for each leaf of a JSON value, with its path. A list of scalars is one line. */
export function jsonLines(value: unknown, path = ""): Line[] {
  const prefix: Token[] = path ? [{ text: `${path}:` }] : [];
  if (Array.isArray(value) && value.length > 0) {
    if (value.some((item) => typeof item === "object" && item !== null)) {
      return value.flatMap((item, i) => jsonLines(item, `${path}[${i}]`));
    }
    return [{ key: path, tokens: [...prefix, { text: "[" }, ...value.map(valueToken), { text: "]" }] }];
  }
  if (isObject(value) && Object.keys(value).length > 0) {
    const child = (name: string) => (/^[\w$/-]+$/.test(name) ? `${path}${path && "."}${name}` : `${path}[${literal([name]).slice(1, -1)}]`);
    return Object.keys(value)
      .sort()
      .flatMap((name) => jsonLines(value[name], child(name)));
  }
  return [{ key: path, tokens: [...prefix, valueToken(value)] }];
}

/** changedFields returns the leaves in which two JSON values differ. A side that lacks the leaf is undefined. */
export function changedFields(before: unknown, after: unknown): { path: string; before?: string; after?: string }[] {
  const textOf = ({ key, tokens }: Line) =>
    tokens
      .slice(key ? 1 : 0)
      .map((t, i, all) => (t.style && all[i + 1]?.style ? `${t.text}, ` : t.text))
      .join("");
  const leaves = (value: unknown) => new Map(jsonLines(value).map((line) => [line.key, textOf(line)]));
  const [was, is] = [leaves(before), leaves(after)];
  return [...new Set([...was.keys(), ...is.keys()])]
    .map((path) => ({ path, before: was.get(path), after: is.get(path) }))
    .filter((field) => field.before !== field.after);
}

export const lineText = (line: Line): string => "  ".repeat(line.depth ?? 0) + line.tokens.map((t) => t.text).join(" ");

/** findMissing reports for each item whether others lacks it, counting duplicates. */
function findMissing(items: string[], others: string[]): boolean[] {
  const left = new Map<string, number>();
  others.forEach((item) => left.set(item, (left.get(item) ?? 0) + 1));
  return items.map((item) => {
    const count = left.get(item) ?? 0;
    left.set(item, count - 1);
    return count <= 0;
  });
}

/**
 * findChanged reports for each item whether others lacks it, or has it in another position among the common items. It takes linear time.
 */
export function findChanged(items: string[], others: string[]): boolean[] {
  const onlyThere = findMissing(others, items);
  const common = others.filter((_, i) => !onlyThere[i]);
  let next = 0;
  return findMissing(items, others).map((missing, i) => missing || common[next++] !== items[i]);
}

/** The length of the pieces into which long strings are split, so that they can be folded. */
const pieceLength = 60;

/** splitLongValue splits a long string into pieces, and marks only those between the prefix and the suffix that it shares with other. */
function splitLongValue(token: Token, other = ""): Token[] {
  if (token.text.length <= 2 * pieceLength) {
    return [token];
  }
  const [mine, theirs] = [[...token.text], [...other]];
  const most = Math.min(mine.length, theirs.length);
  let [prefix, suffix] = [0, 0];
  while (prefix < most && mine[prefix] === theirs[prefix]) {
    prefix++;
  }
  while (prefix + suffix < most && mine.at(-1 - suffix) === theirs.at(-1 - suffix)) {
    suffix++;
  }
  // The changed range includes some context, which also marks the place of an insertion on the side that lacks it.
  const [from, to] = [prefix - 10, mine.length - suffix + 10];
  return Array.from({ length: Math.ceil(mine.length / pieceLength) }, (_, i) => i * pieceLength).map((start) => ({
    ...token,
    text: mine.slice(start, start + pieceLength).join(""),
    changed: token.changed && start < to && start + pieceLength > from,
    continues: start + pieceLength < mine.length,
  }));
}

/** markSides marks the lines that differ between two sides, and the tokens that differ within them. */
export function markSides(before: Line[], after: Line[]): [Line[], Line[]] {
  const markLines = (lines: Line[], others: Line[]) => {
    const changed = findChanged(lines.map(lineText), others.map(lineText));
    return lines.map((line, i): Line => ({ ...line, changed: changed[i] }));
  };
  const markTokens = (lines: Line[], others: Line[]) => {
    const counterparts = new Map<string, Line[]>();
    others.filter((line) => line.changed).forEach((line) => counterparts.set(line.key, [...(counterparts.get(line.key) ?? []), line]));
    const texts = (line: Line) => line.tokens.map((t) => t.text);
    return lines.map((line) => {
      const other = line.changed ? counterparts.get(line.key)?.shift() : undefined;
      const changed = other && findChanged(texts(line), texts(other));
      const tokens = changed ? line.tokens.map((token, i) => ({ ...token, changed: changed[i] })) : line.tokens;
      return { ...line, tokens: tokens.flatMap((token, i) => splitLongValue(token, other?.tokens[i]?.text)) };
    });
  };
  const [left, right] = [markLines(before, after), markLines(after, before)];
  return [markTokens(left, right), markTokens(right, left)];
}

/** A run of items that a folded diff omits. */
export interface Gap {
  omitted: number;
  /** How many of them differ from the other side. */
  differing: number;
}

/** Lists of up to this many items are never folded. */
const maxUnfolded = 12;

/** The number of leading items that are kept as context. */
const contextItems = 4;

/** fold replaces the unchanged items of a long list with gaps, and also the changed items beyond limit. */
export function fold<T extends { changed?: boolean }>(items: T[], limit: number): (T | Gap)[] {
  if (items.length <= maxUnfolded) {
    return items;
  }
  const result: (T | Gap)[] = [];
  let gap: Gap | undefined;
  let shown = 0;
  items.forEach((item, i) => {
    if (i < contextItems || (item.changed && shown++ < limit)) {
      result.push(item);
      gap = undefined;
      return;
    }
    if (!gap) {
      result.push((gap = { omitted: 0, differing: 0 }));
    }
    gap.omitted++;
    gap.differing += Number(Boolean(item.changed));
  });
  return result;
}

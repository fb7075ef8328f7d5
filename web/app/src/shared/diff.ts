// Compares two versions of a flag, config or segment. Every field is covered: those without wording of their own are shown as JSON.
import type { ClauseJson, FlagJson, RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { isObject, jsonLines, type Line, lineText, literal, markSides, type Token, valueToken } from "./diff-lines";
import { counted, listNames } from "./format";
import { describeClause } from "./sentence";
import { givenName, percent, ruleName, shareName, shares } from "./served";
import { ruleLabel } from "./flag-edits";
import { capitalized } from "./format";
import { formatInstant } from "./local-time";

export type DefinitionKind = "flag" | "segment";
export type Definition = FlagJson | SegmentJson;

/** One changed part of a definition. A side without lines is not set. */
export interface Difference {
  label: string;
  /** The change in a few words, such as "Turned off". */
  summary: string;
  before: Line[];
  after: Line[];
  /** What a rule or the default serves before and after, for drawing splits. */
  serves?: [ServeJson | undefined, ServeJson | undefined];
}

/** decodeRecord decodes the base64 JSON of a stored definition. It returns undefined for an empty record. */
export const decodeRecord = <T = Definition>(record: string | undefined): T | undefined =>
  record ? (JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(record), (c) => c.charCodeAt(0)))) as T) : undefined;

/** Fields that hold user data, in which false, 0 and "" are values. */
const dataFields = new Set(["value", "values", "schema", "metadata", "annotations", "include", "exclude", "until"]);

const implicitValues = new Map([
  ["kind", "flag"],
  ["by", "targetingKey"],
  ["hash", "murmur3-32"],
]);

/** normalize removes fields that have their default value, so that stored records, API messages and drafts can be compared. */
function normalize(value: unknown): unknown {
  if (!isObject(value)) {
    return Array.isArray(value) ? value.map(normalize) : value;
  }
  const fields = Object.entries(value).map(
    ([name, field]) => [name, dataFields.has(name) ? field : name === "from" || name === "to" ? Number(field) : normalize(field)] as const,
  );
  const isEmpty = (field: unknown) =>
    !field || (Array.isArray(field) ? field.length === 0 : isObject(field) && Object.keys(field).length === 0);
  return Object.fromEntries(
    fields.filter(([name, field]) =>
      name === "value" || name === "schema" ? field !== undefined : !isEmpty(field) && field !== implicitValues.get(name),
    ),
  );
}

function equal(a: unknown, b: unknown): boolean {
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, i) => equal(item, b[i]));
  }
  return isObject(a) && isObject(b)
    ? Object.keys(a).length === Object.keys(b).length && Object.keys(a).every((name) => Object.hasOwn(b, name) && equal(a[name], b[name]))
    : a === b;
}

const labels = new Map(
  Object.entries({
    enabled: "Targeting",
    off: "Off variant",
    clientVisible: "Available to client-side SDKs",
    expires: "Expiry",
    by: "Attribute",
    include: "Included keys",
    exclude: "Excluded keys",
    ifMissing: "Matches if missing",
    ignoreCase: "Ignores case",
    coerce: 'Converts types ("5" counts as 5)',
    scalar: "Treats lists as missing",
    as: "Read as",
    missing: "Variant without the attribute",
    hash: "Hash function",
  }),
);

const labelOf = (field: string) => labels.get(field) ?? field.charAt(0).toUpperCase() + field.slice(1);

const line = (key: string, depth: number, ...parts: (string | Token)[]): Line => ({
  key,
  depth,
  tokens: parts.map((part) => (typeof part === "string" ? { text: part } : part)),
});

/** optionLines returns a line for each field that is set. Callers pass the fields that they have not described, including unknown ones. */
const optionLines = (fields: object, depth: number): Line[] =>
  Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([name, value]) =>
      value === true ? line(name, depth, labelOf(name)) : line(name, depth, `${labelOf(name)}:`, valueToken(value)),
    );

function clauseLines({ attribute, operator, values, negate, clauses, ...options }: ClauseJson, prefix: string, depth: number): Line[] {
  const key = `clause ${attribute ?? operator}`;
  if (clauses) {
    const subject: (string | Token)[] =
      operator === "some"
        ? [{ text: literal(attribute ?? ""), style: "name" }, negate ? "has no item where" : "has an item where"]
        : [`${negate ? "not " : ""}${operator} of`];
    const rest = { ...options, values, attribute: operator === "some" ? undefined : attribute };
    return [line(key, depth, prefix, ...subject), ...optionLines(rest, depth + 1), ...conditionLines(clauses, depth + 1, "•", "•")];
  }
  // The editor stores a typed true or false as a string with coerce, which matches the boolean. The sentence says so without a note.
  const boolean = operator === "in" && options.coerce && values?.length && values.every((v) => v === "true" || v === "false");
  const pieces = describeClause(
    {
      attribute: attribute && literal(attribute),
      operator,
      negate,
      values: operator === "exists" || boolean ? values : values?.map(literal),
    },
    Infinity,
  );
  const tokens = pieces.map((p): Token =>
    typeof p === "string"
      ? { text: p.trim() }
      : "attribute" in p
        ? { text: p.attribute, style: "name" }
        : { text: Object.values(p).join(), style: "value" },
  );
  const rest = boolean ? { ...options, coerce: undefined } : options;
  return [{ key, depth, tokens: [{ text: prefix }, ...tokens.filter((t) => t.text)] }, ...optionLines(rest, depth + 1)];
}

const conditionLines = (clauses: ClauseJson[] | undefined, depth = 0, first = "If", next = "and"): Line[] =>
  clauses ? clauses.flatMap((c, i) => clauseLines(c, i === 0 ? first : next, depth)) : [line("always", depth, "Always")];

function serveLines({ variant, split, ...rest }: ServeJson = {}): Line[] {
  const { weights, ranges, by, ...bucketing } = split ?? {};
  const bucket = (n: unknown) => +((100 * Number(n ?? 0)) / 2 ** 32).toFixed(3);
  return [
    ...(variant || !split ? [line("serve", 0, "Serve", variant ? valueToken(variant) : "the default in your code")] : []),
    ...(weights ?? []).map((w) =>
      line(`weight ${w.variant}`, 0, "Serve", w.variant ? valueToken(w.variant) : shareName(""), "to", percent((w.weight ?? 0) / 1000)),
    ),
    ...(by ? [line("by", 1, "Split by", { text: literal(by), style: "name" })] : []),
    ...(ranges
      ? [
          line(
            "ranges",
            1,
            "Buckets:",
            ...ranges.map((r) =>
              valueToken(
                `${r.variant ?? "next rule"} ${bucket(r.from)} to ${bucket(r.to)} %${r.down ? " (an increase adds lower buckets)" : ""}`,
              ),
            ),
          ),
        ]
      : []),
    ...optionLines({ ...bucketing, ...rest }, 1),
  ];
}

/**
 * comparableServe omits the salt and the bucket ranges unless both sides have them and they differ. The server keeps them if a write has
 * none.
 */
function comparableServe(serve: ServeJson | undefined, other: ServeJson | undefined): ServeJson | undefined {
  if (!serve?.split) {
    return serve;
  }
  const differs = (name: "salt" | "ranges") => other?.split?.[name] !== undefined && !equal(serve.split?.[name], other.split[name]);
  const { salt, ranges, ...split } = serve.split;
  return {
    ...serve,
    split: { ...split, ...(salt && differs("salt") ? { salt } : {}), ...(ranges && differs("ranges") ? { ranges } : {}) },
  };
}

/** compare returns the difference of one part, if there is any. If both sides would read the same, it shows their JSON. */
function compare<T>(
  label: string,
  summary: string,
  before: T | undefined,
  after: T | undefined,
  describe: (value: T) => Line[],
): Difference[] {
  if (equal(before, after)) {
    return [];
  }
  const sides = (format: (value: T) => Line[]) =>
    [before, after].map((value) => (value === undefined ? [] : format(value))) as [Line[], Line[]];
  const described = sides(describe);
  const [left, right] = markSides(...(equal(described[0].map(lineText), described[1].map(lineText)) ? sides(jsonLines) : described));
  return [{ label, summary, before: left, after: right }];
}

/** compareOrder reports a change in the order of the items that both sides have. */
function compareOrder(noun: string, before: string[], after: string[]): Difference[] {
  const common = (keys: string[], others: string[]) => keys.filter((key) => others.includes(key));
  return compare(`${noun} order`, `${noun}s reordered`, common(before, after), common(after, before), (keys) => [
    { key: "order", tokens: keys.map(valueToken) },
  ]);
}

/** indexBy maps items by key. Drafts can have duplicate keys, which get a suffix. */
function indexBy<T>(items: T[] | undefined, keyOf: (item: T) => string | undefined): Map<string, T> {
  const index = new Map<string, T>();
  items?.forEach((item, i) => index.set(index.has(keyOf(item) ?? "") ? `${keyOf(item)} (${i + 1})` : (keyOf(item) ?? ""), item));
  return index;
}

const unionOfKeys = (a: Map<string, unknown>, b: Map<string, unknown>) => [...new Set([...a.keys(), ...b.keys()])];

function compareRules(before: RuleJson[] = [], after: RuleJson[] = []): Difference[] {
  const [was, is] = [indexBy(before, (r) => r.id), indexBy(after, (r) => r.id)];
  const describe = ({ if: clauses, then, ...rest }: RuleJson) => [
    ...conditionLines(clauses),
    ...serveLines(then),
    ...optionLines({ ...rest, id: undefined }, 0),
  ];
  const changed = unionOfKeys(is, was).flatMap((id) => {
    const [old, now] = [was.get(id), is.get(id)];
    const comparable = (rule?: RuleJson, other?: RuleJson) => rule && { ...rule, then: comparableServe(rule.then, other?.then) };
    const place = now ? capitalized(ruleLabel(after, after.indexOf(now))) : `Removed ${ruleLabel(before, before.indexOf(old ?? {}))}`;
    const edit = old?.disabled === now?.disabled ? "changed" : now?.disabled ? "disabled" : "enabled";
    const result = !old && now?.then ? `, serving ${now.then.variant ?? "a split"}` : "";
    const summary = `${!old ? "New rule" : `Rule ${now ? edit : "removed"}`}: ${ruleName(now ?? old ?? {})}${result}`;
    const name = givenName(now ?? old ?? {});
    const label = `${place}${name && `: ${name}`}`;
    return compare(label, summary, comparable(old, now), comparable(now, old), describe).map((d): Difference => ({
      ...d,
      serves: [old?.then, now?.then],
    }));
  });
  return [...changed, ...compareOrder("Rule", [...was.keys()], [...is.keys()])];
}

function compareDefaults(before: ServeJson | undefined, after: ServeJson | undefined): Difference[] {
  const [was, is] = [before, after].map((serve) => new Map(shares(serve).map((s) => [s.variant, s.percent]))) as [
    Map<string, number>,
    Map<string, number>,
  ];
  const moved = unionOfKeys(was, is).filter((v) => was.get(v) !== is.get(v));
  const weights = moved.map((v) => `${v} from ${+(was.get(v) ?? 0).toFixed(3)} to ${percent(is.get(v) ?? 0)}`).join(", ");
  const summary =
    moved.length === 0
      ? "Default changed"
      : before?.variant && after?.variant
        ? `Default: ${after.variant} instead of ${before.variant}`
        : `Default: ${weights}`;
  return compare("Default", summary, comparableServe(before, after), comparableServe(after, before), serveLines).map((d) => ({
    ...d,
    serves: [before, after],
  }));
}

function compareVariants(before: FlagJson["variants"], after: FlagJson["variants"]): Difference[] {
  const [was, is] = [indexBy(before, (v) => v.key), indexBy(after, (v) => v.key)];
  const changed = unionOfKeys(is, was).flatMap((key) =>
    compare(
      `Variant ${key}`,
      `${!was.has(key) ? "New variant" : !is.has(key) ? "Variant removed" : "Variant changed"}: ${key}`,
      was.get(key),
      is.get(key),
      ({ value, ...rest }) => [
        ...(value === undefined ? [line("", 0, "The default in your code")] : jsonLines(value)),
        ...optionLines({ ...rest, key: undefined }, 0),
      ],
    ),
  );
  return [...changed, ...compareOrder("Variant", [...was.keys()], [...is.keys()])];
}

/** compareKeys lists only the removed and the added keys, because a segment can have a million. */
function compareKeys(field: "include" | "exclude", before: string[] = [], after: string[] = []): Difference[] {
  if (equal(before, after)) {
    return [];
  }
  const onlyIn = (keys: string[], others: Set<string>) => keys.filter((key) => !others.has(key));
  const [removed, added] = [onlyIn(before, new Set(after)), onlyIn(after, new Set(before))];
  if (removed.length + added.length === 0) {
    return compare(labelOf(field), `${labelOf(field)} reordered`, before, after, jsonLines);
  }
  const side = (all: string[], keys: string[], heading: string): Line[] => [
    line("count", 0, counted(all.length, "key")),
    ...(keys.length > 0
      ? [{ key: "keys", changed: true, tokens: [{ text: heading }, ...keys.map((key) => ({ ...valueToken(key), changed: true }))] }]
      : []),
  ];
  const list = (keys: string[], verb: string) =>
    keys.length > 0 &&
    `${keys.slice(0, 5).join(", ")}${keys.length > 5 ? ` and ${(keys.length - 5).toLocaleString("en")} more` : ""} ${verb}`;
  const summary =
    field === "include" ? [list(added, "added"), list(removed, "removed")] : [list(added, "excluded"), list(removed, "no longer excluded")];
  return [
    {
      label: labelOf(field),
      summary: summary.filter(Boolean).join("; "),
      before: side(before, removed, "Removed:"),
      after: side(after, added, "Added:"),
    },
  ];
}

/** compareEnds lists the end dates that differ, of the targets of a flag or the keys of a segment. */
function compareEnds(before: Definition, after: Definition): Difference[] {
  const [was, is] = [new Map(Object.entries(before.until ?? {})), new Map(Object.entries(after.until ?? {}))];
  const keys = unionOfKeys(is, was).filter((key) => was.get(key) !== is.get(key));
  const changed = (ends: Map<string, string>) => keys.flatMap((key) => (ends.has(key) ? { key, at: ends.get(key) ?? "" } : []));
  const verb = changed(is).length === 0 ? "removed" : changed(was).length === 0 ? "set" : "changed";
  return compare("End dates", `End date of ${listNames(keys)} ${verb}`, changed(was), changed(is), (ends) =>
    ends.map(({ key, at }) => line(key, 0, valueToken(key), "ends on", formatInstant(at))),
  );
}

/** compareFields compares the fields that have no function of their own. */
function compareFields(before: object, after: object): Difference[] {
  const [was, is] = [new Map<string, unknown>(Object.entries(before)), new Map<string, unknown>(Object.entries(after))];
  return unionOfKeys(is, was).flatMap((name) => {
    const label = labelOf(name);
    if (typeof (was.get(name) ?? is.get(name)) === "boolean" && !dataFields.has(name)) {
      const summary = name === "archived" ? (is.has(name) ? "Archived" : "Unarchived") : `${label}: ${is.has(name) ? "yes" : "no"}`;
      return compare(label, summary, was.has(name), is.has(name), (on) => [line("", 0, on ? "Yes" : "No")]);
    }
    return compare(label, `${label} changed`, was.get(name), is.get(name), (value) =>
      name === "tags" && Array.isArray(value) ? [{ key: "", tokens: value.map(valueToken) }] : jsonLines(value),
    );
  });
}

function compareFlags(before: FlagJson, after: FlagJson): Difference[] {
  const rest = (flag: FlagJson) => omit(flag, ["enabled", "prerequisites", "rules", "default", "variants", "until"]);
  const prerequisiteLines = (all: NonNullable<FlagJson["prerequisites"]>) =>
    all.flatMap(({ flag = "", variants = [], ...others }) => [
      line(flag, 0, { text: flag, style: "name" }, "serves", ...variants.map(valueToken)),
      ...optionLines(others, 1),
    ]);
  return [
    ...compare("Targeting", after.enabled ? "Turned on" : "Turned off", Boolean(before.enabled), Boolean(after.enabled), (on) => [
      line("", 0, on ? "On" : "Off"),
    ]),
    ...compare("Prerequisites", "Prerequisites changed", before.prerequisites, after.prerequisites, prerequisiteLines),
    ...compareRules(before.rules, after.rules),
    ...compareEnds(before, after),
    ...compareDefaults(before.default, after.default),
    ...compareVariants(before.variants, after.variants),
    ...compareFields(rest(before), rest(after)),
  ];
}

function compareSegments(before: SegmentJson, after: SegmentJson): Difference[] {
  const rest = (segment: SegmentJson) => omit(segment, ["include", "exclude", "rules", "until"]);
  const ruleLines = (rules: NonNullable<SegmentJson["rules"]>) =>
    rules.flatMap(({ if: clauses, ...others }, i) => [...conditionLines(clauses, 0, i === 0 ? "If" : "Or if"), ...optionLines(others, 1)]);
  return [
    ...compareKeys("include", before.include, after.include),
    ...compareKeys("exclude", before.exclude, after.exclude),
    ...compareEnds(before, after),
    ...compare("Rules", "Rules changed", before.rules, after.rules, ruleLines),
    ...compareFields(rest(before), rest(after)),
  ];
}

const omit = (fields: object, names: string[]) => Object.fromEntries(Object.entries(fields).filter(([name]) => !names.includes(name)));

/** withoutRanges removes the bucket ranges of a flag's splits. They belong to one environment, and a promotion does not copy them. */
export function withoutRanges(flag: FlagJson | undefined): FlagJson | undefined {
  const strip = (serve: ServeJson | undefined) => (serve?.split ? { ...serve, split: { ...serve.split, ranges: undefined } } : serve);
  return flag && { ...flag, default: strip(flag.default), rules: flag.rules?.map((rule) => ({ ...rule, then: strip(rule.then) })) };
}

/** diffDefinitions returns the parts that differ. A missing version is compared as an empty definition with the same key. */
export function diffDefinitions(kind: DefinitionKind, before: Definition | undefined, after: Definition | undefined): Difference[] {
  const empty = { key: (before ?? after)?.key };
  const [was, is] = [normalize(before ?? empty) as Definition, normalize(after ?? empty) as Definition];
  return kind === "segment" ? compareSegments(was, is) : compareFlags(was, is);
}

/** summarizeDiff describes each change in a few words. A missing version means that the object was created or deleted. */
export const summarizeDiff = (kind: DefinitionKind, before: Definition | undefined, after: Definition | undefined): string[] =>
  !after ? ["Deleted"] : !before ? ["Created"] : diffDefinitions(kind, before, after).map((d) => d.summary);

// Three-way merge of a draft with a version that another user saved in the meantime.
// Independent edits are both kept. Contradicting edits are reported as conflicts, and the user picks a side for each.
import type { ClauseJson, FlagJson, RuleJson, ServeJson, SplitJson, VariantJson } from "./api/hoist/v1/flag_pb";
import type { SegmentJson, SegmentRuleJson } from "./api/hoist/v1/segment_pb";

export type Side = "mine" | "theirs";

export interface Conflict {
  /** Names the conflicting part, such as "Rule german, clause 1". It is unique within a merge. */
  label: string;
  kind: "value" | "rule" | "clause" | "serve";
  /** undefined means that this side removed the part. */
  mine: unknown;
  theirs: unknown;
}

export interface MergeResult<T> {
  /** Holds the saved side of every conflict that has no choice. */
  merged: T;
  conflicts: Conflict[];
}

interface MergeContext {
  choices: ReadonlyMap<string, Side>;
  conflicts: Conflict[];
}

type Versions<T> = [base: T | undefined, mine: T | undefined, theirs: T | undefined];
type Merger<T> = (versions: Versions<T>, label: string, context: MergeContext) => T | undefined;
type Fields = Record<string, unknown>;

const isObject = (value: unknown): value is Fields => typeof value === "object" && value !== null && !Array.isArray(value);

/** canonical returns the JSON of a value with sorted object keys, so that key order does not count as an edit. */
const canonical = (value: unknown): string | undefined =>
  JSON.stringify(value, (_, v: unknown) => (isObject(v) ? Object.fromEntries(Object.entries(v).sort(([a], [b]) => (a < b ? -1 : 1))) : v));

const equal = (a: unknown, b: unknown): boolean => a === b || canonical(a) === canonical(b);

const mapVersions = <T, U>(versions: Versions<T>, f: (version: T | undefined) => U | undefined) => versions.map(f) as Versions<U>;

const nested = (label: string, name: string): string => (label ? `${label}, ${name}` : name.charAt(0).toUpperCase() + name.slice(1));

/** merger takes the side that changed. If both did, combine may merge their parts; if it returns undefined, they conflict. */
function merger<T>(
  kind: Conflict["kind"],
  combine?: (versions: [T | undefined, T, T], label: string, context: MergeContext) => T | undefined,
): Merger<T> {
  return ([base, mine, theirs], label, context) => {
    if (equal(base, mine) || equal(mine, theirs)) {
      return theirs;
    }
    if (equal(base, theirs)) {
      return mine;
    }
    const combined = mine === undefined || theirs === undefined ? undefined : combine?.([base, mine, theirs], label, context);
    if (combined !== undefined) {
      return combined;
    }
    context.conflicts.push({ label, kind, mine, theirs });
    return context.choices.get(label) === "mine" ? mine : theirs;
  };
}

/** mergeFields merges an object field by field. Fields without an entry in mergers are merged as JSON values. */
function mergeFields<T extends object>(
  versions: Versions<T>,
  label: string,
  context: MergeContext,
  mergers: { [K in keyof T]?: Merger<NonNullable<T[K]>> } = {},
): T {
  const objects = versions.map((v) => new Map(Object.entries(v ?? {})));
  const special = new Map(Object.entries(mergers) as [string, Merger<unknown>][]);
  const names = new Set(objects.flatMap((fields) => [...fields.keys()]));
  const fields = [...names].map((name) => {
    const values = objects.map((o): unknown => o.get(name)) as Versions<unknown>;
    return [name, special.has(name) ? special.get(name)?.(values, label, context) : mergeValue(values, nested(label, name), context)];
  });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined)) as T;
}

/** mergeValue merges objects by key. Arrays are not merged, because their positions may have a meaning. */
const mergeValue: Merger<unknown> = merger<unknown>("value", ([base, mine, theirs], label, context) =>
  isObject(mine) && isObject(theirs) ? mergeFields<Fields>([isObject(base) ? base : undefined, mine, theirs], label, context) : undefined,
);

/** mergeSet applies the additions and removals of both sides. */
function mergeSet<T>([base = [], mine = [], theirs = []]: Versions<T[]>): T[] {
  const [inBase, inMine, inTheirs] = [base, mine, theirs].map((list) => new Set(list.map(canonical)));
  const kept = theirs.filter((v) => inMine?.has(canonical(v)) || !inBase?.has(canonical(v)));
  return [...kept, ...mine.filter((v) => !inBase?.has(canonical(v)) && !inTheirs?.has(canonical(v)))];
}

/** weave inserts the ids that only others has, each after its predecessor in others. */
function weave(order: string[], others: string[]): string[] {
  const woven = [...order];
  others.forEach((id, i) => {
    if (!woven.includes(id)) {
      woven.splice(i === 0 ? 0 : woven.indexOf(others[i - 1] ?? "") + 1, 0, id);
    }
  });
  return woven;
}

/** mergeItems merges lists whose items have ids. With an orderLabel, two different reorderings conflict. */
function mergeItems<T>(
  lists: Map<string, T>[],
  mergeItem: (versions: Versions<T>, id: string) => T | undefined,
  context: MergeContext,
  orderLabel?: string,
): T[] {
  const [base = [], mine = [], theirs = []] = lists.map((list) => [...list.keys()]);
  const orders = [base, mine, theirs].map((ids) => ids.filter((id) => lists.every((list) => list.has(id)))) as Versions<string[]>;
  const moved = !equal(
    base.filter((id) => mine.includes(id)),
    mine.filter((id) => base.includes(id)),
  );
  const myOrder = moved && orderLabel !== undefined && equal(merger<string[]>("value")(orders, orderLabel, context), orders[1]);
  return (myOrder ? weave(mine, theirs) : weave(theirs, mine)).flatMap((id) => {
    const item = mergeItem(lists.map((list) => list.get(id)) as Versions<T>, id);
    return item === undefined ? [] : [item];
  });
}

const indexBy = <T>(versions: Versions<T[]>, id: (item: T) => string | undefined): Map<string, T>[] =>
  versions.map((list = []) => new Map(list.map((item) => [id(item) ?? "", item])));

/** terms returns the attributes and values that a clause or a segment rule mentions. */
const terms = (item: ClauseJson & SegmentRuleJson): string[] => [
  ...(item.attribute ? [`attribute ${item.attribute}`] : []),
  ...(item.values ?? []).map((v) => `value ${canonical(v)}`),
  ...[...(item.if ?? []), ...(item.clauses ?? [])].flatMap(terms),
];

/**
 * indexBySimilarity gives ids to items that have none. An item gets the position of the base item it was made from: an equal item,
 * otherwise the most similar one, otherwise the one at its position. A new item is identified by its content.
 */
function indexBySimilarity<T extends ClauseJson & SegmentRuleJson>(versions: Versions<T[]>): Map<string, T>[] {
  const base = (versions[0] ?? []).map((item) => ({ json: canonical(item), terms: new Set(terms(item)) }));
  return versions.map((list = []) => {
    const pairs = list.flatMap((item, i) => {
      const [json, own] = [canonical(item), terms(item)];
      return base.map((old, j) => ({
        i,
        j,
        score: (old.json === json ? 2 ** 32 : own.filter((term) => old.terms.has(term)).length) + (i === j ? 0.5 : 0),
      }));
    });
    const ids = new Map<number, string>();
    const taken = new Set<number>();
    for (const { i, j } of pairs.filter((p) => p.score > 0).sort((a, b) => b.score - a.score)) {
      if (!ids.has(i) && !taken.has(j)) {
        ids.set(i, String(j + 1));
        taken.add(j);
      }
    }
    return new Map(list.map((item, i) => [ids.get(i) ?? `new ${canonical(item)}`, item]));
  });
}

/** Operators whose values are alternatives. The values of the others are bounds or positional arguments. */
const setOperators = new Set([
  "in",
  "starts-with",
  "ends-with",
  "contains",
  "matches",
  "semver-eq",
  "cidr",
  "segment",
  "prerequisite",
  "type",
]);

const mergeClause: Merger<ClauseJson> = merger<ClauseJson>("clause", (versions, label, context) => {
  // A value that was added to "is one of" must not end up in "is none of".
  const [base, mine, theirs] = mapVersions(versions, (c) => c && { ...c, values: undefined, clauses: undefined, coerce: undefined });
  if (!equal(base, mine) || !equal(base, theirs) || !(versions[1].clauses || setOperators.has(mine?.operator ?? ""))) {
    return undefined;
  }
  return mergeFields(versions, label, context, { values: mergeSet, clauses: mergeClauses });
});

const mergeClauses: Merger<ClauseJson[]> = (versions, label, context) =>
  mergeItems(indexBySimilarity(versions), (item, id) => mergeClause(item, nested(label, `clause ${id}`), context), context);

/** The weights of a split add up to 100 %, so they are merged as a whole. The server derives ranges and, at first, the salt. */
const mergeServe: Merger<ServeJson> = merger<ServeJson>("serve", (versions, _, context) => {
  const declared = (s: SplitJson | undefined) => s && { ...s, ranges: undefined, salt: s.salt ?? versions[2].split?.salt };
  const [base, mine, theirs] = mapVersions(versions, (s) => s && { ...s, split: declared(s.split) });
  const trial = { ...context, conflicts: [] };
  const merged = mergeValue([base, mine, theirs], "", trial) as ServeJson;
  return trial.conflicts.length > 0 || (merged.variant && merged.split) ? undefined : equal(merged, theirs) ? versions[2] : merged;
});

const mergeRule = merger<RuleJson>("rule", (versions, label, context) =>
  mergeFields(versions, label, context, { if: mergeClauses, then: (serves) => mergeServe(serves, nested(label, "result"), context) }),
);

const mergeSegmentRule = merger<SegmentRuleJson>("rule", (versions, label, context) =>
  mergeFields(versions, label, context, { if: mergeClauses }),
);

const mergeVariant = merger<VariantJson>("value", mergeFields);

/** mergeFlag applies the edits from base to mine to theirs. choices resolves conflicts by their label. */
export function mergeFlag(
  base: FlagJson,
  mine: FlagJson,
  theirs: FlagJson,
  choices: ReadonlyMap<string, Side> = new Map(),
): MergeResult<FlagJson> {
  const context: MergeContext = { choices, conflicts: [] };
  const merged = mergeFields([base, mine, theirs], "", context, {
    tags: mergeSet,
    variants: (lists) =>
      mergeItems(
        indexBy(lists, (v) => v.key),
        (item, key) => mergeVariant(item, `Variant ${key}`, context),
        context,
      ),
    rules: (lists) =>
      mergeItems(
        indexBy(lists, (r) => r.id),
        (item, id) => mergeRule(item, `Rule ${id}`, context),
        context,
        "Rule order",
      ),
    default: (serves) => mergeServe(serves, "Default", context),
  });
  return { merged, conflicts: context.conflicts };
}

/** mergeSegment is mergeFlag for a segment. */
export function mergeSegment(
  base: SegmentJson,
  mine: SegmentJson,
  theirs: SegmentJson,
  choices: ReadonlyMap<string, Side> = new Map(),
): MergeResult<SegmentJson> {
  const context: MergeContext = { choices, conflicts: [] };
  const merged = mergeFields([base, mine, theirs], "", context, {
    include: mergeSet,
    exclude: mergeSet,
    rules: (lists) => mergeItems(indexBySimilarity(lists), (item, id) => mergeSegmentRule(item, `Rule ${id}`, context), context),
  });
  return { merged, conflicts: context.conflicts };
}

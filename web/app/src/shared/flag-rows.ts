// The rows of the flag list, and how they are searched, sorted and compared between environments.
import type { FlagJson, FlagStateJson } from "../api/hoist/v1/flag_pb";
import { formatLocalDay } from "./local-time";

export type FlagsByEnvironment = ReadonlyMap<string, ReadonlyMap<string, FlagStateJson>>;

export interface Row {
  key: string;
  /** The flag's state in the selected environment, or else in the first environment that has it. */
  state: FlagStateJson;
  /** The searchable text, in lower case. */
  text: string;
  /** When the definition or an override last changed, in Unix milliseconds. */
  changedAt: number;
}

/** lastChangeOf includes kills, schedules and rollout steps. */
export function lastChangeOf({ changedAt, changedBy, updatedAt, updatedBy, origin }: FlagStateJson) {
  return changedAt && changedAt !== updatedAt ? { at: changedAt, actor: changedBy } : { at: updatedAt, actor: updatedBy, origin };
}

export function rowOf(key: string, state: FlagStateJson): Row {
  const { name = "", description = "", tags = [] } = state.flag ?? {};
  return {
    key,
    state,
    changedAt: Date.parse(lastChangeOf(state).at ?? "") || 0,
    text: `${key} ${name} ${description} ${tags.join(" ")}`.toLowerCase(),
  };
}

/** rowsOf returns the flags of all environments, sorted by key. An environment that comes first supplies a row's state. */
export function rowsOf(flags: FlagsByEnvironment, envs: string[]): Row[] {
  const rows = new Map<string, Row>();
  for (const env of envs) {
    for (const [key, state] of flags.get(env) ?? []) {
      if (!rows.has(key)) {
        rows.set(key, rowOf(key, state));
      }
    }
  }
  return [...rows.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** A row, or anything else that a search can find. Only flags have a state. */
export type Searchable = Pick<Row, "text"> & Partial<Pick<Row, "state">>;

/** matcher returns a filter that requires every search term to match. Terms can have the prefix owner: or tag:. */
export function matcher(text: string): (row: Searchable) => boolean {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const tests = words.map((word): ((row: Searchable) => boolean) => {
    const [, kind, value = ""] = /^(owner|tag):(.*)$/.exec(word) ?? [];
    switch (kind) {
      case "owner":
        return (row) => (row.state?.flag?.owner ?? "").toLowerCase().includes(value);
      case "tag":
        return (row) => (row.state?.flag?.tags ?? []).some((t) => t.toLowerCase().includes(value));
      default:
        return (row) => row.text.includes(word);
    }
  });
  return (row) => tests.every((test) => test(row));
}

const collator = new Intl.Collator("en", { numeric: true });

/** sortRows sorts by a value. Rows without one come last in both directions, and equal rows keep their order. */
export function sortRows(rows: Row[], valueOf: (row: Row) => string | number | undefined, descending: boolean): Row[] {
  const valued = rows.map((row) => ({ row, value: valueOf(row) }));
  const compare = (a: string | number, b: string | number) => (typeof a === "number" ? a - Number(b) : collator.compare(a, String(b)));
  return valued
    .sort(({ value: a }, { value: b }) => (a && b ? (descending ? -1 : 1) * compare(a, b) : Number(!a) - Number(!b)))
    .map(({ row }) => row);
}

/** countValues returns the distinct values of the rows, sorted, with the number of rows that have each. */
export function countValues(rows: Row[], valuesOf: (flag: FlagJson) => string[]): [string, number][] {
  const counts = new Map<string, number>();
  for (const value of rows.flatMap((row) => valuesOf(row.state.flag ?? {}))) {
    counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  return [...counts].sort(([a], [b]) => collator.compare(a, b));
}

/** experimentOf returns the key of the experiment that currently overrides the flag. */
export const experimentOf = (state: FlagStateJson) =>
  state.exposures?.find((e) => e.owner?.startsWith("experiment/"))?.owner?.slice("experiment/".length);

export interface Status {
  /** "on" means that some user gets the feature, and "off" that none does, whether or not targeting is on. */
  kind: "on" | "off" | "killed" | "rolled-back" | "archived" | "config";
  text: string;
  /** Who killed the flag, or that it is off. */
  detail?: string;
}

/** servesOf returns the server's phrase for what a flag serves, with the day of a launch in the browser's time zone. */
function servesOf({ serves, servesFrom }: FlagStateJson): string | undefined {
  return servesFrom ? `From ${formatLocalDay(servesFrom)}` : serves;
}

/** kindOfEnabled reads from the server's phrase whether a flag whose targeting is on reaches any user. */
function kindOfEnabled({ serves = "", servesFrom }: FlagStateJson): Status["kind"] {
  if (serves === "Rolled back") {
    return "rolled-back";
  }
  return servesFrom || /^Nobody($| \()/.test(serves) ? "off" : "on";
}

/** statusOf labels what the server reports. */
export function statusOf(state: FlagStateJson): Status {
  const { status, flag = {}, exposures = [] } = state;
  const text = servesOf(state);
  switch (status) {
    case "archived":
      return { kind: "archived", text: "Archived" };
    case "killed": {
      const by = exposures.find((e) => e.owner === "kill")?.by;
      return { kind: "killed", text: "Killed", detail: by?.kind === "system" ? "automatically" : by?.id && `by ${by.id}` };
    }
    case "off":
      return { kind: "off", text: text ?? "Off", detail: state.servesFrom ? undefined : text && "(off)" };
    default:
      return flag.kind === "config" ? { kind: "config", text: text ?? "Config" } : { kind: kindOfEnabled(state), text: text ?? "On" };
  }
}

/** withDependents adds to keys the flags that have one of them as a direct or indirect prerequisite, because their phrases depend on it. */
export function withDependents(keys: Iterable<string>, states: ReadonlyMap<string, FlagStateJson> = new Map()): Set<string> {
  const all = new Set(keys);
  for (let size = 0; size < all.size;) {
    size = all.size;
    for (const [key, { flag }] of states) {
      if (flag?.prerequisites?.some((p) => all.has(p.flag ?? ""))) {
        all.add(key);
      }
    }
  }
  return all;
}

const targetings = new WeakMap<FlagJson, string>();

/**
 * targetingOf returns a string that is equal for flags with the same targeting. It omits salts and ranges, which each environment sets
 * itself.
 */
export function targetingOf(flag: FlagJson): string {
  let text = targetings.get(flag);
  if (text === undefined) {
    const rules = (flag.rules ?? [])
      .filter((r) => !r.disabled)
      .map((r) => [r.if, r.then?.variant, r.then?.split?.by, r.then?.split?.weights]);
    text = JSON.stringify([
      flag.value,
      flag.variants,
      flag.off,
      flag.enabled && [flag.prerequisites, rules, flag.default?.variant, flag.default?.split?.by, flag.default?.split?.weights],
    ]);
    targetings.set(flag, text);
  }
  return text;
}

/** columnsOf returns the environments to show, in their order. The selected one is always included. By default there are at most four. */
export function columnsOf(all: string[], selected: string, chosen: string[] | undefined): string[] {
  if (chosen) {
    return all.filter((env) => env === selected || chosen.includes(env));
  }
  const first = Math.max(0, all.indexOf(selected) - 2);
  return all.length <= 4 ? all : all.slice(first, first + 3);
}

// Flags and segments as servers send them. docs/guides/flags.md explains every field.

/** A value that clauses can compare. */
export type Scalar = boolean | string | number;
/** Anything that JSON can hold. */
export type JsonValue = Scalar | null | JsonValue[] | JsonObject;
/** The value of an object flag. */
export interface JsonObject {
  [name: string]: JsonValue;
}
/** A value that a flag can serve. */
export type Value = Scalar | JsonObject;

/** Descriptive fields, which evaluation ignores. */
interface Prose {
  name?: string;
  description?: string;
  annotations?: Record<string, string>;
}

/** A flag, or with the kind `config` a single value. */
export interface FlagDefinition extends Prose {
  key: string;
  kind?: "flag" | "config";
  type: "boolean" | "string" | "number" | "object";
  owner?: string;
  tags?: string[];
  metadata?: Record<string, Scalar>;
  temporary?: boolean;
  expires?: string;
  archived?: boolean;
  clientVisible?: boolean;
  /** The value of a config. */
  value?: Value;
  enabled?: boolean;
  /** A variant without a value means the caller's default. */
  variants?: { key: string; value?: Value }[];
  /** The variant while the flag is disabled or a prerequisite is not met. */
  off?: string;
  prerequisites?: { flag: string; variants: string[] }[];
  /** The first match wins. */
  rules?: Rule[];
  default?: Serve;
}

/** Serves `then` where all clauses of `if` are true. */
export interface Rule {
  id: string;
  description?: string;
  if?: Clause[];
  then: Serve;
}

/** A variant or a split. */
export interface Serve {
  variant?: string;
  split?: Split;
  /** The kill, rollout or experiment that set this result. */
  label?: string;
}

/** Assigns users to variants by a hash of the attribute `by`. */
export interface Split {
  by?: string;
  salt?: string;
  hash?: string;
  /** The variant for contexts without the attribute. */
  missing?: string;
  /** In thousandths of a percent. A weight without a variant falls through to the next rule. */
  weights: { variant?: string; weight: number }[];
  /** The variant of each range of the 2^32 hash space. Servers compute it. */
  ranges?: { variant?: string; from: number; to: number; down?: boolean }[];
}

/** Compares an attribute with values, of which one has to match. */
export interface Clause {
  attribute?: string;
  operator: string;
  values?: Scalar[];
  negate?: boolean;
  /** The result if the attribute is missing or unusable, regardless of `negate`. */
  ifMissing?: boolean;
  coerce?: boolean;
  ignoreCase?: boolean;
  /** The salt of a `share` clause, as in a split. */
  salt?: string;
  hash?: string;
  /** Another way to read the attribute, such as `size`. */
  as?: string;
  /** If true, a list attribute is unusable rather than matched element by element. */
  scalar?: boolean;
  /** The nested clauses of `any`, `all` and `some`. */
  clauses?: Clause[];
}

/** A named audience: two lists of keys, then rules of which one has to match. */
export interface SegmentDefinition extends Prose {
  key: string;
  by?: string;
  include?: string[];
  exclude?: string[];
  rules?: { if: Clause[] }[];
}

/** The newest schema version of definitions that this package reads. Servers withhold definitions that need a newer version. */
export const SCHEMA_VERSION = 13;

/** Throws the TypeError for an invalid definition. */
export function reject(why: string): never {
  throw new TypeError(why);
}

/** Returns a check that rejects unknown fields. An unknown field may change targeting, so it is never ignored. */
export function members<T extends object>(what: string, ...names: (keyof T)[]): (definition: T) => void {
  const known = new Set(names);
  return (definition) => {
    if (typeof definition !== "object" || definition === null) reject(`${what} must be an object`);
    for (const name of Object.keys(definition)) {
      if (!known.has(name as keyof T)) reject(`${what} has the unknown field ${JSON.stringify(name)}`);
    }
  };
}

/** Converts every value of a clause with `read`, and rejects the clause if a conversion fails. */
export function readValues<T>(clause: Clause, read: (value: Scalar) => T | undefined): T[] {
  return (clause.values ?? []).map((value) => read(value) ?? reject(`${clause.operator} cannot compare with ${JSON.stringify(value)}`));
}

/** Returns the values of a clause that accepts only strings. */
export function textValues(clause: Clause): string[] {
  return readValues(clause, (value) => (typeof value === "string" ? value : undefined));
}

import { SEGMENT } from "./clause.js";
import { checkContext, type Context } from "./context.js";
import { reject, type FlagDefinition, type SegmentDefinition } from "./definition.js";
import { Evaluation, type LabelledPrerequisite } from "./evaluation.js";
import { Flag, NOT_FOUND } from "./flag.js";
import { failure, messageOf, type Result } from "./result.js";
import { Segment, type KeyLists } from "./segment.js";

/**
 * The flags and segments of one environment. A name is the key of a flag, or `segment/` and the key of a segment.
 *
 * It is updated in place. No evaluation can run between two synchronous calls, so none sees a partial change.
 */
export class Environment {
  /** By key; changed only through `put` and `remove`. */
  readonly flags = new Map<string, Flag>();
  /** By key; changed only through `put` and `remove`. */
  readonly segments = new Map<string, Segment>();
  /** For each name, the names of the definitions that reference it. */
  private readonly referrers = new Map<string, Set<string>>();
  /** The inverse of `referrers`. */
  private readonly references = new Map<string, string[]>();

  /** Throws a TypeError that names the definition that cannot be read. */
  constructor(definitions: { flags?: FlagDefinition[]; segments?: SegmentDefinition[] } = {}) {
    for (const flag of definitions.flags ?? []) this.put(flag.key, JSON.stringify(flag));
    for (const segment of definitions.segments ?? []) this.put(SEGMENT + segment.key, JSON.stringify(segment));
  }

  /** Evaluates a flag for a context. It never throws. */
  evaluate(key: string, context?: Context | null): Result {
    const flag = this.flag(key);
    return flag ? this.evaluateFlag(flag, context) : NOT_FOUND;
  }

  /** `evaluate` for a flag that was looked up already. It appends the prerequisites that it evaluates to `prerequisites`. */
  evaluateFlag(flag: Flag, context?: Context | null, prerequisites?: LabelledPrerequisite[]): Result {
    try {
      context ??= {};
      return checkContext(context) ?? flag.constant ?? flag.decide(new Evaluation(this, context, prerequisites));
    } catch (error) {
      // Getters, proxies and toJSON of the context are the caller's code.
      return failure("INVALID_CONTEXT", `the context could not be read: ${messageOf(error)}`);
    }
  }

  /** Adds or replaces a definition, given as JSON. One that cannot be read throws a TypeError and changes nothing. */
  put(name: string, record: string): void {
    this.store(name, compile(name, record));
  }

  /** Removes a definition, and returns whether it existed. */
  remove(name: string): boolean {
    this.link(name, []);
    return name.startsWith(SEGMENT) ? this.segments.delete(name.slice(SEGMENT.length)) : this.flags.delete(name);
  }

  /** The flag with that key. */
  flag(key: string): Flag | undefined {
    return this.flags.get(key);
  }

  /** The flag or segment of that name. */
  get(name: string): Flag | Segment | undefined {
    return name.startsWith(SEGMENT) ? this.segments.get(name.slice(SEGMENT.length)) : this.flag(name);
  }

  /** The names of all flags and segments. */
  names(): string[] {
    return [...this.flags.keys(), ...Array.from(this.segments.keys(), (key) => SEGMENT + key)];
  }

  /** Returns the sorted keys of the flags that may evaluate differently after the named definitions changed. */
  touchedBy(names: Iterable<string>): string[] {
    const touched = new Set(names);
    // Set iteration also visits the elements that are added during the loop.
    for (const name of touched) this.referrers.get(name)?.forEach((referrer) => touched.add(referrer));
    return [...touched].filter((name) => !name.startsWith(SEGMENT)).sort();
  }

  /** Adds or replaces a compiled definition. */
  protected store(name: string, item: Flag | Segment): void {
    if (item instanceof Flag) this.flags.set(item.key, item);
    else this.segments.set(item.key, item);
    this.link(name, item.references);
  }

  /** Replaces the names that a definition references. */
  protected link(name: string, references: string[]): void {
    for (const other of this.references.get(name) ?? []) {
      const referrers = this.referrers.get(other);
      if (referrers?.delete(name) && referrers.size === 0) this.referrers.delete(other);
    }
    if (references.length > 0) this.references.set(name, references);
    else this.references.delete(name);
    for (const other of references) this.referrers.set(other, (this.referrers.get(other) ?? new Set<string>()).add(name));
  }
}

/** Compiles the JSON of a definition. Throws a TypeError that names the definition if it cannot be read. */
export function compile(name: string, record: string, lists?: KeyLists): Flag | Segment {
  try {
    if (typeof name !== "string") reject("a definition needs a key");
    const item = name.startsWith(SEGMENT) ? new Segment(record, lists) : new Flag(record);
    return name === (item instanceof Flag ? "" : SEGMENT) + item.key ? item : reject("the definition has another key");
  } catch (cause) {
    throw new TypeError(`${JSON.stringify(name)}: ${messageOf(cause)}`, { cause });
  }
}

import { condition, type Condition } from "./clause.js";
import { keyText, selector, TARGETING_KEY, type Selector } from "./context.js";
import { members, reject, type Clause, type SegmentDefinition } from "./definition.js";
import type { Scope } from "./scope.js";
import { runToEnd, type Steps } from "./steps.js";

const check = members<SegmentDefinition>("a segment", "key", "name", "description", "annotations", "by", "include", "exclude", "rules");
const checkRule = members<{ if: Clause[] }>("a rule", "if");

/** An idempotent edit: it removes the keys of both lists from the include list, then appends the keys of `append`. */
interface MemberEdit {
  remove: string[];
  append: string[];
}

/** The keys that were moved out of a segment's JSON before it was compiled. */
export interface KeyLists {
  /** The JSON with the keys. */
  readonly record: string;
  readonly include: Set<string>;
  readonly exclude: Set<string>;
}

const KEYS_PER_STEP = 5000;

/** A compiled segment. */
export class Segment {
  readonly key: string;
  /** The flags and segments that its rules name. */
  readonly references: string[] = [];
  private readonly findKey: Selector;
  private readonly include: Set<string>;
  private readonly exclude: Set<string>;
  private readonly rules: Condition[];
  /** The definition without its keys. */
  private readonly frame: object;
  /** The cached JSON. An edit clears it, and `record` rebuilds it. */
  private json: string | undefined;

  /** Compiles the JSON of a definition, and throws where it cannot be read. */
  constructor(record: string, lists?: KeyLists) {
    const definition = JSON.parse(record) as SegmentDefinition;
    check(definition);
    this.json = lists?.record ?? record;
    this.frame = { ...definition, include: [], ...(definition.exclude && { exclude: [] }) };
    this.key = definition.key || reject("a segment needs a key");
    this.findKey = selector(definition.by || TARGETING_KEY);
    this.include = lists?.include ?? new Set();
    this.exclude = lists?.exclude ?? new Set();
    for (const key of definition.include ?? []) this.include.add(key);
    for (const key of definition.exclude ?? []) this.exclude.add(key);
    definition.rules?.forEach(checkRule);
    this.rules = (definition.rules ?? []).map((rule) => condition(rule.if, this.references));
  }

  /** The JSON of its definition. */
  get record(): string {
    return (this.json ??= runToEnd(this.encode()));
  }

  /** Returns whether it was compiled from this JSON, and not edited since. */
  hasRecord(record: string): boolean {
    return this.json === record;
  }

  /** Returns `record` in steps. Edits after this call do not affect the result. */
  encode(): Steps<string> {
    const { json, frame } = this;
    const lists = json === undefined ? { include: [...this.include], exclude: [...this.exclude] } : {};
    return (function* () {
      let record = json ?? JSON.stringify(frame);
      for (const [name, keys] of Object.entries<string[]>(lists as Record<string, string[]>)) {
        const parts: string[] = [];
        for (let i = 0; i < keys.length; i += KEYS_PER_STEP) {
          if (i > 0) yield;
          parts.push(JSON.stringify(keys.slice(i, i + KEYS_PER_STEP)).slice(1, -1));
        }
        record = record.replace(`"${name}":[]`, () => `"${name}":[${parts.join()}]`);
      }
      return record;
    })();
  }

  /** How many keys the include list has after an edit that names each key once. */
  includedAfter({ remove, append }: MemberEdit): number {
    return this.include.size + append.length - [...remove, ...append].filter((key) => this.include.has(key)).length;
  }

  /** Edits the include list in place, because it may have a million keys that change one at a time. */
  edit({ remove, append }: MemberEdit): void {
    for (const key of [...remove, ...append]) this.include.delete(key);
    for (const key of append) this.include.add(key);
    this.json = undefined;
  }

  /** Returns whether the context is a member. The include and exclude lists take precedence over the rules. */
  contains(scope: Scope): boolean {
    const key = keyText(this.findKey(scope.context));
    if (key !== undefined && this.include.has(key)) return true;
    if (key !== undefined && this.exclude.has(key)) return false;
    return this.rules.some((holds) => holds(scope));
  }
}

import { condition, type Condition } from "./clause.js";
import { keyText, selector, TARGETING_KEY, type Selector } from "./context.js";
import { members, refuse, type Clause, type SegmentDefinition } from "./definition.js";
import type { Evaluation } from "./evaluation.js";

const check = members<SegmentDefinition>("a segment", "key", "name", "description", "annotations", "by", "include", "exclude", "rules");
const checkRule = members<{ if: Clause[] }>("a rule", "if");

/** A compiled segment. */
export class Segment {
  readonly key: string;
  /** The flags and segments that its rules name. */
  readonly references: string[] = [];
  private readonly findKey: Selector;
  private readonly include: Set<string>;
  private readonly exclude: Set<string>;
  private readonly rules: Condition[];

  /** Compiles the JSON of a definition, and throws where it cannot be read. */
  constructor(readonly record: string) {
    const definition = JSON.parse(record) as SegmentDefinition;
    check(definition);
    this.key = definition.key || refuse("a segment needs a key");
    this.findKey = selector(definition.by || TARGETING_KEY);
    this.include = new Set(definition.include);
    this.exclude = new Set(definition.exclude);
    definition.rules?.forEach(checkRule);
    this.rules = (definition.rules ?? []).map((rule) => condition(rule.if, this.references));
  }

  /** Who is in a list is decided by it, whatever the rules say. */
  contains(evaluation: Evaluation): boolean {
    const key = keyText(this.findKey(evaluation.context));
    if (key !== undefined && this.include.has(key)) return true;
    if (key !== undefined && this.exclude.has(key)) return false;
    return this.rules.some((holds) => holds(evaluation));
  }
}

import { condition, type Condition } from "./clause.js";
import { members, reject, type FlagDefinition, type Rule, type Scalar, type Serve } from "./definition.js";
import { failure, success, type Reason, type Result } from "./result.js";
import type { Scope } from "./scope.js";
import { Splitter } from "./split.js";

/** The result for a flag that does not exist or is archived. */
export const NOT_FOUND = failure("FLAG_NOT_FOUND", "flag not found");

/** The metadata of a flag that has none. */
export const NO_METADATA = Object.freeze({});

/** Rejects a flag with an unknown field. */
// prettier-ignore
export const checkFlag = members<FlagDefinition>(
  "a flag",
  "key", "kind", "type", "name", "description", "owner", "tags", "annotations", "metadata", "temporary", "expires",
  "archived", "clientVisible", "value", "enabled", "variants", "off", "prerequisites", "rules", "default",
);
const checkPrerequisite = members<{ flag: string; variants: string[] }>("a prerequisite", "flag", "variants");
const checkRule = members<Rule>("a rule", "id", "description", "if", "then");
const checkServe = members<Serve>("what is served", "variant", "split", "label");

/** One step of an evaluation: `serve` applies if `when` is true. */
interface Step {
  when: Condition;
  serve: Result | Splitter;
}

const always = () => true;

/** A compiled flag. All results are created at compile time, so an evaluation only selects one. */
export class Flag {
  readonly key: string;
  readonly metadata: Readonly<Record<string, Scalar>>;
  /** Whether browsers and apps may evaluate it. False if it is archived. */
  readonly clientVisible: boolean;
  /** Whether it can satisfy a prerequisite: it is not a config, and is not disabled, killed or archived. */
  readonly enabled: boolean = false;
  /** The result for every context, if it does not depend on the context. */
  readonly constant: Result | undefined;
  /** The flags and segments that it references. They are resolved at evaluation time, so their changes need no recompilation. */
  readonly references: string[] = [];
  private readonly steps: Step[] = [];

  /** Compiles the JSON of a definition, and throws where it cannot be read. */
  constructor(readonly record: string) {
    const flag = JSON.parse(record) as FlagDefinition;
    this.key = flag.key || reject("a flag needs a key");
    this.metadata = freeze(flag.metadata ?? NO_METADATA);
    this.clientVisible = flag.clientVisible === true && !flag.archived;
    // This precedes validation, so that a kill or disable works even if the flag has fields that this release does not know.
    if ((this.constant = switchedOff(flag))) return;
    checkFlag(flag);
    if (flag.kind === "config") {
      this.constant = success("STATIC", freeze(flag.value ?? reject("a config needs a value")));
      return;
    }
    if (flag.kind && flag.kind !== "flag") reject(`the kind ${JSON.stringify(flag.kind)} is unknown`);
    const fallback = flag.default ?? reject("a flag needs a default");
    this.enabled = fallback.label !== "kill";
    const steps = [...prerequisiteSteps(flag, this.references), ...ruleSteps(flag, this.references)];
    const serve = compileServe(flag, fallback, steps.length > 0 ? "DEFAULT" : "STATIC");
    if (steps.length > 0 || serve instanceof Splitter) this.steps = steps.concat({ when: always, serve });
    else this.constant = serve;
  }

  /** Evaluates a flag without a constant result: prerequisites, then rules, then the default, which always gives a result. */
  decide(scope: Scope): Result {
    for (let i = 0; ; i++) {
      const { when, serve } = this.steps[i]!;
      if (!when(scope)) continue;
      const result = serve instanceof Splitter ? serve.choose(scope.context) : serve;
      if (result) return result;
    }
  }

  /** Returns the splits whose label has this prefix. */
  splits(label: string): Splitter[] {
    const found = [];
    for (const { serve } of this.steps) if (serve instanceof Splitter && serve.label?.startsWith(label)) found.push(serve);
    return found;
  }
}

function switchedOff(flag: FlagDefinition): Result | undefined {
  if (flag.archived) return NOT_FOUND;
  if (flag.kind === "config" || !flag.variants) return undefined;
  if (!flag.enabled) return resultOf(flag, "DISABLED", flag.off);
  const { variant, label } = flag.default ?? {};
  const killed = label === "kill" && variant && !flag.rules?.length && !flag.prerequisites?.length;
  return killed ? resultOf(flag, "STATIC", variant, undefined, label) : undefined;
}

function prerequisiteSteps(flag: FlagDefinition, references: string[]): Step[] {
  return (flag.prerequisites ?? []).map((prerequisite) => {
    checkPrerequisite(prerequisite);
    references.push(prerequisite.flag);
    return { when: unmet(prerequisite.flag, new Set(prerequisite.variants)), serve: resultOf(flag, "PREREQUISITE_FAILED", flag.off) };
  });
}

function unmet(key: string, variants: Set<string | undefined>): Condition {
  return (scope) => !variants.has(scope.otherFlag(key)?.variant);
}

function ruleSteps(flag: FlagDefinition, references: string[]): Step[] {
  return (flag.rules ?? []).map((rule) => {
    checkRule(rule);
    const id = rule.id || reject("a rule needs an id");
    return { when: condition(rule.if, references), serve: compileServe(flag, rule.then, "TARGETING_MATCH", id) };
  });
}

function compileServe(flag: FlagDefinition, serve: Serve, reason: Reason, ruleId?: string): Result | Splitter {
  checkServe(serve);
  const { variant, split, label } = serve;
  const result = (reason: Reason, variant: string) => resultOf(flag, reason, variant, ruleId, label);
  if (split) return new Splitter(split, { flag: flag.key, ruleId, label }, result);
  return result(reason, variant || reject("expected a variant or a split"));
}

function resultOf(flag: FlagDefinition, reason: Reason, key?: string, ruleId?: string, label?: string): Result {
  if (!key) return success(reason);
  const variant = flag.variants?.find((variant) => variant.key === key) ?? reject(`unknown variant ${JSON.stringify(key)}`);
  return success(reason, freeze(variant.value ?? undefined), key, ruleId, label);
}

/** Freezes a value recursively, because all callers share it. */
function freeze<T>(value: T): T {
  if (!Object.isFrozen(value)) Object.values(Object.freeze(value as object)).forEach(freeze);
  return value;
}

import { isScalar, plain, selector, typeName, type Selector } from "./context.js";
import { members, reject, textValues, type Clause } from "./definition.js";
import { matcher, type Matcher } from "./matchers.js";
import { bucketsLongIds } from "./profiles.js";
import type { Scope } from "./scope.js";

/** The compiled clauses of a rule. */
export type Condition = (scope: Scope) => boolean;

/** The prefix of segment names in the namespace shared with flags. Keys cannot contain a slash. */
export const SEGMENT = "segment/";

// prettier-ignore
const checkClause = members<Clause>(
  "a clause",
  "attribute", "operator", "values", "negate", "ifMissing", "coerce", "ignoreCase", "salt", "hash", "as", "scalar", "clauses",
);

/** Compiles clauses that all have to be true, and adds the flags and segments that they name to `references`. */
export function condition(clauses: Clause[] | undefined, references: string[]): Condition {
  const all = (clauses ?? []).map((clause) => compileClause(clause, references));
  return all.length === 1 ? all[0]! : (scope) => all.every((holds) => holds(scope));
}

/** Compiles a clause with `ifMissing` and `negate`. `negate` does not apply to a missing or unusable attribute. */
function compileClause(clause: Clause, references: string[]): Condition {
  checkClause(clause);
  const { ifMissing = false, negate = false } = clause;
  const compare = comparison(clause, references);
  return (scope) => {
    const hit = compare(scope);
    return hit === undefined ? ifMissing : hit !== negate;
  };
}

/** A clause's result before negation; undefined if its attribute is missing or unusable. */
type Comparison = (scope: Scope) => boolean | undefined;

function comparison(clause: Clause, references: string[]): Comparison {
  switch (clause.operator) {
    case "segment":
      return inSegments(textValues(clause), references);
    case "prerequisite":
      return serves(clause.attribute ?? reject("prerequisite needs the key of a flag as its attribute"), textValues(clause), references);
    case "all":
      return condition(clause.clauses, references);
    case "any":
      return anyOf(clause.clauses ?? [], references);
    case "some":
      return someElement(selector(clause.attribute), condition(clause.clauses, references));
    case "exists":
      return exists(selector(clause.attribute));
    case "type":
      return hasType(selector(clause.attribute), textValues(clause));
  }
  const [find, matches] = [selector(clause.attribute), matcher(clause)];
  return clause.as === "size" ? hasSize(find, matches) : compares(find, matches, clause);
}

function inSegments(keys: string[], references: string[]): Comparison {
  references.push(...keys.map((key) => SEGMENT + key));
  return (scope) => keys.some((key) => scope.inSegment(key));
}

function serves(flag: string, variants: string[], references: string[]): Comparison {
  references.push(flag);
  return (scope) => {
    const result = scope.otherFlag(flag);
    return result?.value === undefined ? undefined : variants.includes(result.variant!);
  };
}

function anyOf(clauses: Clause[], references: string[]): Comparison {
  const all = clauses.map((clause) => compileClause(clause, references));
  return (scope) => all.some((holds) => holds(scope));
}

function someElement(find: Selector, holds: Condition): Comparison {
  return (scope) => {
    const list = find(scope.context);
    return Array.isArray(list) ? list.some((item) => plain(item) !== undefined && holds(scope.about(item))) : undefined;
  };
}

function exists(find: Selector): Comparison {
  return ({ context }) => find(context) !== undefined;
}

function hasType(find: Selector, types: string[]): Comparison {
  return ({ context }) => {
    const value = find(context);
    return value === undefined ? undefined : types.includes(typeName(value));
  };
}

function hasSize(find: Selector, matches: Matcher): Comparison {
  return ({ context }) => {
    const list = find(context);
    return Array.isArray(list) ? matches(list.length) : undefined;
  };
}

function compares(find: Selector, matches: Matcher, { operator, hash, coerce = false, scalar = false }: Clause): Comparison {
  const takesLongIds = coerce || (operator === "share" && bucketsLongIds(hash));
  return ({ context }) => {
    const value = find(context);
    if (isScalar(value)) return matches(value);
    if (typeof value === "bigint") return takesLongIds ? matches(String(value)) : undefined;
    return Array.isArray(value) && !scalar ? matchesAny(value, matches, coerce) : undefined;
  };
}

/** Returns whether any element matches, or undefined if no element is usable. */
function matchesAny(list: unknown[], matches: Matcher, coerce: boolean): boolean | undefined {
  let found: boolean | undefined;
  for (let i = 0; i < list.length && !found; i++) {
    const element = plain(list[i]);
    if (isScalar(element)) found = matches(element) ?? found;
    else if (coerce && typeof element === "bigint") found = matches(String(element)) ?? found;
  }
  return found;
}

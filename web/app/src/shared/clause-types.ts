// Decides the types of a clause's values while they are typed, from the types that applications report for its attribute.
import type { ClauseJson } from "../api/hoist/v1/flag_pb";
import { valueText } from "./format";
import { isExact } from "./values";

type Value = NonNullable<ClauseJson["values"]>[number];

export const numericOperators = new Set(["lt", "lte", "gt", "gte"]);

export const timeOperators = new Set(["before", "after"]);

const stringOperators = new Set(["starts-with", "ends-with", "contains", "matches"]);

/** isNumberText excludes 007, 0x10 and an ID that would be rounded. */
export const isNumberText = (text: string): boolean => /^-?((0|[1-9]\d*)(\.\d*)?|\.\d+)(e[-+]?\d+)?$/i.test(text) && isExact(text);

/** Matches values that applications may send either as a string or as a number or boolean. */
const ambiguous = /^(-?\d+(\.\d+)?|true|false)$/;

/** asReported converts text to the only type that applications report. It returns undefined if there is none, or the text does not fit. */
export function asReported(text: string, types: string[]): Value | undefined {
  switch (types.join()) {
    case "string":
      return text;
    case "number":
      return isNumberText(text) ? Number(text) : undefined;
    case "boolean":
      return text === "true" || text === "false" ? text === "true" : undefined;
  }
  return undefined;
}

/** needsCoercion reports whether applications may send a type that the clause does not compare. Without reports, any type is possible. */
export function needsCoercion({ operator = "", values = [], as, scalar }: ClauseJson, types: string[]): boolean {
  if (as || scalar) {
    return false; // the clause specifies how to read its attribute
  }
  if (timeOperators.has(operator)) {
    return true; // a plain date, such as 2026-12-31, is a time only with coerce
  }
  if (operator === "in") {
    return values.some((v) => (typeof v === "string" ? ambiguous.test(v) && types.join() !== "string" : types.includes("string")));
  }
  return (numericOperators.has(operator) && types.includes("string")) || (stringOperators.has(operator) && types.includes("number"));
}

/**
 * typeClause returns an edited clause so that it matches what applications send: with values of the reported type, or else with coerce.
 * It keeps a coerce that the previous clause had for another reason.
 */
export function typeClause(edited: ClauseJson, previous: ClauseJson, types: string[]): ClauseJson {
  const { coerce, ...clause } = edited;
  if (clause.operator === "in" && clause.values && !coerce && !clause.as && !clause.scalar && !clause.ignoreCase) {
    const retyped = clause.attribute !== previous.attribute; // the types of the previous attribute no longer apply
    clause.values = [
      ...new Set(clause.values.map((v) => asReported(valueText(v), types) ?? (retyped && typeof v !== "object" ? valueText(v) : v))),
    ];
  }
  return needsCoercion(clause, types) || (coerce && !needsCoercion(previous, types)) ? { ...clause, coerce: true } : clause;
}

// Builds the evaluation context of “View as user” from the typed attributes.
import type { EvaluationJson, ExplainRequestJson } from "../api/hoist/v1/evaluation_pb";
import type { ClauseJson, FlagJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { asReported } from "../shared/clause-types";
import { formatInstant } from "../shared/local-time";
import { isTargetList, ruleName } from "../shared/served";
import { parseValue } from "../shared/values";

export type Context = NonNullable<ExplainRequestJson["context"]>;

const flattenGroups = (c: ClauseJson): ClauseJson[] =>
  c.operator === "any" || c.operator === "all" ? (c.clauses ?? []).flatMap(flattenGroups) : [c];

/**
 * clausesOf returns all clauses of a flag and of the segments that it uses. The bucketing attributes of splits and segments are returned as
 * clauses without an operator.
 */
export function clausesOf(flag: FlagJson, segments: SegmentJson[]): ClauseJson[] {
  const seen = new Set<SegmentJson>();
  const within = (rules: { if?: ClauseJson[] }[] | undefined): ClauseJson[] =>
    (rules ?? [])
      .flatMap((r) => r.if ?? [])
      .flatMap(flattenGroups)
      .flatMap((c) => {
        const named = c.operator === "segment" ? segments.filter((s) => !seen.has(s) && c.values?.includes(s.key ?? "")) : [];
        named.forEach((s) => seen.add(s));
        return [c, ...named.flatMap((s) => [{ attribute: s.by }, ...within(s.rules)])];
      });
  return [...within(flag.rules), ...[flag.default, ...(flag.rules ?? []).map((r) => r.then)].map((s) => ({ attribute: s?.split?.by }))];
}

/**
 * attributesOf returns the attributes that the clauses read, except targetingKey. It skips prerequisites, whose attribute is a flag key.
 */
export const attributesOf = (clauses: ClauseJson[]) => [
  ...new Set(clauses.flatMap((c) => (c.operator !== "prerequisite" && c.attribute && c.attribute !== "targetingKey" ? [c.attribute] : []))),
];

const numericOperators = new Set(["lt", "lte", "gt", "gte", "modulo"]);

/**
 * coerceAttribute converts typed text to the type that applications report, or else to the type that the clause compares. Lists are entered
 * as JSON.
 */
function coerceAttribute(text: string, clause: ClauseJson | undefined, reported: string[]): Context[string] {
  if (/^\[.*\]$/.test(text)) {
    try {
      return JSON.parse(text) as Context[string];
    } catch {
      return text; // not JSON, so it is a string in brackets
    }
  }
  const sent = asReported(text, reported);
  if (sent !== undefined) {
    return sent;
  }
  const values = clause?.values ?? [];
  const asNumber =
    (numericOperators.has(clause?.operator ?? "") && clause?.as !== "text") ||
    (values.length > 0 && values.every((v) => typeof v === "number"));
  if (asNumber && text.trim() !== "" && Number.isFinite(Number(text))) {
    return Number(text);
  }
  return values.some((v) => typeof v === "boolean") && /^(true|false)$/.test(text) ? text === "true" : text;
}

/** setPath returns a copy of the context with the nested field set. */
function setPath(into: Context, [name = "", ...deeper]: string[], value: Context[string]): Context {
  const there = into[name];
  return {
    ...into,
    [name]: deeper.length === 0 ? value : setPath(there && typeof there === "object" && !Array.isArray(there) ? there : {}, deeper, value),
  };
}

/** pathOf returns the nested fields that an attribute names. A name such as /account/plan is a JSON pointer. */
const pathOf = (name: string): string[] =>
  name.startsWith("/")
    ? name
        .split("/")
        .slice(1)
        .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"))
    : [name];

/** missingAttributes returns the attributes that the context lacks, among those that were read to reach a result. */
export function missingAttributes(result: EvaluationJson, flag: FlagJson, segments: SegmentJson[], context: Context): string[] {
  if (result.label === "kill" || result.reason === "DISABLED" || result.reason === "PREREQUISITE_FAILED") {
    return [];
  }
  const rules = flag.rules?.filter((r) => !r.disabled) ?? [];
  const decider = rules.findIndex((r) => r.id === result.ruleId);
  const reached = decider < 0 ? { rules, default: flag.default } : { rules: rules.slice(0, decider), default: rules[decider]?.then };
  const valueOf = (name: string) => pathOf(name).reduce<unknown>((value, field) => (value as Context | undefined)?.[field], context);
  return attributesOf(clausesOf(reached, segments)).filter((name) => (valueOf(name) ?? null) === null);
}

/** contextOf returns the context that an application would send. */
export function contextOf(
  texts: Record<string, string>,
  clauses: ClauseJson[],
  typesOf: (attribute: string) => string[] = () => [],
): Context {
  return Object.entries(texts).reduce<Context>((context, [name, typed]) => {
    const text = typed.trim(); // a pasted value often ends with a space; JSON can express one that needs it
    return text === ""
      ? context
      : setPath(
          context,
          pathOf(name),
          name === "targetingKey"
            ? text
            : coerceAttribute(
                text,
                clauses.find((c) => c.attribute === name && c.operator),
                typesOf(name),
              ),
        );
  }, {});
}

/** parseContext parses a pasted context. It also accepts the body of an evaluation request, which wraps the context. */
export function parseContext(json: string): Context {
  const isObject = (value: unknown): value is Context => typeof value === "object" && value !== null && !Array.isArray(value);
  const value = parseValue("object", json, '{"targetingKey": "user-1"}');
  if (!isObject(value)) {
    throw new Error('Invalid context: expected a JSON object, such as {"targetingKey": "user-1"}.');
  }
  return Object.keys(value).length === 1 && isObject(value.context) ? value.context : value;
}

/** describeReason returns a short explanation of an evaluation result. With a targeting key, it names that target's end date. */
export function describeReason(result: EvaluationJson, flag: FlagJson, targetingKey = ""): string {
  if (result.label === "kill") {
    return "because the flag is killed";
  }
  switch (result.reason) {
    case "DISABLED":
      return "because targeting is off";
    case "PREREQUISITE_FAILED":
      return "because a prerequisite is not met";
    case "ERROR":
      return `because of an error: ${result.errorDetail}`;
  }
  if (result.ruleId) {
    const rule = flag.rules?.find((r) => r.id === result.ruleId) ?? { id: result.ruleId };
    const end = new Map(Object.entries(flag.until ?? {})).get(targetingKey);
    return isTargetList(rule) ? `as an individual target${end ? `, until ${formatInstant(end)}` : ""}` : `by the rule ${ruleName(rule)}`;
  }
  return result.reason === "SPLIT" ? "by their bucket in the split" : flag.rules?.length ? "because no rule matches" : "by default";
}

// Renders the clauses of rules as sentences.
import type { ClauseJson, RuleJson, SplitJson } from "../api/hoist/v1/flag_pb";
import { timeOperators } from "./clause-types";
import { valueText as text } from "./format";
import { formatDay, splitUtc } from "./local-time";

/** A part of a sentence: plain text, an attribute name, a value, or a link to a segment or flag. */
export type Piece = string | { attribute: string } | { value: string } | { segment: string } | { flag: string };

interface Words {
  holds: string;
  not: string;
  /** The wording for several values, if it differs. */
  many?: string;
  manyNot?: string;
  /** The kind of value, which the editor adds to the wording because it shows no value there. */
  operand?: string;
}

const operators: Record<string, Words> = {
  in: { holds: "is", not: "is not", many: "is one of", manyNot: "is none of" },
  "starts-with": { holds: "starts with", not: "does not start with" },
  "ends-with": { holds: "ends with", not: "does not end with" },
  contains: { holds: "contains", not: "does not contain" },
  matches: { holds: "matches", not: "does not match", operand: " regex" },
  lt: { holds: "is less than", not: "is not less than" },
  lte: { holds: "is at most", not: "is not at most" },
  gt: { holds: "is more than", not: "is not more than" },
  gte: { holds: "is at least", not: "is not at least" },
  before: { holds: "is before", not: "is not before" },
  after: { holds: "is after", not: "is not after" },
  "semver-eq": { holds: "is version", not: "is not version" },
  "semver-lt": { holds: "is older than version", not: "is not older than version" },
  "semver-lte": { holds: "is at most version", not: "is not at most version" },
  "semver-gt": { holds: "is newer than version", not: "is not newer than version" },
  "semver-gte": { holds: "is at least version", not: "is not at least version" },
  cidr: { holds: "is in", not: "is not in", operand: " CIDR range" },
};

/** quoteList quotes a string that contains a comma, which would otherwise read as several values. */
export const quoteList = (value: string): string => (value.includes(",") ? `“${value}”` : value);

function listValues(list: unknown[], wrap: (value: string) => Piece, max: number): Piece[] {
  const shown = list.slice(0, max).flatMap((v, i) => [...(i === 0 ? [] : [" "]), wrap(quoteList(text(v)))]);
  return list.length > max ? [...shown, ` and ${list.length - max} more`] : shown;
}

const joinClauses = (clauses: ClauseJson[] | undefined, word: string, max: number): Piece[] =>
  (clauses ?? []).flatMap((c, i) => (i === 0 ? describeClause(c, max) : [word, ...describeClause(c, max)]));

/** describeClause describes a clause with at most max of its values. */
export function describeClause(clause: ClauseJson, max = 5): Piece[] {
  return [
    ...(clause.as === "size" ? ["the number of "] : []),
    ...comparison(clause, max),
    ...(clause.ignoreCase ? [" (ignoring case)"] : []),
    ...describeMissing(clause),
  ];
}

/** describeMissing states what a clause does without its input. The result of a killed or disabled flag counts as missing. */
function describeMissing(clause: ClauseJson): Piece[] {
  if (clause.operator === "prerequisite") {
    return [clause.ifMissing ? " (or while it is killed or disabled)" : " (unless it is killed or disabled)"];
  }
  return clause.ifMissing ? [" (or is missing)"] : [];
}

function comparison(clause: ClauseJson, max: number): Piece[] {
  const values = (all: unknown[], wrap: (value: string) => Piece) => listValues(all, wrap, max);
  const list = clause.values ?? [];
  const attribute = { attribute: clause.attribute || "targetingKey" };
  switch (clause.operator) {
    case "segment":
      return [clause.negate ? "they are not in " : "they are in ", ...values(list, (segment) => ({ segment }))];
    case "any":
    case "all":
      return [clause.negate ? "not (" : "(", ...joinClauses(clause.clauses, clause.operator === "any" ? " or " : " and ", max), ")"];
    case "some":
      return [
        attribute,
        clause.negate ? " has no item where (" : " has an item where (",
        ...joinClauses(clause.clauses, " and ", max),
        ")",
      ];
    case "share":
      return [
        attribute,
        clause.negate ? " is not in the bucket range " : " is in the bucket range ",
        ...values(list, (value) => ({ value })),
      ];
    case "type":
      return [attribute, clause.negate ? " is not of type " : " is of type ", ...values(list, (value) => ({ value }))];
    case "modulo":
      return [attribute, " modulo ", { value: text(list[0]) }, clause.negate ? " is not " : " is ", { value: text(list[1]) }];
    case "exists":
      return [attribute, (list[0] === false) !== Boolean(clause.negate) ? " is missing" : " exists"];
    case "prerequisite":
      if (list.length === 0) {
        return [
          { flag: clause.attribute ?? "" },
          clause.negate ? " serves any variant" : " serves a variant from an empty list (never matches)",
        ];
      }
      return [{ flag: clause.attribute ?? "" }, clause.negate ? " does not serve " : " serves ", ...values(list, (value) => ({ value }))];
  }
  const words = operators[clause.operator ?? ""];
  if (!words) {
    return [attribute, ` ${clause.negate ? "not " : ""}${clause.operator} `, ...values(list, (value) => ({ value }))];
  }
  const many = list.length > 1;
  const verb = clause.negate ? (many && words.manyNot) || words.not : (many && words.many) || words.holds;
  const wrap = (value: string) => ({ value: timeOperators.has(clause.operator ?? "") ? describeTime(value) : value });
  return [attribute, ` ${verb} `, ...values(list, wrap)];
}

/** describeTime spells out the time of a clause, such as "1 March 2099". It returns any other format unchanged. */
function describeTime(value: string): string {
  const at = splitUtc(value);
  return at ? `${formatDay(at.day)}${at.time && ` ${at.time} UTC`}` : value;
}

/** A choice of the clause editor: an operator, and whether it is negated. */
export interface Comparison {
  operator: string;
  negate: boolean;
  words: string;
}

const bothWays = (operator: string, holds: string, not: string): Comparison[] => [
  { operator, negate: false, words: holds },
  { operator, negate: true, words: not },
];

const comparisonsOf = (...names: string[]): Comparison[] =>
  names.flatMap((operator) => {
    const { holds = "", not = "", many = holds, manyNot = not, operand = "" } = operators[operator] ?? {};
    const ordering = /(^|-)[lg]te?$/.test(operator); // these operators have explicit opposites
    return bothWays(operator, many + operand, manyNot + operand).slice(0, ordering ? 1 : 2);
  });

/** The choices of the clause editor, by the type that they compare. */
export const comparisonGroups: Record<string, Comparison[]> = {
  Segment: bothWays("segment", "are in the segment", "are not in the segment"),
  "Any type": [...comparisonsOf("in"), ...bothWays("exists", "exists", "is missing")],
  String: comparisonsOf("starts-with", "ends-with", "contains", "matches"),
  Number: comparisonsOf("lt", "lte", "gt", "gte"),
  "Date and time": comparisonsOf("before", "after"),
  "Semantic version": comparisonsOf("semver-eq", "semver-lt", "semver-lte", "semver-gt", "semver-gte"),
  "IP address": comparisonsOf("cidr"),
};

/** describeClauses returns the part of a rule's sentence between "If" and the comma. */
export function describeClauses(rule: RuleJson, max = 5): Piece[] {
  return joinClauses(rule.if, " and ", max);
}

const systems: Record<string, string> = {
  launchdarkly: "LaunchDarkly",
  unleash: "Unleash",
  flagd: "flagd",
  growthbook: "GrowthBook",
  flagsmith: "Flagsmith",
  goff: "GO Feature Flag",
};

/** describeBucketing describes the non-default bucketing settings of a split. It returns "" if there are none. */
export function describeBucketing({ by, hash, missing }: SplitJson = {}): string {
  const attribute = by && by !== "targetingKey" ? by : "";
  const imported = hash && hash !== "murmur3-32";
  return [
    attribute && `Users are bucketed by ${attribute}.`,
    missing && `Users without ${attribute || "a key"} get ${missing}.`,
    imported && `Uses the same hash as ${systems[hash.split(/[-/]/)[0] ?? ""] ?? hash}.`,
  ]
    .filter(Boolean)
    .join(" ");
}

const readings: Record<string, string> = {
  size: "Counts the items of the list.",
  number: "Parses strings as numbers.",
  text: "Compares values as strings.",
  "full-version": "Accepts only versions with major, minor and patch numbers.",
  "tagged-version": "Also accepts versions such as v2.1.",
  "padded-version": "Compares any string as a version, part by part.",
};

/** describeClauseOptions describes the options of a clause that the editor has no fields for. */
export const describeClauseOptions = (c: ClauseJson) =>
  [
    c.as && (readings[c.as] ?? `Reads the attribute as ${c.as}.`),
    c.scalar && "A list counts as missing.",
    c.ifMissing && c.operator !== "prerequisite" && "Also matches if the attribute is missing.",
    describeBucketing({ hash: c.hash }),
  ]
    .filter(Boolean)
    .join(" ");

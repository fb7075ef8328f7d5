// Reads the splits of a definition, and names its rules. What a flag serves comes from the server.
import type { FlagJson, RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { valueText } from "./format";
import { describeClauses } from "./sentence";

export { valueText };

export interface Share {
  variant: string;
  percent: number;
}

/** The ID prefix of the rules that hold individual targets. */
export const targetPrefix = "targets-";

/** isTargetList reports whether a rule lists individual targets. It must agree with Rule.IsTargetList in evaluator/end_date.go. */
export function isTargetList({ id = "", if: clauses = [], then }: RuleJson): boolean {
  const { attribute, operator, negate } = clauses[0] ?? {};
  const listsKeys = clauses.length === 1 && attribute === "targetingKey" && operator === "in" && !negate;
  return id.startsWith(targetPrefix) && listsKeys && Boolean(then?.variant);
}

export const percent = (p: number) => `${+p.toFixed(3)}\u00a0%`;

/** shareName returns the label of a split's weight. A weight without a variant falls through to the next rule. */
export const shareName = (variant: string) => variant || "the result of the next rule";

/** shares returns the percentage of users that get each variant. */
export function shares(serve: ServeJson | undefined): Share[] {
  if (serve?.split?.weights?.length) {
    return serve.split.weights.filter((w) => w.weight).map((w) => ({ variant: w.variant ?? "", percent: (w.weight ?? 0) / 1000 }));
  }
  return serve?.variant ? [{ variant: serve.variant, percent: 100 }] : [];
}

/** isFeature reports whether a variant gives users the feature: true for a boolean flag, and otherwise any but the off variant. */
export const isFeature = (flag: FlagJson, variant: string | undefined): boolean =>
  flag.type === "boolean" ? flag.variants?.find((v) => v.key === variant)?.value === true : Boolean(variant) && variant !== flag.off;

const idPart = (text: string) => text.replace(/[^A-Za-z0-9._]+/g, "-").replace(/^[^A-Za-z0-9]+|-+$/g, "");

/** givenName returns the ID of a rule if an author chose it, and "" if it was numbered by an import or derived from the first clause. */
export function givenName(rule: RuleJson): string {
  const { id = "", if: [first] = [] } = rule;
  const stem = id.replace(/-\d+$/, "");
  const value = idPart(valueText(first?.values?.[0] ?? "")).slice(0, 60);
  const fromValue =
    (first?.attribute === "targetingKey" || first?.operator === "segment") &&
    [id, stem].some((name) => name === value || name === `not-${value}`);
  const fromAttribute = first?.attribute && id.startsWith(`${idPart(first.attribute)}-`);
  return fromValue || fromAttribute || isTargetList(rule) || /^(new:.*|r\d+|(true|false|rule|all-users)?[\d.-]*)$/.test(id) ? "" : id;
}

/** audienceName names the users of a rule in a few words: its targets, segments or given name. It returns "" if it has none of these. */
function audienceName(rule: RuleJson): string {
  const [first, ...rest] = rule.if ?? [];
  if (isTargetList(rule)) {
    return "individual targets";
  }
  const listed = rest.length === 0 && !first?.negate ? (first?.values ?? []).map(valueText) : [];
  if (first?.operator === "segment" && listed.length > 0) {
    return listed.join(", ");
  }
  return givenName(rule) || (first?.attribute === "targetingKey" && first.operator === "in" && listed.length <= 2 ? listed.join(", ") : "");
}

/** conditionText returns the clauses of a rule as plain text, with at most maxValues values each. */
export const conditionText = (rule: RuleJson, maxValues = 3): string =>
  describeClauses(rule, maxValues)
    .map((piece) => (piece === " " ? ", " : typeof piece === "string" ? piece : Object.values(piece).join(""))) // a space separates values
    .join("");

/** ruleName returns the label of a rule: its audience, its description, or else its clauses in quotes. */
export const ruleName = (rule: RuleJson): string =>
  audienceName(rule) || rule.description || (rule.if?.length ? `“${conditionText(rule)}”` : rule.id || "for all users");

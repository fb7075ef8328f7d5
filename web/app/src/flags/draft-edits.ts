// Edits the rules and splits of a draft, checks them, and prepares the draft for saving.
import type { ProblemJson } from "../api/hoist/v1/common_pb";
import type { ClauseJson, FlagJson, RuleJson, ServeJson, WeightJson } from "../api/hoist/v1/flag_pb";
import { type Draft, type DraftRule, same } from "./draft";
import { isNumberText, numericOperators, timeOperators } from "../shared/clause-types";
import { asPilot, isEnabledTargetList, ruleNumber, targetKeys, uniqueName } from "../shared/flag-edits";
import { isTargetList, shares, valueText } from "../shared/served";

/** Matches the IDs of unsaved rules. Stored IDs cannot contain a colon. */
export const unsavedRuleId = /^new:/;

let newRuleCount = 0;

/** addRule returns a new rule with an empty clause that serves a variant other than the default. */
export function addRule(flag: FlagJson): RuleJson {
  const served = shares(flag.default);
  const defaultVariant = served.length === 1 ? served[0]?.variant : undefined;
  const variants = (flag.variants ?? []).map((v) => v.key ?? "").filter((v) => v !== defaultVariant);
  const variant = variants.find((v) => v !== flag.off) ?? variants[0] ?? defaultVariant;
  const id = uniqueName(`new:${++newRuleCount}`, new Set(flag.rules?.map((r) => r.id))); // a restored draft has IDs of an earlier count
  return { id, if: [{ attribute: "", operator: "in", values: [] }], then: { variant } };
}

const isNewExclusion = (flag: FlagJson, { id = "", then }: RuleJson): boolean =>
  unsavedRuleId.test(id) && Boolean(flag.off) && then?.variant === flag.off;

/** placeRule puts a new rule last. If it serves the off variant, it follows only the targets, because an earlier rule would defeat it. */
function placeRule(flag: FlagJson, rule: RuleJson): FlagJson {
  const rules = flag.rules?.filter((r) => r.id !== rule.id) ?? [];
  const firstOrdinary = [...rules, {}].findIndex((r) => !isEnabledTargetList(r) && !isNewExclusion(flag, r));
  rules.splice(isNewExclusion(flag, rule) ? firstOrdinary : rules.length, 0, rule);
  return { ...flag, rules };
}

/** withNewRule adds a rule. A pilot's rule takes over the variant of the default. */
export function withNewRule(flag: FlagJson, unreleased: boolean): FlagJson {
  const variant = flag.default?.variant;
  const pilot = asPilot(flag, variant, unreleased);
  return placeRule(pilot, pilot === flag ? addRule(flag) : { ...addRule(flag), then: { variant } });
}

/**
 * withEditedRule replaces a rule. A new rule moves when it begins or ceases to serve the off variant. unreleased is the saved flag if its
 * first rule makes a pilot; an exclusion is no pilot, so the saved default returns.
 */
export function withEditedRule(flag: FlagJson, rule: RuleJson, unreleased?: FlagJson): FlagJson {
  const old = flag.rules?.find((r) => r.id === rule.id) ?? rule;
  if (isNewExclusion(flag, old) === isNewExclusion(flag, rule)) {
    return { ...flag, rules: flag.rules?.map((r) => (r === old ? rule : r)) };
  }
  if (!unreleased || flag.rules?.length !== 1) {
    return placeRule(flag, rule);
  }
  const serve = flag.default?.variant === flag.off && isNewExclusion(flag, rule) ? unreleased.default : flag.default;
  return placeRule(asPilot({ ...flag, rules: [], default: serve }, rule.then?.variant, true), rule);
}

/** deriveRuleId names a rule after its first clause, such as "age-gte-18". A targeting key or segment needs no attribute. */
export function deriveRuleId(rule: RuleJson): string {
  const { attribute, operator = "", negate, values = [] } = rule.if?.[0] ?? { attribute: "all-users" };
  const plain = operator === "in" || operator === "segment";
  const words = [
    plain && attribute === "targetingKey" ? "" : attribute,
    negate && "not",
    !plain && operator,
    values.length > 0 && valueText(values[0]),
  ];
  return (
    words
      .filter(Boolean)
      .join("-")
      .replace(/[^A-Za-z0-9._]+/g, "-")
      .replace(/^[^A-Za-z0-9]+/, "")
      .slice(0, 60)
      .replace(/-+$/, "") || "rule"
  );
}

/** finalizeDraft returns the flag to save. New rules get an ID derived from their first clause. */
export function finalizeDraft({ flag, base }: Pick<Draft, "flag" | "base">): FlagJson {
  const before = base.flag?.rules ?? [];
  const taken = new Set((flag.rules ?? []).map((r: DraftRule) => r.newId?.trim() || r.id));
  const rules = flag.rules?.map(({ newId, ...rule }: DraftRule) => {
    if (!newId?.trim() && before.some((r) => same(r, rule))) {
      return rule;
    }
    const id = newId?.trim() || (unsavedRuleId.test(rule.id ?? "") ? uniqueName(deriveRuleId(rule), taken) : rule.id);
    taken.add(id);
    return { ...rule, id };
  });
  // The date of a removed target stays in the draft, so that it returns with the target.
  const listed = new Set(rules?.filter(isTargetList).flatMap(targetKeys));
  const ends = Object.entries(flag.until ?? {}).filter(([key]) => listed.has(key));
  return { ...flag, rules, ...(flag.until && { until: Object.fromEntries(ends) }) };
}

type Dated = Pick<FlagJson, "until">;

/** withRemovedEnds prepares a definition for a put, which keeps each end date of the earlier versions unless it is set to "none". */
export function withRemovedEnds<T extends Dated>(definition: T, ...earlier: (Dated | undefined)[]): T {
  const removals = earlier.flatMap((version) => Object.keys(version?.until ?? {})).map((key) => [key, "none"] as const);
  return removals.length > 0 ? { ...definition, until: { ...Object.fromEntries(removals), ...definition.until } } : definition;
}

/** withSavedRuleIds returns a flag in which the rules of the draft sent have the IDs under which they were saved. */
export function withSavedRuleIds(sent: Draft, flag: FlagJson): FlagJson {
  const finalRules = finalizeDraft(sent).rules;
  const finalIds = new Map(sent.flag.rules?.map((r, i) => [r.id, finalRules?.[i]?.id]));
  const rules = flag.rules?.map(({ newId, ...rule }: DraftRule): DraftRule => {
    const id = finalIds.get(rule.id) ?? rule.id;
    return newId === undefined || newId.trim() === id ? { ...rule, id } : { ...rule, id, newId };
  });
  return { ...flag, rules };
}

export function moveRule(flag: FlagJson, from: number, to: number): FlagJson {
  const rules = [...(flag.rules ?? [])];
  rules.splice(to, 0, ...rules.splice(from, 1));
  return { ...flag, rules };
}

/** withValue returns the clause with the typed value added, converted to the type that its operator compares. */
export function withValue(clause: ClauseJson, text: string): ClauseJson {
  const known = clause.values ?? [];
  let value: string | number = text;
  if (
    isNumberText(text) &&
    (numericOperators.has(clause.operator ?? "") || (known.length > 0 && known.every((v) => typeof v === "number")))
  ) {
    value = Number(text);
  } else if (timeOperators.has(clause.operator ?? "") && /^\d{4}-\d\d-\d\d$/.test(text)) {
    value = `${text}T00:00:00Z`;
  }
  return { ...clause, values: known.some((v) => same(v, value)) ? known : [...known, value] };
}

/** remainderVariant returns the variant that gets the remainder of a split: the off variant, or else the last variant. */
export function remainderVariant(flag: FlagJson): string {
  const variants = (flag.variants ?? []).map((v) => v.key ?? "");
  return flag.off && variants.includes(flag.off) ? flag.off : (variants.at(-1) ?? "");
}

/** buildSplit returns a serve with these percentages, in which the variant rest gets the remainder. An invalid percentage stays NaN. */
export function buildSplit(serve: ServeJson | undefined, variants: string[], wanted: ReadonlyMap<string, number>, rest: string): ServeJson {
  const label = serve?.label ? { label: serve.label } : {};
  const { ranges, ...split } = serve?.split ?? {}; // the server recomputes ranges and moves as few users as possible
  const left = 100 - [...wanted.values()].reduce((sum, p) => sum + p, 0);
  const all = variants.map((v) => [v, v === rest ? left : (wanted.get(v) ?? 0)] as const).filter(([, p]) => p !== 0);
  const [only] = all;
  // A split with its own bucketing settings stays a split at 100 %, so that users keep their buckets when the percentage changes again.
  if (only?.[0] && all.length === 1 && !split.hash && !split.by && !split.missing) {
    return { ...label, variant: only[0] };
  }
  return { ...label, split: { ...split, weights: all.map(([variant, p]) => ({ variant, weight: Math.round(p * 1000) })) } };
}

/** splitError returns why a split is invalid, or "" if it is valid. */
export function splitError(serve: ServeJson | undefined): string {
  const weights = serve?.split?.weights ?? [];
  if (weights.some((w) => !Number.isFinite(w.weight))) {
    return "Percentages must be numbers from 0 to 100, with at most three decimals.";
  }
  const below = weights.find((w) => (w.weight ?? 0) < 0);
  const excess = -(below?.weight ?? 0);
  const toPercent = (weight: number) => +(weight / 1000).toFixed(3);
  return below ? `The percentages add up to ${toPercent(100_000 + excess)}\u00a0%. Reduce them by ${toPercent(excess)}\u00a0%.` : "";
}

/**
 * duplicateTargets returns a problem for each variant that lists a targeting key of an earlier variant, because the key would have no
 * effect.
 */
function duplicateTargets(flag: FlagJson): ProblemJson[] {
  const variants = new Map<string, string | undefined>();
  return (flag.rules ?? []).flatMap((rule, i) => {
    const keys = isEnabledTargetList(rule) ? targetKeys(rule) : [];
    const key = keys.find((k) => variants.has(k) && variants.get(k) !== rule.then?.variant);
    const problems =
      key === undefined
        ? []
        : [
            {
              field: `/rules/${i}`,
              message: `${key} is a target of both ${variants.get(key)} and ${rule.then?.variant}. Remove it from one of them.`,
            },
          ];
    keys.forEach((k) => variants.set(k, rule.then?.variant));
    return problems;
  });
}

/**
 * reassignsUsers reports whether a split has new percentages while its rule or a variant is renamed. The server finds the previous bucket
 * ranges by those names, so it would move more users than the percentages require.
 */
function reassignsUsers(flag: FlagJson, before: FlagJson, rule?: DraftRule): boolean {
  const split = (rule ? rule.then : flag.default)?.split;
  const old = (rule ? before.rules?.find((r) => r.id === rule.id)?.then : before.default)?.split;
  const namesUnknown = (weights: WeightJson[] = [], other: FlagJson) =>
    weights.some((w) => w.variant && !other.variants?.some((v) => v.key === w.variant));
  return Boolean(
    split && old && !split.ranges && (rule?.newId?.trim() || (namesUnknown(old.weights, flag) && namesUnknown(split.weights, before))),
  );
}

/** incompleteClauses returns a problem for each edited clause of a flag or segment that lacks its attribute or its values. */
export function incompleteClauses(rules: Pick<RuleJson, "if">[] = [], before: Pick<RuleJson, "if">[] = []): ProblemJson[] {
  const stored = (c: ClauseJson) => before.some((r) => r.if?.some((old) => same(old, c))); // imported clauses may have no values
  const lack = (c: ClauseJson) => {
    if (c.attribute === "" && c.operator !== "segment") {
      return "an attribute";
    }
    return c.operator !== "exists" && !c.values?.length ? "a value" : "";
  };
  return rules.flatMap((r, i) =>
    (r.if ?? []).flatMap((c, j) =>
      !c.clauses?.length && lack(c) && !stored(c)
        ? [{ field: `/rules/${i}/if/${j}`, message: `Enter ${lack(c)} to complete rule ${ruleNumber(rules, i)}.` }]
        : [],
    ),
  );
}

/**
 * draftProblems returns incomplete input, and edits that the server accepts although they are mistakes. The server validates everything
 * else.
 */
export function draftProblems(flag: FlagJson, before: FlagJson = {}): ProblemJson[] {
  const serves = [
    ...(flag.rules ?? []).map((r, i) => ({ field: `/rules/${i}/then`, serve: r.then, rule: r })),
    { field: "/default", serve: flag.default, rule: undefined },
  ];
  const renamed = "Save the new name and the new percentages separately. Together they would move users between variants.";
  const wrong = serves
    .map(({ field, serve, rule }) => ({ field, message: splitError(serve) || (reassignsUsers(flag, before, rule) ? renamed : "") }))
    .filter((p) => p.message);
  const prerequisites = (flag.prerequisites ?? []).flatMap((p, i) =>
    p.variants?.length ? [] : [{ field: `/prerequisites/${i}`, message: `Select at least one variant of the prerequisite ${p.flag}.` }],
  );
  return [...wrong, ...incompleteClauses(flag.rules, before.rules), ...duplicateTargets(flag), ...prerequisites];
}

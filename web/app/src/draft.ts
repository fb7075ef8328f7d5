// Unsaved edits of flags and segments. A draft survives navigation, reloads and concurrent saves by other users.
import { signal } from "@preact/signals";
import type { ClauseJson, FlagJson, FlagStateJson, RuleJson, ServeJson, WeightJson } from "./api/hoist/v1/flag_pb";
import type { ProblemJson } from "./api/hoist/v1/common_pb";
import type { SegmentJson, SegmentStateJson } from "./api/hoist/v1/segment_pb";
import { isNumberText, numericOperators, timeOperators } from "./clause-types";
import { asPilot, isEnabledTargetList, ruleNumber, targetKeys, uniqueName } from "./flag-edits";
import { isTargetList, shares, valueText } from "./served";

/** The change request that a draft updates. It carries over to the next version of the draft. */
export interface EditedRequest {
  id: string;
  title: string;
  diffHash?: string;
  startAt?: string;
  /** The draft is the request's only item. */
  whole: boolean;
  needsApproval: boolean;
  /** The end dates that the request proposes. */
  until?: Dated["until"];
  /** The title describes the earlier edits, so it is replaced. */
  hasGeneratedTitle?: boolean;
}

/** When a draft takes effect. The times are local, as they are typed. */
export interface Timing {
  /** The start, or undefined for "Now". */
  later?: string;
  /** When the saved flag applies again, or undefined for a permanent change. */
  until?: string;
  /** The days on which the change repeats, as in a cron expression. */
  weekdays?: string;
  /** The time of day at which each repetition ends. */
  dailyEnd?: string;
}

/** The optional fields of a draft, except error, carry over to its next version. */
export interface Draft extends Timing {
  flag: FlagJson;
  /** The version that the draft started from. Its revision is the expected revision of the save. */
  base: FlagStateJson;
  /** The validation problems of the last save. The next edit clears them. */
  problems: ProblemJson[];
  /** Why the last save failed. The next edit clears it. */
  error?: string;
  /** The audit comment. */
  comment?: string;
  request?: EditedRequest;
  /** The new position of the targeting switch. It can equal the saved definition, if a schedule holds the switch in the other position. */
  switched?: boolean;
  /** The IDs of the schedules that the draft replaces. */
  replaces?: string[];
}

/** A rule keeps its ID while it is in a draft, because merges and the editor identify it by that ID. newId replaces the ID on saving. */
export type DraftRule = RuleJson & { newId?: string };

export interface SegmentDraft {
  segment: SegmentJson;
  base: SegmentStateJson;
  /** The typed start time, or undefined for now. */
  later?: string;
  request?: EditedRequest;
  /** Set in a large draft from the browser's storage, whose segment and base have no keys. See compact-draft.ts. */
  keyEdits?: Record<"include" | "exclude", { add: string[]; remove: string[] }>;
}

/** Keyed by "environment/flag". */
export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

const draftKey = (env: string, key: string) => `${env}/${key}`;

export const draftOf = (env: string, key: string) => drafts.value.get(draftKey(env, key));

export function keepDraft(env: string, key: string, draft: Draft | undefined): void {
  const all = new Map(drafts.value);
  const next = draft && { ...all.get(draftKey(env, key)), error: undefined, ...draft };
  if (next && (next.request || next.replaces || next.switched !== undefined || !same(next.flag, next.base.flag))) {
    all.set(draftKey(env, key), next);
  } else {
    all.delete(draftKey(env, key));
  }
  drafts.value = all;
}

export const segmentDrafts = signal<ReadonlyMap<string, SegmentDraft>>(new Map());

export const segmentDraftOf = (env: string, key: string): SegmentDraft | undefined => segmentDrafts.value.get(draftKey(env, key));

/** keepSegment stores the draft of a segment, or drops it if it changes nothing and belongs to no request. */
export function keepSegment(env: string, key: string, draft: SegmentDraft | undefined): void {
  // The identity check avoids serializing a million unchanged keys on every keystroke.
  const edited = (["include", "exclude", "rules", "until"] as const).some((field) => {
    const [mine, saved] = [draft?.segment[field], draft?.base.segment?.[field]];
    return mine !== saved && !same(mine ?? [], saved ?? []);
  });
  const all = new Map(segmentDrafts.value);
  const earlier = all.get(draftKey(env, key));
  const request = draft?.request ?? earlier?.request;
  if (draft && (request || edited)) {
    all.set(draftKey(env, key), { later: earlier?.later, ...draft, request });
  } else {
    all.delete(draftKey(env, key));
  }
  segmentDrafts.value = all;
}

export const same = (a: unknown, b: unknown) => JSON.stringify(a) === JSON.stringify(b);

/** without returns the items of list that are not in others. */
export function without(list: string[] = [], others: string[] = []): string[] {
  const known = new Set(others);
  return list.filter((member) => !known.has(member));
}

/** Matches the IDs of unsaved rules. Stored IDs cannot contain a colon. */
export const unsavedRuleId = /^new:/;

let newRuleCount = 0;

/** addRule returns a new rule on targetingKey that serves a variant other than the default. */
export function addRule(flag: FlagJson): RuleJson {
  const served = shares(flag.default);
  const defaultVariant = served.length === 1 ? served[0]?.variant : undefined;
  const variants = (flag.variants ?? []).map((v) => v.key ?? "").filter((v) => v !== defaultVariant);
  const variant = variants.find((v) => v !== flag.off) ?? variants[0] ?? defaultVariant;
  const id = uniqueName(`new:${++newRuleCount}`, new Set(flag.rules?.map((r) => r.id))); // a restored draft has IDs of an earlier count
  return { id, if: [{ attribute: "targetingKey", operator: "in", values: [] }], then: { variant } };
}

/** withNewRule appends a rule. A pilot's rule takes over the variant of the default. */
export function withNewRule(flag: FlagJson, unreleased: boolean): FlagJson {
  const variant = flag.default?.variant;
  const pilot = asPilot(flag, variant, unreleased);
  return { ...pilot, rules: [...(flag.rules ?? []), pilot === flag ? addRule(flag) : { ...addRule(flag), then: { variant } }] };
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
export function finalizeDraft({ flag, base }: Draft): FlagJson {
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
      return "an attribute. Enter an attribute";
    }
    return c.operator !== "exists" && !c.values?.length ? "values. Enter a value" : "";
  };
  return rules.flatMap((r, i) =>
    (r.if ?? []).flatMap((c, j) =>
      !c.clauses?.length && lack(c) && !stored(c)
        ? [{ field: `/rules/${i}/if/${j}`, message: `Rule ${ruleNumber(rules, i)} has a clause without ${lack(c)} or remove the clause.` }]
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

// Edits of a flag definition that affect several of its fields: variants and individual targets.
import type { ClauseJson, FlagJson, RuleJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { typeClause } from "./clause-types";
import { isFeature, isTargetList, targetPrefix } from "./served";

/** isEnabledTargetList reports whether a rule is edited under Individual targets. A disabled list needs a rule's card, for its switch. */
export const isEnabledTargetList = (rule: RuleJson): boolean => isTargetList(rule) && !rule.disabled;

/** targetRules returns the lists of individual targets, wherever they stand among the rules. */
export const targetRules = ({ rules = [] }: FlagJson): RuleJson[] => rules.filter(isEnabledTargetList);

/** ruleNumber returns the number under which the UI shows the rule at an index. Lists of targets are not counted. */
export const ruleNumber = (rules: RuleJson[], index: number): number =>
  rules.slice(0, index + 1).filter((r) => !isEnabledTargetList(r)).length;

/** ruleLabel names the rule at an index in lower case, such as "rule 2". */
export const ruleLabel = (rules: RuleJson[], index: number): string =>
  isEnabledTargetList(rules[index] ?? {}) ? `individual targets of ${rules[index]?.then?.variant}` : `rule ${ruleNumber(rules, index)}`;

export const targetKeys = (rule: RuleJson | undefined): string[] => (rule?.if?.[0]?.values ?? []).map(String);

/** uniqueName appends a number to stem if it is taken. */
export function uniqueName(stem: string, taken: ReadonlySet<string | undefined>): string {
  let name = stem;
  for (let n = 2; taken.has(name); n++) {
    name = `${stem}-${n}`;
  }
  return name;
}

/** orAbsent returns undefined for an empty list, as the API does, so that adding and removing an item leaves no difference. */
export const orAbsent = <T>(list: T[]): T[] | undefined => (list.length > 0 ? list : undefined);

/** withTargets returns the flag with these keys in a list of targets, by default the variant's first. A new list precedes all other rules. */
export function withTargets(
  flag: FlagJson,
  variant: string,
  keys: string[],
  old = targetRules(flag).find((r) => r.then?.variant === variant),
): FlagJson {
  const rules = [...(flag.rules ?? [])];
  const id = old?.id ?? uniqueName(`${targetPrefix}${variant}`.slice(0, 100), new Set(rules.map((r) => r.id)));
  const clause = { attribute: "targetingKey", operator: "in", ...old?.if?.[0] };
  const rule = { ...old, id, if: [typeClause({ ...clause, values: [...new Set(keys)] }, clause, [])], then: old?.then ?? { variant } };
  const index = old ? rules.indexOf(old) : [...rules, {}].findIndex((r) => !isEnabledTargetList(r));
  rules.splice(index, old ? 1 : 0, ...(keys.length > 0 ? [rule] : []));
  return { ...flag, rules: orAbsent(rules) };
}

/**
 * asPilot prepares a flag for a rule or a target that serves a variant. If that is the first of an unreleased flag, the default becomes the
 * off variant, so that turning targeting on reaches only the pilot. A rule or target that serves the off variant is no pilot.
 */
export function asPilot(flag: FlagJson, variant: string | undefined, unreleased: boolean): FlagJson {
  const { rules = [], off, default: serve } = flag;
  return unreleased && rules.length === 0 && off && variant !== off && serve?.variant
    ? { ...flag, default: { ...serve, variant: off } }
    : flag;
}

/** renameVariant renames a variant wherever the flag names it. Bucket ranges are renamed too, so no user changes sides. */
export function renameVariant(flag: FlagJson, from: string, to: string): FlagJson {
  const rename = (key: string | undefined) => (key === from ? to : key);
  const inItem = <T extends { variant?: string }>(item: T): T => ({ ...item, variant: rename(item.variant) });
  const inServe = (serve: ServeJson | undefined): ServeJson | undefined =>
    serve?.split
      ? {
          ...serve,
          split: {
            ...serve.split,
            missing: rename(serve.split.missing),
            weights: serve.split.weights?.map(inItem),
            ranges: serve.split.ranges?.map(inItem),
          },
        }
      : serve && inItem(serve);
  return {
    ...flag,
    variants: flag.variants?.map((v) => ({ ...v, key: rename(v.key) })),
    off: rename(flag.off),
    rules: flag.rules?.map((r) => ({ ...r, then: inServe(r.then) })),
    default: inServe(flag.default),
  };
}

/** variantUses names the parts of the flag that serve a variant. A variant can be removed only if there are none. */
export function variantUses(flag: FlagJson, variant: string): string[] {
  const serves = (serve: ServeJson = {}) =>
    serve.variant === variant || serve.split?.missing === variant || serve.split?.weights?.some((w) => w.variant === variant);
  return [
    ...(flag.off === variant ? ["off variant"] : []),
    ...(flag.rules ?? []).flatMap((r, i, rules) => (serves(r.then) ? [ruleLabel(rules, i)] : [])),
    ...(serves(flag.default) ? ["default"] : []),
  ];
}

const readsFlag = (clause: ClauseJson, key: string): boolean =>
  (clause.operator === "prerequisite" && clause.attribute === key) || (clause.clauses ?? []).some((c) => readsFlag(c, key));

/**
 * dependentsOf returns the keys of the flags that depend on a flag, through prerequisites or clauses and at any depth. Nearest come first.
 */
export function dependentsOf(key: string, all: FlagJson[]): string[] {
  const found = new Set([key]);
  for (const needed of found) {
    all
      .filter(
        (f) =>
          !f.archived && (f.prerequisites?.some((p) => p.flag === needed) || f.rules?.some((r) => r.if?.some((c) => readsFlag(c, needed)))),
      )
      .forEach((f) => found.add(f.key ?? ""));
  }
  return [...found].slice(1);
}

/** keyFromName derives a key from a display name: "Größe der Box" becomes "grosse-der-box". */
export const keyFromName = (name: string): string =>
  name
    .toLowerCase()
    .replaceAll("ß", "ss")
    .normalize("NFKD")
    .replace(/[\p{M}'’]/gu, "")
    .replace(/[^a-z0-9._]+/g, "-")
    .replace(/^[^a-z0-9]+/, "")
    .slice(0, 128)
    .replace(/[^a-z0-9]+$/, "");

/** withoutTargeting returns a flag's variants and details for another environment. Even with targeting on, it would serve the off variant. */
export function withoutTargeting({ enabled, archived, rules, prerequisites, until, ...flag }: FlagJson): FlagJson {
  const variant = flag.off || (flag.variants?.find((v) => !isFeature(flag, v.key)) ?? flag.variants?.[0])?.key;
  return { ...flag, default: { variant } };
}

/** copyOf returns a flag under a new key, with its targeting off. Its splits lose their salts, so that it reaches other users first. */
export function copyOf({ enabled, archived, ...flag }: FlagJson, key: string, name: string): FlagJson {
  const unsalted = (serve: ServeJson | undefined) =>
    serve?.split ? { ...serve, split: { ...serve.split, salt: undefined, ranges: undefined } } : serve;
  const rules = flag.rules?.map((r) => ({ ...r, then: unsalted(r.then) }));
  const kept = Object.entries(flag.annotations ?? {}).filter(([name]) => !name.startsWith("import.")); // the copy was not imported
  const annotations = kept.length > 0 ? Object.fromEntries(kept) : undefined;
  return { ...flag, key, name: name || undefined, annotations, rules, default: unsalted(flag.default) };
}

// Edits of a flag definition that affect several of its fields: variants and individual targets.
import type { ClauseJson, FlagJson, RuleJson, ServeJson } from "./api/hoist/v1/flag_pb";
import { typeClause } from "./clause-types";
import { targetPrefix } from "./served";

function isTargetRule({ id = "", if: [clause, ...others] = [], then, description }: RuleJson): boolean {
  const { attribute, operator, values = [], ...options }: ClauseJson = clause ?? {};
  const plain = Object.keys(options).every((name) => name === "coerce") && values.every((v) => typeof v === "string");
  return (
    id.startsWith(targetPrefix) &&
    !description &&
    others.length === 0 &&
    attribute === "targetingKey" &&
    operator === "in" &&
    plain &&
    Boolean(then?.variant)
  );
}

/** targetRules returns the leading rules that list the targeting keys of one variant each. Any other rule ends the list. */
export function targetRules({ rules = [] }: FlagJson): RuleJson[] {
  const end = rules.findIndex((rule, i) => !isTargetRule(rule) || rules.slice(0, i).some((r) => r.then?.variant === rule.then?.variant));
  return end < 0 ? rules : rules.slice(0, end);
}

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

/** withTargets returns the flag with these individual targets for a variant. They precede all other rules. */
export function withTargets(flag: FlagJson, variant: string, keys: string[]): FlagJson {
  const rules = [...(flag.rules ?? [])];
  const targets = targetRules(flag);
  const old = targets.find((r) => r.then?.variant === variant);
  const id = old?.id ?? uniqueName(`${targetPrefix}${variant}`.slice(0, 100), new Set(rules.map((r) => r.id)));
  const clause = { attribute: "targetingKey", operator: "in", ...old?.if?.[0] };
  const rule = { ...old, id, if: [typeClause({ ...clause, values: [...new Set(keys)] }, clause, [])], then: old?.then ?? { variant } };
  rules.splice(old ? targets.indexOf(old) : targets.length, old ? 1 : 0, ...(keys.length > 0 ? [rule] : []));
  return { ...flag, rules: orAbsent(rules) };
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
  const targets = targetRules(flag).length;
  return [
    ...(flag.off === variant ? ["off variant"] : []),
    ...(flag.rules ?? []).flatMap((r, i) => (serves(r.then) ? [i < targets ? "individual targets" : `rule ${i + 1}`] : [])),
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

// Summarizes what a flag currently serves, such as "10 % on", "staff only" or "killed by ann".
import type { FlagJson, FlagStateJson, RuleJson, ServeJson, VariantJson } from "./api/hoist/v1/flag_pb";
import type { RolloutJson } from "./api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "./api/hoist/v1/schedule_pb";
import { counted, valueText } from "./format";
import { describeClauses } from "./sentence";

export { valueText };

/** The icon of a summary. "share" is a percentage, and "some" means that only users who match a rule get the feature. */
export type Shape = "none" | "all" | "share" | "some" | "value" | "killed";

export interface ServedSummary {
  shape: Shape;
  text: string;
  /** The percentage, if shape is "share". */
  share?: number;
}

export interface Share {
  variant: string;
  percent: number;
}

/** The ID prefix of the rules that hold individual targets. */
export const targetPrefix = "targets-";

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

const valueOf = (variant: VariantJson | undefined) => variant?.value ?? undefined;

const variantOf = (flag: FlagJson, key: string) => flag.variants?.find((v) => v.key === key);

/** isOn reports whether a variant has the value true. */
const isOn = (flag: FlagJson, key: string) => valueOf(variantOf(flag, key)) === true;

const idPart = (text: string) => text.replace(/[^A-Za-z0-9._]+/g, "-").replace(/^[^A-Za-z0-9]+|-+$/g, "");

/** givenName returns the ID of a rule if an author chose it, and "" if it was numbered by an import or derived from the first clause. */
export function givenName({ id = "", if: [first] = [] }: RuleJson): string {
  const stem = id.replace(/-\d+$/, "");
  const value = idPart(valueText(first?.values?.[0] ?? "")).slice(0, 60);
  const fromValue =
    (first?.attribute === "targetingKey" || first?.operator === "segment") &&
    [id, stem].some((name) => name === value || name === `not-${value}`);
  const fromAttribute = first?.attribute && id.startsWith(`${idPart(first.attribute)}-`);
  return fromValue || fromAttribute || /^(new:.*|(true|false|rule|all-users)?[\d.-]*)$/.test(id) ? "" : id;
}

/** audienceName names the users of a rule in a few words: its targets, segments or given name. It returns "" if it has none of these. */
function audienceName(rule: RuleJson): string {
  const [first, ...rest] = rule.if ?? [];
  if (rule.id?.startsWith(targetPrefix) && first?.attribute === "targetingKey") {
    return "individual targets";
  }
  const listed = rest.length === 0 && !first?.negate ? (first?.values ?? []).map(valueText) : [];
  if (first?.operator === "segment" && listed.length > 0) {
    return listed.join(", ");
  }
  return givenName(rule) || (first?.attribute === "targetingKey" && first.operator === "in" && listed.length <= 2 ? listed.join(", ") : "");
}

/** ruleName returns the label of a rule: its audience, its description, or else its clauses in quotes. */
export function ruleName(rule: RuleJson): string {
  const clauses = describeClauses(rule, 3).map((piece) =>
    piece === " " ? ", " : typeof piece === "string" ? piece : Object.values(piece).join(""),
  ); // a space separates values
  return audienceName(rule) || rule.description || (clauses.length > 0 ? `“${clauses.join("")}”` : rule.id || "for all users");
}

/** nameRules lists the audiences of up to two rules. It returns "" for more, and if a rule has no name or only a number. */
function nameRules(rules: RuleJson[]): string {
  const names = rules.length <= 2 ? rules.map(audienceName) : [];
  return names.some((name) => /^[\d., -]*$/.test(name)) ? "" : names.join(", ");
}

function summarizeBoolean(flag: FlagJson, served: Share[]): ServedSummary {
  const on = served.filter((s) => isOn(flag, s.variant)).reduce((sum, s) => sum + s.percent, 0);
  const winners = (flag.rules ?? []).filter((r) => shares(r.then).some((s) => isOn(flag, s.variant)));
  const losers = (flag.rules ?? []).filter((r) => shares(r.then).every((s) => !isOn(flag, s.variant)));
  if (on >= 100) {
    return {
      shape: "all",
      text:
        losers.length === 0
          ? "on"
          : nameRules(losers)
            ? `on, but not for ${nameRules(losers)}`
            : `on, except for ${counted(losers.length, "rule")}`,
    };
  }
  if (on > 0) {
    return { shape: "share", share: on, text: `${percent(on)} on${flag.rules?.length ? ` + ${counted(flag.rules.length, "rule")}` : ""}` };
  }
  const partly = winners.some((r) => shares(r.then).some((s) => !isOn(flag, s.variant))) ? "partly " : "";
  return winners.length > 0
    ? { shape: "some", text: nameRules(winners) ? `${nameRules(winners)} only` : `${partly}on for ${counted(winners.length, "rule")}` }
    : { shape: "none", text: "off" };
}

function formatShares(served: Share[]): string {
  const [first, ...rest] = served;
  if (!first) {
    return "the default in your code";
  }
  return rest.length === 0 ? first.variant : served.map((s) => `${s.variant} ${+s.percent.toFixed(3)}`).join(", ") + "\u00a0%";
}

/** withPercentage returns a split that gives the variant this percentage. The other variants keep their proportions. */
function withPercentage(flag: FlagJson, serve: ServeJson | undefined, variant: string, share: number): ServeJson {
  const others = shares(serve).filter((s) => s.variant !== variant);
  const rest = others.length > 0 ? others : [{ variant: flag.variants?.find((v) => v.key !== variant)?.key ?? "", percent: 100 }];
  const sum = rest.reduce((all, s) => all + s.percent, 0);
  return {
    split: {
      weights: [
        { variant, weight: share * 1000 },
        ...rest.map((s) => ({ variant: s.variant, weight: (s.percent * (100 - share) * 1000) / sum })),
      ],
    },
  };
}

/** replaceServe returns the flag with the serve of a rule replaced, or the default if no rule is given. */
const replaceServe = (flag: FlagJson, rule: string | undefined, next: (serve: ServeJson | undefined) => ServeJson): FlagJson =>
  rule
    ? { ...flag, rules: flag.rules?.map((r) => (r.id === rule ? { ...r, then: next(r.then) } : r)) }
    : { ...flag, default: next(flag.default) };

function applySchedule(flag: FlagJson, s: ScheduleJson): FlagJson {
  const variant = typeof s.targetValue === "string" ? s.targetValue : undefined;
  switch (s.action) {
    case "ENABLE":
    case "DISABLE":
      return { ...flag, enabled: s.action === "ENABLE" };
    case "SET_PERCENTAGE":
      return replaceServe(flag, s.rule, (serve) =>
        withPercentage(flag, serve, variant ?? flag.variants?.find((v) => v.key !== flag.off)?.key ?? "", Number(s.targetPercentage ?? 0)),
      );
    default:
      return flag.kind === "config" ? { ...flag, value: s.targetValue } : replaceServe(flag, s.rule, () => ({ variant }));
  }
}

/** applyOverrides returns the flag as it is currently served. Rollouts and active schedules override a definition without editing it. */
export function applyOverrides(declared: FlagJson, running: RolloutJson[], active: ScheduleJson[]): FlagJson {
  return running.reduce(
    (flag, { seat, candidate = "", weight, rings }) => {
      const moved = weight
        ? replaceServe(flag, /^rule:(.*)/.exec(seat ?? "")?.[1], (serve) => withPercentage(flag, serve, candidate, Number(weight)))
        : flag;
      return { ...moved, rules: [...(moved.rules ?? []), ...(rings ?? []).map((id) => ({ id, then: { variant: candidate } }))] };
    },
    active.reduce(applySchedule, declared),
  );
}

/** summarizeServed returns a summary of what the flag serves, including overrides. */
export function summarizeServed(state: FlagStateJson, running: RolloutJson[] = [], active: ScheduleJson[] = []): ServedSummary {
  const flag = applyOverrides(state.flag ?? {}, running, active);
  if (flag.archived) {
    return { shape: "none", text: "archived" };
  }
  if (state.killed) {
    const by = state.exposures?.find((e) => e.owner === "kill")?.by;
    return { shape: "killed", text: by?.kind === "system" ? "killed automatically" : by?.id ? `killed by ${by.id}` : "killed" };
  }
  if (flag.kind === "config") {
    return { shape: "value", text: valueText(flag.value) };
  }
  if (!flag.enabled) {
    return flag.type === "boolean" ? { shape: "none", text: "off" } : { shape: "value", text: flag.off || "the default in your code" };
  }
  const served = shares(flag.default);
  const experiment = state.exposures?.find((e) => e.owner?.startsWith("experiment/"))?.owner?.replace("/", " ");
  if (experiment) {
    const before = flag.type === "boolean" ? summarizeBoolean(flag, served).text : formatShares(served);
    return { shape: "some", text: `${before} + ${experiment}` };
  }
  if (flag.type === "boolean") {
    return summarizeBoolean(flag, served);
  }
  return {
    shape: "value",
    text: flag.rules?.length ? `${formatShares(served)} + ${counted(flag.rules.length, "rule")}` : formatShares(served),
  };
}

/**
 * unmetPrerequisite returns why no user meets the prerequisites of a flag, such as "payments is killed", or undefined if some users may.
 * servedOf applies a flag's overrides.
 */
export function unmetPrerequisite(
  flag: FlagJson,
  find: (key: string) => FlagStateJson | undefined,
  servedOf: (state: FlagStateJson) => FlagJson,
  visited = new Set<string>(),
): string | undefined {
  for (const { flag: key = "", variants = [] } of flag.prerequisites ?? []) {
    const state = find(key);
    if (!state) {
      return `${key} does not exist`;
    }
    const other = servedOf(state);
    const stopped = state.killed ? "killed" : other.archived ? "archived" : other.enabled ? "" : "turned off";
    if (stopped) {
      return `${key} is ${stopped}`;
    }
    // The variants of an experiment are not part of the flag's state.
    const inExperiment = state.exposures?.some((e) => e.owner?.startsWith("experiment/"));
    if (
      !inExperiment &&
      ![other.default, ...(other.rules ?? []).map((r) => r.then)].some(
        (serve) => shares(serve).some((s) => variants.includes(s.variant)) || variants.includes(serve?.split?.missing ?? ""),
      )
    ) {
      return `${key} never serves ${variants.join(" or ")}`;
    }
    const indirect = visited.has(key) ? undefined : unmetPrerequisite(other, find, servedOf, visited.add(key));
    if (indirect) {
      return indirect;
    }
  }
  return undefined;
}

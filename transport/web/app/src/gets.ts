// What people get from a flag, in words: "10 % on", "staff only", "killed by Ann". Not what a switch is set to.
import type { FlagJson, FlagStateJson, RuleJson, ServeJson, VariantJson } from "./api/hoist/v1/flag_pb";
import type { RolloutJson } from "./api/hoist/v1/rollout_pb";

/** The picture beside the words: the share itself, "only those a rule names", a value, or a kill. */
export type Shape = "none" | "all" | "share" | "some" | "value" | "killed";

export interface Gets {
  shape: Shape;
  text: string;
  /** In percent, for a share. */
  share?: number;
}

export interface Share {
  variant: string;
  percent: number;
}

export const percent = (p: number) => `${+p.toFixed(3)}\u00a0%`;

/** shareName is what a share is called. One without a variant goes on to the next rule. */
export const shareName = (variant: string) => variant || "what the next rule gives";

/** shares says how many of the people it is for get each variant. */
export function shares(serve: ServeJson | undefined): Share[] {
  if (serve?.split?.weights?.length) {
    return serve.split.weights.filter((w) => w.weight).map((w) => ({ variant: w.variant ?? "", percent: (w.weight ?? 0) / 1000 }));
  }
  return serve?.variant ? [{ variant: serve.variant, percent: 100 }] : [];
}

const valueOf = (variant: VariantJson | undefined) => variant?.value ?? undefined;

const variantOf = (flag: FlagJson, key: string) => flag.variants?.find((v) => v.key === key);

/** isOn tells whether a variant of a boolean flag means yes. */
const isOn = (flag: FlagJson, key: string) => valueOf(variantOf(flag, key)) === true;

/** name is how people call a rule: the segments it asks for, or its id. */
export function ruleName(rule: RuleJson): string {
  const segments = (rule.if ?? []).filter((c) => c.operator === "segment" && !c.negate).flatMap((c) => (c.values ?? []).map(String));
  return segments.length > 0 ? segments.join(", ") : rule.id || rule.description || "a rule";
}

function boolean(flag: FlagJson, served: Share[]): Gets {
  const on = served.filter((s) => isOn(flag, s.variant)).reduce((sum, s) => sum + s.percent, 0);
  const winners = (flag.rules ?? []).filter((r) => shares(r.then).some((s) => isOn(flag, s.variant)));
  const losers = (flag.rules ?? []).filter((r) => shares(r.then).every((s) => !isOn(flag, s.variant)));
  if (on >= 100) {
    return losers.length > 0 ? { shape: "all", text: `on, but not for ${losers.map(ruleName).join(", ")}` } : { shape: "all", text: "on" };
  }
  if (on > 0) {
    return { shape: "share", share: on, text: `${percent(on)} on` };
  }
  return winners.length > 0 ? { shape: "some", text: `${winners.map(ruleName).join(", ")} only` } : { shape: "none", text: "off" };
}

function several(served: Share[]): string {
  const [first, ...rest] = served;
  if (!first) {
    return "the value in your code";
  }
  return rest.length === 0 ? first.variant : served.map((s) => `${s.variant} ${+s.percent.toFixed(3)}`).join(", ") + "\u00a0%";
}

/** gets says what the people of an environment get. A rollout of the default moves its share. */
export function gets(state: FlagStateJson, rollout?: RolloutJson): Gets {
  const flag = state.flag ?? {};
  if (state.killed) {
    const by = state.exposures?.find((e) => e.owner === "kill")?.by;
    return { shape: "killed", text: by?.id ? `killed by ${by.id}` : "killed" };
  }
  if (flag.kind === "config") {
    return { shape: "value", text: typeof flag.value === "string" ? flag.value : JSON.stringify(flag.value ?? null) };
  }
  if (!flag.enabled) {
    return flag.type === "boolean" ? { shape: "none", text: "off" } : { shape: "value", text: flag.off || "the value in your code" };
  }
  let served = shares(flag.default);
  if (rollout?.seat === "default" && rollout.candidate && rollout.weight !== undefined) {
    const candidate = rollout.candidate;
    const left = 100 - Number(rollout.weight);
    const others = served.filter((s) => s.variant !== candidate);
    const before = others.reduce((sum, s) => sum + s.percent, 0);
    served = [{ variant: candidate, percent: Number(rollout.weight) }, ...others.map((s) => ({ ...s, percent: (s.percent * left) / before }))].filter((s) => s.percent > 0);
  }
  const experiment = state.exposures?.find((e) => e.owner?.startsWith("experiment/"))?.owner?.replace("/", " ");
  if (experiment) {
    const before = flag.type === "boolean" ? boolean(flag, served).text : several(served);
    return { shape: "some", text: `${before} + ${experiment}` };
  }
  if (flag.type === "boolean") {
    return boolean(flag, served);
  }
  const rules = [...new Set((flag.rules ?? []).flatMap((r) => shares(r.then)).map((s) => s.variant))].filter((v) => v && !served.some((s) => s.variant === v));
  return { shape: "value", text: [several(served), ...rules].join(", ") };
}

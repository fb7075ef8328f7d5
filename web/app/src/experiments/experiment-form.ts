// The state of the experiment form, and its conversion to and from an experiment.
import type { ExperimentArmJson, ExperimentJson } from "../api/hoist/v1/experiment_pb";
import type { FlagJson, FlagStateJson, ServeJson } from "../api/hoist/v1/flag_pb";
import { compactDuration } from "../settings/policy";
import { percent, ruleName } from "../shared/served";
import { parsePercent } from "../shared/values";

/** Audience is a part of a flag that an experiment or a rollout can split: its default or one rule. */
export interface Audience {
  controls: string;
  label: string;
  serve: ServeJson;
}

/** audiencesOf returns the audiences with what they get today. While targeting is off, that is the off variant. */
export function audiencesOf({ flag = {}, status }: FlagStateJson): Audience[] {
  const isOn = flag.enabled || status === "on"; // a schedule can turn a disabled flag on
  const served = (declared: ServeJson = {}) => (!isOn && flag.off ? { variant: flag.off } : declared);
  return [
    { controls: "default", label: flag.rules?.length ? "Users who match no rule" : "All users", serve: served(flag.default) },
    ...(flag.rules ?? []).map((r) => ({ controls: `rule:${r.id}`, label: `Users who match rule ${ruleName(r)}`, serve: served(r.then) })),
  ];
}

export const isComparable = (flag: FlagJson | undefined): boolean =>
  flag?.kind !== "config" && !flag?.archived && (flag?.variants?.length ?? 0) > 1;

/** ExperimentForm holds the fields as typed. */
export interface ExperimentForm {
  key: string;
  name: string;
  hypothesis: string;
  /** Empty selects the flag's default. */
  controls: string;
  /** Undefined selects the first variant other than the control. */
  variants?: string[];
  /** By variant. They apply only while they name exactly the compared variants; otherwise the weights are equal. */
  weights: ReadonlyMap<string, string>;
  metric: string;
  guardrails: string[];
  pauseOnGuardrail: boolean;
  traffic: string;
  group: string;
  splitBy: string;
  plannedUsers: string;
  plannedEnd: boolean;
  minDuration: string;
  covariate: string;
  breakdown: string;
}

export interface StepProps {
  form: ExperimentForm;
  update: (change: Partial<ExperimentForm>) => void;
}

export const toggle = (list: string[], item: string): string[] =>
  list.includes(item) ? list.filter((other) => other !== item) : [...list, item];

export function formOf(x: ExperimentJson = {}): ExperimentForm {
  const {
    key = "",
    name = "",
    hypothesis = "",
    controls = "",
    metric = "",
    guardrails = [],
    continueOnGuardrail = false,
    group = "",
    splitBy = "",
    plannedEnd = false,
    covariate = "",
  } = x;
  return {
    ...{ key, name, hypothesis, controls, metric, guardrails, group, splitBy, plannedEnd, covariate },
    pauseOnGuardrail: !continueOnGuardrail,
    variants: x.arms?.map((a) => a.variant ?? ""),
    weights: new Map(x.arms?.map((a) => [a.variant ?? "", String(a.weight)])),
    traffic: String(x.groupShare ?? 100),
    plannedUsers: String(x.plannedUsers ?? ""),
    minDuration: compactDuration(x.minDuration ?? ""),
    breakdown: x.breakdown?.join(", ") ?? "",
  };
}

/** weightsOf returns the compared variants, control first, with their typed weights. With equal weights, the control gets the remainder. */
export function weightsOf(form: ExperimentForm, flag: FlagJson, control: string): Map<string, string> {
  const others = (flag.variants ?? []).map((v) => v.key ?? "").filter((v) => v !== control);
  const variants = [control, ...(form.variants?.filter((v) => others.includes(v)) ?? others.slice(0, 1))];
  const typed = form.weights.size === variants.length && variants.every((v) => form.weights.has(v));
  const each = Math.floor(100_000 / variants.length);
  return new Map(
    variants.map((v, i) => [
      v,
      typed ? (form.weights.get(v) ?? "") : String((i === 0 ? 100_000 - each * (variants.length - 1) : each) / 1000),
    ]),
  );
}

export type FormErrors = Partial<Record<"weights" | "traffic" | "plannedUsers" | "breakdown", string>>;

const isPercentage = (value: number) => value > 0 && value <= 100;

function weightsError(arms: ExperimentArmJson[]): string | undefined {
  const invalid = arms.find((a) => !isPercentage(Number(a.weight)));
  if (invalid) {
    return `Invalid percentage for ${invalid.variant}: expected a number above 0 with at most three decimals.`;
  }
  const sum = arms.reduce((all, a) => all + Math.round(1000 * Number(a.weight)), 0);
  return arms.length > 0 && sum !== 100_000 ? `The percentages add up to ${percent(sum / 1000)}, not ${percent(100)}.` : undefined;
}

/** readForm returns the experiment that the form describes. It is valid only if errors has no value. */
export function readForm(
  form: ExperimentForm,
  key: string,
  weights: ReadonlyMap<string, string>,
): { experiment: ExperimentJson; errors: FormErrors } {
  const arms = [...weights].map(([variant, text]) => ({ variant, weight: parsePercent(text) }));
  const traffic = parsePercent(form.traffic);
  const planned = form.plannedUsers.trim();
  const breakdown = form.breakdown
    .split(",")
    .map((name) => name.trim())
    .filter(Boolean);
  const guardrails = form.guardrails.filter((metric) => metric !== form.metric);
  // The server allocates traffic only within a group, so an experiment without one gets its own.
  const group = form.group.trim() || (traffic < 100 ? key : "");
  const errors = {
    weights: weightsError(arms),
    traffic: isPercentage(traffic) ? undefined : "Invalid traffic percentage: expected a number above 0 and up to 100.",
    plannedUsers: !/^\d{0,9}$/.test(planned)
      ? "Invalid number of planned users: expected up to nine digits, without separators."
      : form.plannedEnd && !Number(planned)
        ? "A final test needs the number of planned users."
        : undefined,
    breakdown: breakdown.length > 3 ? "A breakdown takes at most three attributes." : undefined,
  };
  const experiment = {
    ...{ key, arms, guardrails, breakdown, group, name: form.name.trim(), hypothesis: form.hypothesis.trim(), metric: form.metric },
    ...{ splitBy: form.splitBy.trim(), covariate: form.covariate.trim(), plannedUsers: Number(planned), plannedEnd: form.plannedEnd },
    minDuration: form.minDuration.trim(),
    groupShare: group ? traffic : 0,
    continueOnGuardrail: !form.pauseOnGuardrail && guardrails.length > 0,
  };
  return { experiment, errors };
}

// Converts between rollout plans and the form that edits them.
import type { FlagJson, ServeJson } from "../api/hoist/v1/flag_pb";
import type { RolloutStepJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { type Audience, audiencesOf } from "../experiments/experiment-form";
import { type MetricForm, metricErrors, metricFormOf, metricsOf, type PlanMetric } from "./plan-metric";
import { parseSeconds } from "../shared/rollout-steps";
import { isFeature, shares } from "../shared/served";
import { parsePercent } from "../shared/values";

/** rolloutAudiences returns the default, and then the rules. A rollout that turns targeting on can control only the default. */
export const rolloutAudiences = (flag: FlagJson): Audience[] => audiencesOf({ flag }).slice(0, needsEnabling(flag) ? 1 : undefined);

/** defaultCandidate returns the variant to preselect. There is none if it would withdraw a feature, or decide between two features. */
export function defaultCandidate(flag: FlagJson, serve: ServeJson = {}): string | undefined {
  const candidates = (flag.variants ?? [])
    .map((v) => v.key)
    .filter((v) => v !== serve.variant && (flag.off ? v !== flag.off : isFeature(flag, v)));
  const served = shares(needsEnabling(flag) ? { variant: flag.default?.variant } : serve).map((s) => s.variant);
  const preferred = served.filter((v) => candidates.includes(v));
  return served.length === 2 && preferred.length === 2 ? undefined : (preferred[0] ?? candidates[0]);
}

/** defaultControls returns the audience to preselect: the first one that gets a split, or else the default. */
export const defaultControls = (flag: FlagJson = {}): string => rolloutAudiences(flag).find((a) => a.serve?.split)?.controls ?? "default";

/** needsEnabling reports whether a rollout also turns targeting on. It then moves the default from the off variant. */
export const needsEnabling = (flag: FlagJson = {}): boolean => flag.kind !== "config" && !flag.enabled;

/** Plan has the fields of a rollout plan that the form reads. The form keeps all others unchanged. */
export interface Plan {
  [field: string]: unknown;
  target?: { by?: string };
  rings?: { name: string; segments: string[]; weight?: number }[];
  onFailure?: string;
  analysis?: "none" | { args?: Record<string, string>; background?: { startingStep?: number; metrics?: PlanMetric[] } };
}

export const analysisOf = (plan: Plan | undefined) => (typeof plan?.analysis === "object" ? plan.analysis : {});

/** StepForm holds the typed fields of a step: an audience, and how long to wait there. */
export interface StepForm {
  /** The percentage of all users. A ring ignores it. */
  weight: string;
  /** The segment of a ring. It is undefined for a percentage. */
  segment?: string;
  /** A duration such as 10m. Empty means that the step waits for an approval. */
  wait: string;
}

const parseSteps = (text: string): StepForm[] =>
  text.split(", ").map((step) => {
    const [weight = "", wait = ""] = step.split(" ");
    return weight === "ring" ? { weight: "", segment: "", wait } : { weight, wait };
  });

export const presets = [
  { name: "Quick", about: "The built-in plan", steps: parseSteps("10 5m, 25 5m, 50 5m, 100 5m") },
  { name: "Gradual", about: "Starts at 1\u00a0%", steps: parseSteps("1 10m, 5 20m, 10 20m, 25 30m, 50 1h, 100 10m") },
  { name: "Careful", about: "Needs approval before 50\u00a0%", steps: parseSteps("1 4h, 2 4h, 5 8h, 10 8h, 25, 50 1d, 75 1d, 100 1h") },
  { name: "Rings", about: "Segments first, then all users", steps: parseSteps("ring 1d, 50 1d, 100 1h") },
] as const;

export interface PlanForm {
  /** Undefined if the form cannot express the steps of the base plan. They are then kept. */
  steps: StepForm[] | undefined;
  metrics: MetricForm[];
  onFailure: string;
  by: string;
  /** The plan that the form was filled from, and its steps as the form and as the server describe them. */
  base: { plan: Plan; steps?: StepForm[]; expanded: RolloutStepJson[] };
}

export const newPlanForm = (metrics: PlanMetric[] = []): PlanForm => ({
  steps: presets[0].steps,
  metrics: metrics.map(metricFormOf),
  onFailure: "rollback",
  by: "",
  base: { plan: {}, expanded: [] },
});

/** durationText formats seconds as a duration that parseSeconds reads. */
function durationText(seconds: number): string {
  const [size, unit] = (
    [
      [86_400, "d"],
      [3600, "h"],
      [60, "m"],
    ] as const
  ).find(([s]) => seconds % s === 0) ?? [1, "s"];
  return `${seconds / size}${unit}`;
}

/** stepFormsOf returns undefined unless the steps are pairs of an audience and a timed wait or a single approval. */
function stepFormsOf(plan: Plan, expanded: RolloutStepJson[]): StepForm[] | undefined {
  const forms: StepForm[] = [];
  for (let i = 0; i < expanded.length; i += 2) {
    const [raise, wait] = [expanded[i], expanded[i + 1]];
    const ring = plan.rings?.find((r) => r.name === raise?.names?.[0] && r.segments.length === 1 && r.weight === undefined);
    if (!(raise?.kind === "setWeight" || (raise?.kind === "setRing" && ring)) || !(wait?.holdSeconds || wait?.approvals === 1)) {
      return undefined;
    }
    forms.push({
      ...(ring ? { weight: "", segment: ring.segments[0] } : { weight: String(raise.weight ?? 0) }),
      wait: wait.holdSeconds ? durationText(Number(wait.holdSeconds)) : "",
    });
  }
  return plan.blueGreen || stepsError(forms) ? undefined : forms;
}

export function planFormOf(template: TemplateJson): PlanForm {
  const [plan, expanded] = [(template.plan ?? {}) as Plan, template.expandedSteps ?? []];
  const steps = stepFormsOf(plan, expanded);
  return {
    steps,
    metrics: (analysisOf(plan).background?.metrics ?? []).map(metricFormOf),
    onFailure: plan.onFailure ?? "rollback",
    by: plan.target?.by ?? "",
    base: { plan, steps, expanded },
  };
}

/** stepsError returns why the steps are invalid, or "" if they are valid. */
export function stepsError(steps: StepForm[]): string {
  let previous = 0;
  for (const [i, { weight, segment, wait }] of steps.entries()) {
    const value = segment === undefined ? parsePercent(weight) : previous;
    const problems = [
      segment === "" && "choose a segment.",
      segment && steps.findIndex((s) => s.segment === segment) < i && `an earlier step already has the segment ${segment}.`,
      Number.isNaN(value) && "enter a percentage with at most three decimals, such as 5 or 0.5.",
      segment === undefined && !(value > previous && value <= 100) && "percentages must increase with each step, up to 100\u00a0%.",
      wait.trim() && !(parseSeconds(wait) > 0) && `invalid duration “${wait.trim()}”. Use a number and a unit, such as 10m, 2h or 1d.`,
    ];
    const problem = problems.find(Boolean);
    if (problem) {
      return `Step ${i + 1}: ${problem}`;
    }
    previous = value;
  }
  return steps.length > 0 ? "" : "Add at least one step.";
}

/** expandSteps describes the steps as the server would. */
export function expandSteps(steps: StepForm[]): RolloutStepJson[] {
  let weight = 0;
  return steps.flatMap((s) => {
    weight = s.segment === undefined ? parsePercent(s.weight) : weight;
    return [
      s.segment === undefined ? { kind: "setWeight", weight } : { kind: "setRing", names: [s.segment], weight },
      s.wait.trim() ? { kind: "hold", holdSeconds: parseSeconds(s.wait), weight } : { kind: "approval", approvals: 1, weight },
    ];
  });
}

/** editedSteps returns the form's steps, or undefined while those of the base plan apply. */
const editedSteps = (form: PlanForm) => (form.steps === form.base.steps ? undefined : form.steps);

export function stepsOf(form: PlanForm): RolloutStepJson[] {
  const edited = editedSteps(form);
  return edited ? expandSteps(edited) : form.base.expanded;
}

/** planError returns the first reason why the form does not yield a plan, or "". */
export function planError(form: PlanForm): string {
  const errors = form.metrics.map((m, i) => {
    const [error] = m.selected ? Object.values(metricErrors(m)) : [];
    const ringError =
      m.selected &&
      m.provider === "outcomes" &&
      form.steps?.some((s) => s.segment) &&
      "A metric of tracked events needs randomly assigned users, so it cannot be used with rings.";
    return error ? `${m.base ? `Metric ${m.base.name}` : `Complete or remove metric ${i + 1}`}. ${error}` : ringError;
  });
  return (form.steps && stepsError(form.steps)) || errors.find(Boolean) || "";
}

function stepFields(steps: StepForm[]): Plan {
  const rings = steps.flatMap((s) => (s.segment ? [{ name: s.segment, segments: [s.segment] }] : []));
  return {
    generate: undefined,
    strategy: rings.length > 0 ? "rings" : undefined,
    rings: rings.length > 0 ? rings : undefined,
    steps: steps.flatMap((s) => [
      s.segment ? { setRing: s.segment } : { setWeight: parsePercent(s.weight) },
      s.wait.trim() ? { hold: `${parseSeconds(s.wait)}s` } : { approval: { count: 1 } },
    ]),
  };
}

/** planOf returns the plan of a valid form, without the fields that say what to roll out. */
export function planOf(form: PlanForm): Plan {
  const [edited, metrics, analysis] = [editedSteps(form), metricsOf(form.metrics), analysisOf(form.base.plan)];
  const background = metrics.length > 0 ? { ...(analysis.background ?? { startingStep: 1 }), metrics } : undefined;
  const addsRequests = metrics.some((m) => m.requests) && !analysis.background?.metrics?.some((m) => m.requests);
  return {
    // As in the built-in plan, a service with little traffic gets an hour to reach the minimum of requests.
    ...(addsRequests && { progressDeadline: "1h", onDeadline: "pause" }),
    ...form.base.plan,
    ...(edited && stepFields(edited)),
    target: form.by.trim() ? { by: form.by.trim() } : undefined,
    onFailure: form.onFailure === (form.base.plan.onFailure ?? "rollback") ? form.base.plan.onFailure : form.onFailure,
    analysis: background || stepsOf(form).some((s) => s.kind === "analysis") ? { ...analysis, background } : "none",
  };
}

/** Target is what a rollout changes. */
export interface Target {
  flag: string;
  /** "default" or "rule:ID". */
  controls: string;
  /** The variant of a flag, or else the value of a config. */
  variant?: string;
  value?: FlagJson["value"];
}

/** planFor returns the JSON of a plan that rolls out the target. */
export function planFor(plan: Plan, { flag, controls, variant, value }: Target): string {
  const name = flag.slice(0, 80); // the prefix of the rollout's ID
  return JSON.stringify({
    kind: "RolloutPlan",
    ...plan,
    name,
    flag,
    controls: variant === undefined ? undefined : controls,
    target: { ...plan.target, variant, value },
  });
}

/** reusableMetrics returns a plan's background metrics with its own arguments filled in, so that another plan can use them. */
export function reusableMetrics(plan: Plan | undefined): PlanMetric[] {
  const { args = {}, background } = analysisOf(plan);
  const fill = (_: string, value: unknown) =>
    typeof value === "string" ? value.replace(/\{\{ ?args\.([^ }]+) ?\}\}/g, (all, name: string) => args[name] ?? all) : value;
  return JSON.parse(JSON.stringify(background?.metrics ?? []), fill) as PlanMetric[];
}

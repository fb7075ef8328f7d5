// The metrics that a plan can use by name: those of earlier rollouts and of templates, and the event metrics.
import { api } from "../server/api";
import type { ExperimentJson, MetricJson } from "../api/hoist/v1/experiment_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { duration } from "../shared/format";
import { formatResult } from "../shared/measurements";
import { reusableMetrics } from "./plan";
import { canGuardRollout, metricOf, newMetricForm, type PlanMetric } from "./plan-metric";
import { displayName, formatValue, freeKey } from "../experiments/results";

export interface KnownMetric {
  metric: PlanMetric;
  /** The name to show, if it differs from the metric's. */
  title?: string;
  /** Where it is defined, such as "From the template standard". */
  origin: string;
  /** It is known to measure this flag, so a new plan starts with it. Any other metric may measure something else. */
  isPreselected?: boolean;
  /** The last value of an event metric among the users of the same flag. hoist counts events only during a rollout or an experiment. */
  last?: { value: string; where: string };
}

/** A list of rollouts has no plans, so each costs a request. */
const maxPlans = 20;

/** loadPlans returns the rollouts of the flag, and then the other rollouts that have further metrics, each newest first. */
async function loadPlans(environment: string, flagKey?: string): Promise<RolloutJson[]> {
  const { rollouts = [] } = await api.read("RolloutService/List", { environment });
  const names = new Set<string | undefined>();
  const own = rollouts.filter((r) => r.flag === flagKey).slice(0, maxPlans / 2);
  const wanted = [...own, ...rollouts.filter((r) => r.flag !== flagKey)].filter(({ flag, metrics = [] }) => {
    const before = names.size;
    metrics.forEach((m) => names.add(m.name));
    return names.size > before || flag === flagKey;
  });
  const load = async ({ id }: RolloutJson) => (await api.read("RolloutService/Get", { environment, id })).rollout ?? {};
  return Promise.all(wanted.slice(0, maxPlans).map(load));
}

/** lastValue returns an event metric's value for the control or the stable variant, from the newest experiment or rollout that has one. */
function lastValue(key: string, experiments: ExperimentJson[], rollouts: RolloutJson[]): KnownMetric["last"] {
  const inExperiments = experiments.flatMap((x) => {
    const { metric, arms = [] } = x.results?.metrics?.find((m) => m.metric?.key === key) ?? {};
    return arms[0]?.people ? [{ at: x.startedAt, value: formatValue(metric, arms[0]), where: "in this flag's last experiment" }] : [];
  });
  const inRollouts = rollouts.flatMap((r) => {
    const name = reusableMetrics(r.plan).find((m) => m.outcomes?.metric === key)?.name;
    const metric = r.metrics?.find((m) => m.name === name);
    const value = metric && formatResult(metric.measurements?.at(-1)?.stableResult, metric);
    return value ? [{ at: r.createdAt, value, where: "in this flag's last rollout" }] : [];
  });
  return [...inExperiments, ...inRollouts].sort((a, b) => Date.parse(b.at ?? "") - Date.parse(a.at ?? ""))[0];
}

/** loadKnownMetrics returns one metric for each name. Of several definitions, it takes that of the first source below. */
export async function loadKnownMetrics(
  environment: string,
  templates: TemplateJson[],
  outcomes: MetricJson[],
  flagKey?: string,
): Promise<KnownMetric[]> {
  const [rollouts, { experiments = [] }] = await Promise.all([
    loadPlans(environment, flagKey),
    api.read("ExperimentService/List", { environment }),
  ]);
  const isOfFlag = ({ flag }: { flag?: string }) => flag === flagKey;
  const sources = [
    ...rollouts.filter(isOfFlag).map(({ plan }) => ({ plan, origin: "From an earlier rollout of this flag", isPreselected: true })),
    ...templates.filter((t) => t.default).map(({ plan }) => ({ plan, origin: "From the default template", isPreselected: true })),
    ...templates.map(({ plan, key }) => ({ plan, origin: `From the template ${key}`, isPreselected: false })),
    ...rollouts.map(({ plan, flag }) => ({ plan, origin: `From the rollout of ${flag}`, isPreselected: false })),
  ];
  const planned = sources
    .flatMap(({ plan, ...source }) => reusableMetrics(plan).map((metric) => ({ metric, ...source })))
    .filter(({ metric }, i, all) => all.findIndex((other) => other.metric.name === metric.name) === i);
  const taken = new Set(planned.map(({ metric }) => metric.name));
  const events = outcomes.filter(canGuardRollout).map(({ key = "", ...m }) => ({
    metric: metricOf({ ...newMetricForm("outcomes"), outcome: key }, taken),
    ...planned.find((p) => p.metric.outcomes?.metric === key),
    title: displayName({ key, ...m }),
    origin: `Needs ${m.event} events from this flag's users. Each step lasts at least ${duration(m.window ?? "")}.`,
    last: lastValue(key, experiments.filter(isOfFlag), rollouts.filter(isOfFlag)),
  }));
  const others = [...planned.filter((p) => !p.metric.outcomes && !p.metric.requests), ...events];
  const inherited = planned.find((p) => p.metric.requests && p.isPreselected);
  const requests = {
    metric: inherited?.metric ?? { name: freeKey("requests", new Set(others.map((k) => k.metric.name)), "requests"), requests: {} },
    title: "Request health",
    origin: "The application must count its requests with a server SDK.",
    isPreselected: Boolean(inherited),
  };
  return [requests, ...others];
}

/** The built-in metric, which the form offers once pages that report their errors have read the flag. */
export const pageErrors: KnownMetric = {
  metric: { name: "page-errors", interval: "10s", outcomes: { metric: "hoist:page-errors" } },
  title: "Page errors",
  origin: "Compares the users with an uncaught error. It can take hours.",
};

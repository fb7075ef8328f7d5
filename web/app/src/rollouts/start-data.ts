// What the forms for rollouts and templates read from and write to the server, apart from the plan itself.
import { api } from "../server/api";
import type { MetricJson } from "../api/hoist/v1/experiment_pb";
import type { RolloutProbeJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { thawOf } from "../shared/freezes";
import { policyOf } from "../reviews/inbox";
import { planFor, type PlanForm, type Target } from "./plan";
import { isSameOutcome, outcomeMetricOf, type PlanMetric } from "./plan-metric";
import { launchesNeedApproval, write, writeAt } from "../server/write";
import { type KnownMetric, loadKnownMetrics } from "./known-metrics";

/** Catalog is what a plan in an environment can refer to. */
export interface Catalog {
  env: string;
  templates: TemplateJson[];
  sources: string[];
  outcomes: MetricJson[];
  known: KnownMetric[];
}

const listOutcomes = async (environment: string) => (await api.read("ExperimentService/ListMetrics", { environment })).metrics ?? [];

export async function loadCatalog(env: string, flagKey?: string): Promise<Catalog> {
  const [{ templates = [] }, { names = [] }, outcomes] = await Promise.all([
    api.read("TemplateService/List", { environment: env }),
    api.read("RolloutService/ListMetricSources", {}),
    listOutcomes(env),
  ]);
  return { env, templates, sources: names, outcomes, known: await loadKnownMetrics(env, templates, outcomes, flagKey) };
}

/**
 * createOutcomeMetrics creates an experiment metric for each new event, unless an equal one exists, and returns a form that refers to them.
 */
export async function createOutcomeMetrics(environment: string, form: PlanForm): Promise<PlanForm> {
  const metrics = [];
  for (const m of form.metrics) {
    if (m.selected && m.provider === "outcomes" && !m.outcome) {
      const known = await listOutcomes(environment);
      const metric = outcomeMetricOf(m, new Set(known.map((k) => k.key ?? "")));
      const equal = known.find((k) => isSameOutcome(k, metric));
      if (!equal) {
        await write("ExperimentService/PutMetric", { environment, metric, write: { expectedRevision: "0" } });
      }
      metrics.push({ ...m, outcome: (equal ?? metric).key ?? "" });
    } else {
      metrics.push(m);
    }
  }
  return { ...form, metrics };
}

/** tryMetric makes a dry run of a rollout with one metric, whose steps any policy allows. */
export function tryMetric(
  environment: string,
  target: Target,
  metric: PlanMetric,
  { args, enable, asRequest }: { args?: Record<string, string>; enable: boolean; asRequest?: boolean },
) {
  const step = Math.max(1, Math.floor(Number(policyOf(environment)?.maxStep || 100)));
  const maxRaises = 99; // a plan has at most 200 steps
  const weights = Array.from({ length: Math.min(maxRaises, Math.ceil(100 / step)) }, (_, i) => Math.min(100, (i + 1) * step));
  const plan = planFor(
    {
      // The plan may supersede a paused rollout, so it begins without a raise.
      steps: [{ hold: "1h" }, ...weights.flatMap((setWeight) => [{ setWeight }, { hold: "1h" }])],
      analysis: { args, background: { startingStep: 1, metrics: [metric] } },
    },
    target,
  );
  const request = { environment, plan, enable, supersede: true, write: { dryRun: true } };
  const thaw = thawOf(environment, target.flag);
  const startAt = thaw > Date.now() ? new Date(Date.now() + 3_600_000).toISOString() : undefined; // a freeze rejects an immediate start
  return writeAt(startAt, "RolloutService/Start", request, { title: "Validation", always: asRequest });
}

export interface QueryRunner {
  /** Runs the query of a metric once. It rejects with the reason if the server did not run it. */
  run: (metric: PlanMetric) => Promise<RolloutProbeJson>;
  /** Changes with the arguments of the queries, which makes earlier results obsolete. */
  subject: string;
  runsNewQueries: boolean;
}

/**
 * queryRunner runs queries through a dry run of a start, which also measures the stable variant. Where a rollout needs approval,
 * the server runs only the queries of templates and earlier rollouts.
 */
export function queryRunner(environment: string, target: Target, args: Record<string, string>, enable: boolean): QueryRunner {
  const run = async (metric: PlanMetric) => {
    const { probes, proposed } = await tryMetric(environment, target, metric, { args, enable });
    const probe = probes?.find((p) => p.name === `metric ${metric.name}`);
    if (!probe) {
      throw new Error(
        proposed
          ? `A new query runs only after the rollout has been approved in ${environment}.`
          : "The server did not run the query, because you cannot start this rollout directly.",
      );
    }
    return probe;
  };
  return { run, runsNewQueries: !launchesNeedApproval(environment), subject: JSON.stringify([target.controls, target.variant, args]) };
}

// What the forms for rollouts and templates read from and write to the server, apart from the plan itself.
import { api } from "../api";
import type { MetricJson } from "../api/hoist/v1/experiment_pb";
import type { RolloutProbeJson, TemplateStartJson } from "../api/hoist/v1/rollout_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { planFor, type PlanForm, reusableMetrics, type Target } from "../plan";
import { isSameOutcome, outcomeMetricOf, type PlanMetric } from "../plan-metric";
import { environments } from "../store";
import { write } from "../write";

/** Catalog is what a plan in an environment can refer to. */
export interface Catalog {
  env: string;
  templates: TemplateJson[];
  sources: string[];
  outcomes: MetricJson[];
}

const listOutcomes = async (environment: string) => (await api.read("ExperimentService/ListMetrics", { environment })).metrics ?? [];

export async function loadCatalog(env: string): Promise<Catalog> {
  const [{ templates = [] }, { names = [] }, outcomes] = await Promise.all([
    api.read("TemplateService/List", { environment: env }),
    api.read("RolloutService/ListMetricSources", {}),
    listOutcomes(env),
  ]);
  return { env, templates, sources: names, outcomes };
}

/** loadRecentMetrics returns the metrics of the environment's five latest rollouts, newest first. */
export async function loadRecentMetrics(environment: string): Promise<PlanMetric[]> {
  const { rollouts = [] } = await api.read("RolloutService/List", { environment });
  const details = await Promise.all(rollouts.slice(0, 5).map(({ id }) => api.read("RolloutService/Get", { environment, id })));
  return details
    .flatMap((d) => reusableMetrics(d.rollout?.plan))
    .filter((m, i, all) => all.findIndex((other) => other.name === m.name) === i);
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
        await write("ExperimentService/PutMetric", { environment, metric });
      }
      metrics.push({ ...m, outcome: (equal ?? metric).key ?? "" });
    } else {
      metrics.push(m);
    }
  }
  return { ...form, metrics };
}

export interface QueryRunner {
  /** Runs the query of a metric once. It rejects with the reason if the server did not run it. */
  run: (metric: PlanMetric) => Promise<RolloutProbeJson>;
  /** Changes with the arguments of the queries, which makes earlier results obsolete. */
  subject: string;
}

/**
 * queryRunner runs queries through a dry run of a start. No user has the new variant yet, so it also measures the stable one. Where only
 * templates start without approval, the server runs only a template's own queries.
 */
export function queryRunner(
  environment: string,
  target: Target,
  args: Record<string, string>,
  template: TemplateStartJson | undefined,
  enable: boolean,
): QueryRunner {
  const policy = environments.value.find((e) => e.key === environment)?.policy;
  const run = async (metric: PlanMetric) => {
    const metrics = [{ ...metric, guardStable: !metric.scope }];
    const plan = planFor(
      {
        generate: { linear: { step: Math.max(1, Number(policy?.maxStep || 100)) }, hold: "1h" },
        analysis: { args, background: { startingStep: 1, metrics } },
      },
      target,
    );
    const start = template && policy?.rollouts === "templates" ? { fromTemplate: template } : { plan };
    const { probes, proposed } = await write(
      "RolloutService/Start",
      { environment, ...start, enable, supersede: true, write: { dryRun: true } },
      "Validation",
    );
    const probe = probes?.find((p) => p.name === `metric ${metric.name}`);
    if (!probe) {
      throw new Error(
        proposed
          ? `Queries cannot run before the start, because this rollout needs approval in ${environment}.`
          : "The server did not run the query, because you cannot start this rollout directly.",
      );
    }
    return probe;
  };
  return { run, subject: JSON.stringify([target.controls, target.variant, args]) };
}

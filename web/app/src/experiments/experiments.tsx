// The list of experiments and metrics.
import { api } from "../server/api";
import type { ExperimentJson, MetricJson } from "../api/hoist/v1/experiment_pb";
import { href, query, screen } from "../shared/address";
import { type Loaded, useLoaded } from "../server/loaded";
import { ActionButton } from "../parts/act";
import { Icon, When } from "../parts/basics";
import { openDialog, toast } from "../parts/dialog";
import { LoadState } from "../parts/load-state";
import { splitVerdict, describeMetric, displayName } from "./results";
import { shownMetric } from "../shared/shown-objects";
import { environment, currentEnv } from "../server/store";
import { write } from "../server/write";
import { State } from "./experiment";
import { editMetric } from "./metric-editor";

export interface ExperimentData {
  experiments: ExperimentJson[];
  metrics: MetricJson[];
}

/** useExperiments loads the experiments and metrics of an environment, and reloads them when its revision changes. */
export function useExperiments(env: string): Loaded<ExperimentData> {
  const load = async () => {
    const [{ experiments = [] }, { metrics = [] }] = await Promise.all([
      api.read("ExperimentService/List", { environment: env }),
      api.read("ExperimentService/ListMetrics", { environment: env }),
    ]);
    return { experiments, metrics };
  };
  return useLoaded(load, env, environment.value?.revision);
}

function dropMetric(env: string, m: MetricJson, then: () => void): void {
  openDialog({
    title: `Delete ${displayName(m)}?`,
    text: "Experiments that have started keep their copy of the metric.",
    action: "Delete",
    danger: true,
    shows: [shownMetric(env, m)],
    act: async () => {
      await write("ExperimentService/DeleteMetric", { environment: env, key: m.key });
      toast.value = { text: `Deleted: ${displayName(m)}` };
      then();
    },
  });
}

function Metrics({ env, known, again }: { env: string; known: ExperimentData; again: () => void }) {
  return (
    <section class="stack" aria-labelledby="metrics">
      <div class="head">
        <h2 id="metrics">Metrics</h2>
        <span class="muted small">What experiments measure for each user</span>
        <div class="btns">
          <ActionButton verb="metric.put" env={env} onClick={() => editMetric(env, known.metrics, undefined, again)}>
            <Icon name="plus" />
            New metric
          </ActionButton>
        </div>
      </div>
      {known.metrics.length === 0 ? (
        <p class="muted">No metrics yet. A metric counts an event that your application reports, such as a purchase.</p>
      ) : (
        <table class="table">
          <thead>
            <tr>
              <th scope="col">Metric</th>
              <th scope="col">Definition</th>
              <th scope="col" class="who">
                Used by
              </th>
              <th scope="col">
                <span class="hide">Actions</span>
              </th>
            </tr>
          </thead>
          <tbody>
            {known.metrics.map((m) => (
              <tr key={m.key}>
                <th scope="row">{displayName(m)}</th>
                <td>{describeMetric(m)}</td>
                <td class="who">
                  {known.experiments
                    .filter((x) => x.metric === m.key || x.guardrails?.includes(m.key ?? ""))
                    .map(displayName)
                    .join(", ") || <span class="muted">unused</span>}
                </td>
                <td class="num">
                  <ActionButton
                    verb="metric.put"
                    env={env}
                    class="btn quiet"
                    label={`Edit ${displayName(m)}`}
                    onClick={() => editMetric(env, known.metrics, m, again)}
                  >
                    Edit
                  </ActionButton>
                  <ActionButton
                    verb="metric.delete"
                    env={env}
                    class="btn quiet"
                    label={`Delete ${displayName(m)}`}
                    onClick={() => dropMetric(env, m, again)}
                  >
                    Delete
                  </ActionButton>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

export function Experiments() {
  const env = currentEnv();
  const loaded = useExperiments(env);
  const { data: known, reload: again } = loaded;
  const archive = query.value.has("archived");
  const archived = known?.experiments.filter((x) => x.state === "ARCHIVED").length ?? 0;
  const list = known?.experiments.filter((x) => (x.state === "ARCHIVED") === archive) ?? [];
  return (
    <>
      <div class="title">
        <div>
          <h1>Experiments</h1>
          <p>A/B tests split users between variants and compare a metric.</p>
        </div>
        <div class="btns">
          <ActionButton verb="experiment.put" env={env} class="btn primary" href={screen({ compare: "" })}>
            Create experiment
          </ActionButton>
        </div>
      </div>
      <LoadState of={loaded} what="experiments" />
      {known && (
        <div class="stack wide">
          <section class="stack" aria-label="Experiments">
            {archived > 0 && (
              <nav class="filters" aria-label="Archive">
                <div class="seg">
                  <a href={href({ archived: undefined })} aria-current={archive ? undefined : "true"}>
                    Open
                  </a>
                  <a href={href({ archived: "1" })} aria-current={archive ? "true" : undefined}>
                    Archived <span class="muted">{archived}</span>
                  </a>
                </div>
              </nav>
            )}
            {list.length === 0 ? (
              <div class="empty">
                <h3>No experiments in {env}</h3>
                <p class="muted">Create an experiment to find out which variant of a flag performs better.</p>
                <code class="small">hoist experiment create colour --flag button --split red,blue --metric sales</code>
              </div>
            ) : (
              <table class="table">
                <thead>
                  <tr>
                    <th scope="col">Experiment</th>
                    <th scope="col">Result</th>
                    <th scope="col">State</th>
                    <th scope="col" class="who">
                      Since
                    </th>
                  </tr>
                </thead>
                <tbody>
                  {list.map((x) => {
                    const { says, why } = splitVerdict(x);
                    return (
                      <tr key={x.key}>
                        <th scope="row">
                          <a href={screen({ experiment: x.key })}>{displayName(x)}</a>
                          {displayName(x) !== x.flag && <span class="muted small what">{x.flag}</span>}
                        </th>
                        <td>
                          {x.state === "DRAFT" ? <span class="muted">none yet</span> : says}{" "}
                          <span class="small muted who verdict-reason">{why}</span>
                        </td>
                        <td>
                          <State x={x} />
                        </td>
                        <td class="who">
                          <When at={x.since} />
                        </td>
                      </tr>
                    );
                  })}
                </tbody>
              </table>
            )}
          </section>
          <Metrics env={env} known={known} again={again} />
        </div>
      )}
    </>
  );
}

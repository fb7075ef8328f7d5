// The step of the experiment form that chooses the primary metric and the guardrail metrics.
import type { MetricJson } from "../api/hoist/v1/experiment_pb";
import { type StepProps, toggle } from "./experiment-form";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { describeMetric, displayName } from "./results";
import { editMetric } from "./metric-editor";

export function MetricsStep({
  env,
  metrics,
  reload,
  form,
  update,
}: StepProps & { env: string; metrics: MetricJson[]; reload: () => void }) {
  return (
    <>
      <p class="small muted">The primary metric decides the experiment. Guardrail metrics must not get worse.</p>
      {metrics.length > 0 && (
        <table class="table guards">
          <thead>
            <tr>
              <th scope="col">Primary</th>
              <th scope="col">Guardrail</th>
              <th scope="col">Metric</th>
              <th scope="col" class="who">
                Definition
              </th>
            </tr>
          </thead>
          <tbody>
            {metrics.map((m) => (
              <tr key={m.key}>
                <td>
                  <input
                    type="radio"
                    name="decides"
                    aria-label={`Use ${displayName(m)} as the primary metric`}
                    checked={m.key === form.metric}
                    onChange={() => update({ metric: m.key })}
                  />
                </td>
                <td>
                  {m.key !== form.metric && (
                    <input
                      type="checkbox"
                      aria-label={`Use ${displayName(m)} as a guardrail`}
                      checked={form.guardrails.includes(m.key ?? "")}
                      onChange={() => update({ guardrails: toggle(form.guardrails, m.key ?? "") })}
                    />
                  )}
                </td>
                <th scope="row">{displayName(m)}</th>
                <td class="who">{describeMetric(m)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {form.guardrails.some((key) => key !== form.metric) && (
        <label class="inline">
          <input type="checkbox" checked={form.pauseOnGuardrail} onChange={() => update({ pauseOnGuardrail: !form.pauseOnGuardrail })} />
          Pause the experiment if a guardrail is proven worse
        </label>
      )}
      <div class="btns">
        <ActionButton verb="metric.put" env={env} class="btn quiet" onClick={() => editMetric(env, metrics, undefined, reload)}>
          <Icon name="plus" />
          New metric
        </ActionButton>
      </div>
    </>
  );
}

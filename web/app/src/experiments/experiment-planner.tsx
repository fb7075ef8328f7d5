// The sample size calculator. The server simulates the test, as `hoist experiment plan` does.
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { ExperimentSizeJson, MetricJson, PlanExperimentRequestJson, PlanExperimentResponseJson } from "../api/hoist/v1/experiment_pb";
import { counted } from "../shared/format";
import { errorText } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { percent } from "../shared/served";
import { numberIn } from "../shared/values";

interface Field {
  name: "rate" | "mean" | "stddev" | "change" | "days" | "usersPerDay" | "correlation";
  label: string;
  hint: string;
  optional?: boolean;
}

/**
 * fieldsOf returns the inputs that a metric needs. A cap makes the distribution of a mean depend on the percentage of users with a value.
 */
function fieldsOf(isMean: boolean, capped: boolean, byDays: boolean): Field[] {
  const rate: Field = { name: "rate", label: "Baseline rate, in percent", hint: "Users who have the event today.", optional: isMean };
  const mean: Field[] = [
    { name: "mean", label: "Baseline mean", hint: "Per user, including users without the event." },
    { name: "stddev", label: "Standard deviation", hint: "Of the same values, before any cap." },
  ];
  return [
    ...(isMean ? [...mean, ...(capped ? [rate] : [])] : [rate]),
    byDays
      ? { name: "days", label: "Duration, in days", hint: "How long the experiment may run." }
      : { name: "change", label: "Minimum detectable effect", hint: "In percent of the baseline: 10 means 4.4 instead of 4." },
    { name: "usersPerDay", label: "New users per day", hint: "Users who enter the experiment, in all variants.", optional: !byDays },
    { name: "correlation", label: "Correlation", hint: "Of the covariate with the metric, such as 0.6.", optional: true },
  ];
}

const designs = [
  { name: "sequential", label: "Sequential test" },
  { name: "tuned", label: "Tuned to the planned users" },
  { name: "plannedEnd", label: "With a final test" },
] as const;

function formatDuration({ users = 0 }: ExperimentSizeJson, perDay: number): string {
  const days = users / perDay;
  if (!perDay) {
    return "–";
  }
  if (days > 3650) {
    return "over ten years";
  }
  return days < 1 ? counted(Math.ceil(24 * days), "hour") : counted(Math.round(days), "day");
}

interface Props {
  env: string;
  metric: MetricJson | undefined;
  /** The percentages of the variants, control first. */
  weights: number[];
  use: (plannedUsers: string, plannedEnd: boolean) => void;
}

export function Planner({ env, metric, weights, use }: Props) {
  const treatments = weights.length - 1;
  const unequal = Math.max(...weights) - Math.min(...weights) > 0.01;
  const [typed, setTyped] = useState<Partial<Record<Field["name"], string>>>({});
  const [byDays, setByDays] = useState(false);
  const [busy, setBusy] = useState(false);
  const [last, setLast] = useState<{
    inputs: string;
    request?: PlanExperimentRequestJson;
    plan?: PlanExperimentResponseJson;
    error?: string;
  }>();
  const isMean = metric?.kind === "mean" || metric?.kind === "count";
  const fields = fieldsOf(isMean, Boolean(metric?.cap), byDays);
  const inputs = JSON.stringify([typed, byDays, weights, isMean, metric?.cap]);
  // A result is shown only for its own inputs.
  const { request, plan, error } = last?.inputs === inputs ? last : { request: undefined, plan: undefined, error: undefined };
  const calculate = async (e: Event) => {
    e.preventDefault();
    if (busy) {
      return;
    }
    setBusy(true);
    try {
      const numbers = fields
        .filter((f) => !f.optional || typed[f.name]?.trim())
        .map((f) => [f.name, numberIn(f.label, typed[f.name] ?? "")] as const);
      const next = { environment: env, treatments, weights: unequal ? weights : [], cap: metric?.cap, ...Object.fromEntries(numbers) };
      setLast({ inputs, request: next, plan: await api.read("ExperimentService/Plan", next) });
    } catch (err) {
      setLast({ inputs, error: errorText(err) });
    }
    setBusy(false);
  };
  return (
    <form class="panel stack" aria-label="Sample size calculator" onSubmit={calculate}>
      <div class="field-row">
        <div class="field">
          <label for="plan-goal">Solve for</label>
          <select id="plan-goal" value={byDays ? "effect" : "size"} onChange={(e) => setByDays(e.currentTarget.value === "effect")}>
            <option value="size">Sample size</option>
            <option value="effect">Detectable effect</option>
          </select>
        </div>
        {fields.map(({ name, label, hint, optional }) => (
          <TextField
            key={name}
            id={`plan-${name}`}
            label={optional ? `${label} (optional)` : label}
            hint={hint}
            required={!optional}
            value={typed[name] ?? ""}
            change={(text) => setTyped({ ...typed, [name]: text })}
          />
        ))}
      </div>
      <div class="btns">
        <button class="btn" aria-busy={busy}>
          Calculate
        </button>
        <span class="small muted">
          For 80 % power, a 5 % error rate and {treatments + 1} variants with{" "}
          {unequal ? weights.map((w) => percent(w)).join(", ") : "equal percentages"}.
          {Boolean(metric?.cap) && " The effect of the cap is an approximation."}
        </span>
      </div>
      <ErrorMessage text={error} />
      <div aria-live="polite">
        {plan && (
          <table class="table wraps">
            <thead>
              <tr>
                <th scope="col">Design</th>
                <th scope="col" class="num">
                  Users
                </th>
                <th scope="col" class="num who">
                  Per variant
                </th>
                <th scope="col" class="num">
                  {byDays ? "Effect" : "Duration"}
                </th>
                <th scope="col">
                  <span class="hide">Actions</span>
                </th>
              </tr>
            </thead>
            <tbody>
              {designs.map(({ name, label }) => {
                const { users = 0, change } = plan[name] ?? {};
                return (
                  <tr key={name}>
                    <th scope="row">{label}</th>
                    <td class="num">{users.toLocaleString("en")}</td>
                    <td class="num who">
                      {unequal
                        ? weights.map((w) => Math.round((users * w) / 100).toLocaleString("en")).join(" : ")
                        : (users / (treatments + 1)).toLocaleString("en")}
                    </td>
                    <td class="num">
                      {byDays ? `+${percent(Number(change))}` : formatDuration({ users }, Number(request?.usersPerDay ?? 0))}
                    </td>
                    <td class="num">
                      <button
                        class="btn"
                        type="button"
                        aria-label={`Use: ${label}`}
                        onClick={() => use(name === "sequential" ? "" : String(users), name === "plannedEnd")}
                      >
                        Use
                      </button>
                    </td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        )}
      </div>
    </form>
  );
}

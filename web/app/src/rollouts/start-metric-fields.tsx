// The fields of one metric. There is no confirm button: a metric is part of the plan as soon as it is added.
import type { ComponentChildren } from "preact";
import { capitalized, duration } from "../shared/format";
import { unitSymbol } from "../shared/measurements";
import { CheckField } from "../parts/choices";
import { TextField } from "../parts/fields";
import { canGuardRollout, eventSenders, hasLimit, isQuery, metricErrors, type MetricForm, withUnit } from "./plan-metric";
import { differences } from "./plan-requests";
import { displayName } from "../experiments/results";
import type { Catalog } from "./start-data";

const exampleSeries = 'flag_request_seconds_count{flag="{{args.flag}}", variant="{{args.cohort}}"';
const exampleQuery = `(sum(increase(${exampleSeries}, code=~"5.."}[5m])) or vector(0)) / (sum(increase(${exampleSeries}}[5m])) >= 100)`;

const units: [string, string][] = [
  ["", "None"],
  ["ratio", "% (the query returns 0 to 1)"],
  ["%", "% (the query returns 0 to 100)"],
  ["s", "Seconds"],
  ["ms", "Milliseconds"],
  ["/s", "Per second"],
];

const cohorts: [MetricForm["cohorts"], label: string, hint: string][] = [
  ["both", "Both variants", "If the stable variant is beyond the limit too, the rollout pauses instead of rolling back."],
  ["candidate", "New variant only", "During the rollout, only the new variant is checked against the limit."],
  ["all", "All users together", "At a low percentage, the other users dilute a problem of the new variant."],
];

interface Props {
  form: MetricForm;
  catalog: Catalog;
  change: (changes: Partial<MetricForm>) => void;
  /** Marks empty fields too. It is set once the user has tried to submit. */
  showMissing: boolean;
  /** Shown below the query. */
  children: ComponentChildren;
}

type TextName = "name" | "address" | "query" | "path" | "jsonPath" | "limit" | "failures" | "interval" | "event" | "window" | "minRequests";
type ChoiceName = "source" | "stays" | "unit" | "cohorts" | "outcome" | "good" | "from";

export function MetricFields({ form, catalog, change, showMissing, children }: Props) {
  const errors = metricErrors(form);
  const id = (name: string) => `metric-${form.id}-${name}`;
  const text = (name: TextName, label: string, more: { placeholder?: string; hint?: string; rows?: number } = {}) => (
    <TextField
      key={name}
      id={id(name)}
      label={label}
      spellcheck={false}
      {...more}
      value={form[name]}
      error={showMissing || form[name] ? errors[name] : undefined}
      change={(typed) => change({ [name]: typed })}
    />
  );
  const choice = (name: ChoiceName, label: string, options: [string, string, ...string[]][], hint?: string) => (
    <div class="field" key={name}>
      <label for={id(name)}>{label}</label>
      <select
        id={id(name)}
        value={form[name]}
        aria-describedby={hint && `${id(name)}-hint`}
        onChange={(e) => change(name === "unit" ? withUnit(form, e.currentTarget.value) : { [name]: e.currentTarget.value })}
      >
        {[...options, ...(options.some(([value]) => value === form[name]) ? [] : [[form[name], form[name] || "Address"]])].map(
          ([value, words]) => (
            <option key={value} value={value}>
              {words}
            </option>
          ),
        )}
      </select>
      {hint && (
        <p class="small muted" id={`${id(name)}-hint`}>
          {hint}
        </p>
      )}
    </div>
  );
  if (form.provider === "requests") {
    return (
      <>
        <fieldset class="field" aria-describedby={id("allow-hint")}>
          <legend class="label">Allow intended differences</legend>
          {[...differences].map(([name, words]) => (
            <CheckField
              key={name}
              id={id(`allow-${name}`)}
              label={capitalized(words)}
              value={form.allow.includes(name)}
              change={(on) => change({ allow: on ? [...form.allow, name] : form.allow.filter((other) => other !== name) })}
            />
          ))}
          <p class="small muted" id={id("allow-hint")}>
            An allowed difference does not stop the rollout. Failed and hanging requests are always compared.
          </p>
        </fieldset>
        {text("minRequests", "Minimum requests", {
          placeholder: "100",
          hint: "The number of requests that the new variant needs at each step.",
        })}
      </>
    );
  }
  if (form.provider === "outcomes") {
    const usable = catalog.outcomes.filter(canGuardRollout);
    const chosen = usable.find((m) => m.key === form.outcome);
    const hint =
      chosen &&
      `Counts the event ${chosen.event} for ${duration(chosen.window ?? "")} after a user's first exposure. ` +
        `Each step lasts at least that long.`;
    return (
      <>
        <p class="small muted">
          hoist compares how many users of each variant have the event, and fails the metric if the new variant is significantly worse.
          Report the event with the SDK's track call.
        </p>
        {usable.length + form.outcome.length > 0 &&
          choice(
            "outcome",
            "Metric",
            [["", "New metric for an event"], ...usable.map((m): [string, string] => [m.key ?? "", displayName(m)])],
            hint,
          )}
        {!form.outcome && (
          <div class="plan-fields">
            {text("event", "Event", { placeholder: "For example, checkout-error" })}
            {choice("good", "The event is", [
              ["down", "Bad, such as an error"],
              ["up", "Good, such as a purchase"],
            ])}
            {choice("from", "Sent by", eventSenders)}
            {text("window", "Window", { hint: "How long a user's events count. Each step lasts at least that long." })}
          </div>
        )}
        <label class="plan-check">
          <input type="checkbox" checked={form.zeroIsHealthy} onChange={(e) => change({ zeroIsHealthy: e.currentTarget.checked })} />
          <span>
            Continue even if the event never arrives. Otherwise the rollout waits for it, because a misspelt name looks like zero errors.
          </span>
        </label>
      </>
    );
  }
  const web = form.provider === "web";
  const cohortHint = "{{args.cohort}} is replaced by the variant, and {{args.flag}} by the flag's key.";
  const addressHint =
    catalog.sources.length === 0 ? "The servers have no named metric sources. An operator can define them in metrics_file." : undefined;
  return (
    <>
      <div class="plan-fields">
        {text("name", "Name", { placeholder: "For example, error-rate" })}
        {isQuery(form) &&
          (catalog.sources.length > 0 || form.source) &&
          choice(
            "source",
            "Metric source",
            catalog.sources.map((name) => [name, name]),
          )}
        {form.provider === "prometheus" &&
          !form.source &&
          text("address", "Prometheus address", { placeholder: "For example, http://prometheus:9090", hint: addressHint })}
      </div>
      {form.provider === "prometheus" &&
        text("query", "Query", {
          rows: 2,
          placeholder: `For example, ${exampleQuery}`,
          hint: cohortHint,
        })}
      {web &&
        (form.source
          ? text("path", "Path", { placeholder: "For example, /health?variant={{args.cohort}}", hint: cohortHint })
          : text("address", "URL", { placeholder: "For example, https://example.com/health?variant={{args.cohort}}", hint: cohortHint }))}
      <div class="plan-fields">
        {web && text("jsonPath", "JSON path", { placeholder: "For example, $.errorRate" })}
        {isQuery(form) && choice("cohorts", "Measure", cohorts, cohorts.find(([value]) => value === form.cohorts)?.[2])}
        {choice("unit", "Unit", units)}
      </div>
      {children}
      <div class="plan-fields narrow">
        {!form.base &&
          choice("stays", "Must stay", [
            ["below", "below"],
            ["above", "above"],
          ])}
        {hasLimit(form) && text("limit", `${form.base ? `Must stay ${form.stays}` : "Limit"}${form.unit && ` (${unitSymbol(form.unit)})`}`)}
        {text("failures", "Tolerated failures")}
        {text("interval", "Interval")}
      </div>
    </>
  );
}

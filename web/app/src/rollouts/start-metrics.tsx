// The metrics of a plan: a table of the existing ones, and a panel for each that is being edited.
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { RolloutProbeJson } from "../api/hoist/v1/rollout_pb";
import { formatResult, isBeyond, metricLimit, numberOf, unitSymbol } from "../shared/measurements";
import { capitalized, counted } from "../shared/format";
import { ActionMenu } from "../parts/action-bar";
import { errorText } from "../parts/dialog";
import { ErrorMessage, TextField } from "../parts/fields";
import { usePaged } from "../parts/paged";
import {
  hasLimit,
  isQuery,
  metricErrors,
  type MetricForm,
  metricFormOf,
  metricOf,
  newMetricForm,
  type PlanMetric,
  type Provider,
  queryErrors,
} from "./plan-metric";
import { describeDifferences } from "./plan-requests";
import { parseNumber } from "../shared/values";
import type { KnownMetric } from "./known-metrics";
import type { Catalog, QueryRunner } from "./start-data";
import { MetricFields } from "./start-metric-fields";

/** Today shows the current value of a metric's query. A result disappears when the query is edited. */
function Today({ form, runner }: { form: MetricForm; runner: QueryRunner }) {
  const [result, setResult] = useState<{ query: string; probe?: RolloutProbeJson; error?: string }>();
  const query = JSON.stringify([runner.subject, form.source, form.address, form.query, form.path, form.jsonPath, form.cohorts]);
  const run = async () => {
    const [error] = Object.values(queryErrors(form));
    setResult({ query, error });
    if (!error) {
      const metric = metricOf({ ...form, limit: "0", failures: "0", interval: "1m" });
      const done = await runner.run(metric).then(
        (probe) => ({ probe }),
        (e: unknown) => ({ error: errorText(e) }),
      );
      setResult((now) => (now?.query === query ? { query, ...done } : now));
    }
  };
  useEffect(() => void (form.open || run()), [runner.subject]);
  const { probe, error } = result?.query === query ? result : {};
  const busy = result?.query === query && !probe && !error;
  const metric = metricOf(form);
  const value = probe?.stableResult ?? probe?.result;
  const problem = error ?? (probe?.verdict === "Error" ? `The query failed: ${probe.detail}` : "");
  const noDataHint =
    form.provider === "web" ? "Check that the JSON path matches a value in the response." : "Check the metric's name and labels.";
  const beyond = !Number.isNaN(parseNumber(form.limit)) && isBeyond(numberOf(value), metricLimit(metric));
  return (
    <div class="today">
      {(form.open || problem || (result && result.query !== query)) && (
        <button
          class="btn"
          type="button"
          aria-busy={busy}
          aria-label={form.open ? undefined : `Run query of ${form.name}`}
          onClick={() => void run()}
        >
          Run query
        </button>
      )}
      <span role="status">
        {busy && !form.open && <span class="muted">Loading…</span>}
        {probe &&
          !problem &&
          (value ? (
            <>
              {form.open &&
                `Today${!probe.stableResult ? "" : form.cohorts === "candidate" ? ", before the rollout" : ", for the stable variant"}: `}
              <b>{formatResult(value, metric)}</b>
            </>
          ) : (
            `No data${form.open ? `. ${noDataHint}` : ""}`
          ))}
        {beyond && !problem && <span class="killed"> (already beyond the limit)</span>}
      </span>
      <ErrorMessage text={problem} />
    </div>
  );
}

/** Condition shows what a metric must meet. With change, its limit can be edited. */
function Condition({ form, change }: { form: MetricForm; change?: (changes: Partial<MetricForm>) => void }) {
  const { base, name, stays, limit, unit } = form;
  if (!hasLimit(form)) {
    const condition = base?.failureCondition || base?.successCondition;
    return condition ? (
      <span>
        {base.failureCondition ? "fails if" : "passes if"} <code>{condition}</code>
      </span>
    ) : (
      <span>
        {base?.outcomes || base?.requests ? "not worse than the stable variant" : "within its error budget"}
        {form.allow.length > 0 && <span class="metric-origin">Allowed: {describeDifferences(form.allow)}</span>}
      </span>
    );
  }
  const error = form.selected ? metricErrors(form).limit : "";
  return (
    <>
      <span class="inline">
        {stays}{" "}
        {change ? (
          <input
            inputMode="decimal"
            aria-label={`Limit of ${name}`}
            aria-invalid={Boolean(error)}
            value={limit}
            onInput={(e) => change({ limit: e.currentTarget.value })}
          />
        ) : (
          limit
        )}{" "}
        {unitSymbol(unit)}
      </span>
      <ErrorMessage text={error} />
    </>
  );
}

/** LastValue takes the place of the current value for a metric that has no query to run. */
const LastValue = ({ of }: { of: KnownMetric["last"] }) =>
  of ? (
    <>
      <b>{of.value}</b>
      <span class="metric-origin">{of.where}</span>
    </>
  ) : (
    <span class="muted">Not measured for this flag yet</span>
  );

/** Query shows what a metric measures, because its name does not reveal the flag or service that it selects. */
function Query({ of: { prometheus, web, burnRate, traffic } }: { of: PlanMetric }) {
  const parts = [prometheus?.query, web?.source, web?.url, web?.path, web?.body, burnRate?.bad, traffic && `route ${traffic.route}`];
  const text = parts.filter(Boolean).join(" ");
  return text ? <code class="metric-origin metric-query">{text}</code> : null;
}

/** describeTolerance avoids a bare number for a requests metric, where it would read as a number of requests. */
function describeTolerance({ provider, failures }: MetricForm): string {
  if (failures === "-1") {
    return "unlimited";
  }
  if (provider !== "requests") {
    return failures;
  }
  return failures === "0" ? "–" : counted(Number(failures), "measurement");
}

interface TableProps {
  known?: KnownMetric[];
  forms: MetricForm[];
  /** Without it, the table is read-only. */
  change?: (id: number, changes: Partial<MetricForm>) => void;
  /** Without it, there is no column for today's values. */
  runner?: QueryRunner;
}

export function MetricTable({ forms, known = [], change, runner }: TableProps) {
  const knownOf = (form: MetricForm) => known.find((k) => k.metric.name === form.name);
  return forms.length === 0 ? null : (
    <table class="table guards wraps">
      <thead>
        <tr>
          <th scope="col">Metric</th>
          {runner && <th scope="col">Current value</th>}
          <th scope="col">Must stay</th>
          <th scope="col" class="who">
            Tolerated failures
          </th>
          {change && <td />}
        </tr>
      </thead>
      <tbody>
        {forms.map((form) => (
          // An offered metric gets a new ID whenever the catalog changes, but its row must keep the focus.
          <tr key={form.base?.name ?? form.id}>
            <th scope="row" colSpan={runner && form.base?.requests ? 2 : 1}>
              {change ? (
                <label class="plan-check">
                  <input
                    type="checkbox"
                    aria-label={`Watch ${knownOf(form)?.title ?? form.name}`}
                    checked={form.selected}
                    onChange={() => change(form.id, { selected: !form.selected })}
                  />
                  <span>
                    {knownOf(form)?.title ?? form.name}
                    <span class="metric-origin">{knownOf(form)?.origin}</span>
                    {!knownOf(form)?.isPreselected && form.base && <Query of={form.base} />}
                  </span>
                </label>
              ) : (
                <>
                  {form.name}
                  {form.base?.requests && <span class="metric-origin">{known.find((k) => k.metric.requests)?.origin}</span>}
                </>
              )}
            </th>
            {runner && !form.base?.requests && (
              <td>{isQuery(form) ? <Today form={form} runner={runner} /> : <LastValue of={knownOf(form)?.last} />}</td>
            )}
            <td>
              <Condition form={form} change={change && ((changes) => change(form.id, changes))} />
            </td>
            <td class="who">{describeTolerance(form)}</td>
            {change && (
              <td class="num">
                <button
                  class="btn quiet"
                  type="button"
                  aria-label={`Edit ${form.name}`}
                  onClick={() => change(form.id, { open: true, selected: true })}
                >
                  Edit
                </button>
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

const providers: [Provider, title: string][] = [
  ["outcomes", "event metric"],
  ["prometheus", "Prometheus metric"],
  ["web", "HTTP metric"],
];

interface Props {
  forms: MetricForm[];
  change: (forms: MetricForm[]) => void;
  catalog: Catalog;
  runner?: QueryRunner;
  showMissing: boolean;
}

/** The number of unselected metrics that are listed at first. Each runs its query. */
const maxOffered = 8;

export function EditMetrics({ forms, change, catalog, runner, showMissing }: Props) {
  const [search, setSearch] = useState("");
  const known = useMemo(() => catalog.known.map((k) => ({ ...k, form: { ...metricFormOf(k.metric), selected: false } })), [catalog.known]);
  const matching = known.filter((k) => `${k.metric.name} ${k.title ?? ""} ${k.origin}`.toLowerCase().includes(search.trim().toLowerCase()));
  const { shown, showMore } = usePaged(matching, maxOffered, search);
  const offered = shown.map((k) => k.form).filter((form) => !forms.some((f) => f.base?.name === form.name));
  const put = (id: number, changes: Partial<MetricForm>) =>
    change([...forms, ...offered.filter((f) => f.id === id)].map((f) => (f.id === id ? { ...f, ...changes } : f)));
  // Opening or removing a panel also removes or displaces the button that had the focus.
  const [focusOn, setFocusOn] = useState<{ selector: string }>();
  useLayoutEffect(() => focusOn && document.querySelector<HTMLElement>(focusOn.selector)?.focus(), [focusOn]);
  const firstField = (id: number) => ({ selector: `#metric-${id} :is(input, select)` });
  return (
    <>
      {known.length > maxOffered && (
        <TextField id="find-metric" label={`Search all ${known.length} metrics`} value={search} change={setSearch} />
      )}
      <MetricTable
        known={known}
        forms={[...forms.filter((f) => !f.open), ...offered].sort((a, b) => a.name.localeCompare(b.name))}
        runner={runner}
        change={(id, changes) => {
          put(id, changes);
          setFocusOn(changes.open ? firstField(id) : focusOn);
        }}
      />
      {showMore}
      {forms.map(
        (form, i) =>
          form.open && (
            <div class="panel stack" id={`metric-${form.id}`} role="group" aria-label={`Metric ${i + 1}`} key={form.id}>
              <div class="head">
                <h3>{form.base?.name ?? `New ${providers.find(([p]) => p === form.provider)?.[1]}`}</h3>
                <button
                  class="btn quiet end"
                  type="button"
                  onClick={() => {
                    change(forms.filter((f) => f !== form));
                    setFocusOn({ selector: "#add-metric button" });
                  }}
                >
                  Remove metric
                </button>
              </div>
              <MetricFields form={form} catalog={catalog} change={(changes) => put(form.id, changes)} showMissing={showMissing}>
                {runner && isQuery(form) && (form.base || runner.runsNewQueries) && <Today form={form} runner={runner} />}
              </MetricFields>
            </div>
          ),
      )}
      <div class="btns" id="add-metric">
        <ActionMenu label="Add metric">
          {providers.map(([provider, title]) => (
            <button
              key={provider}
              class="btn quiet"
              type="button"
              onClick={() => {
                const form = newMetricForm(
                  provider,
                  provider === "outcomes"
                    ? ""
                    : (catalog.sources.find((name) => /prom/i.test(name) === (provider === "prometheus")) ?? catalog.sources[0]),
                );
                change([...forms, form]);
                setFocusOn(firstField(form.id));
              }}
            >
              {capitalized(title)}
              {provider === "outcomes" && " (needs no query)"}
            </button>
          ))}
        </ActionMenu>
      </div>
    </>
  );
}

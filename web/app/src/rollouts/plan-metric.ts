// Converts between the metrics of a rollout plan and the form that edits them.
import type { MetricJson } from "../api/hoist/v1/experiment_pb";
import { type Conditions, metricLimit, unitScale, withLimit } from "../shared/measurements";
import { allowedDifferences, type RequestSettings, withAllowed } from "./plan-requests";
import { freeKey } from "../experiments/results";
import { parseSeconds } from "../shared/rollout-steps";
import { numberError, parseNumber } from "../shared/values";

/** PlanMetric has the fields of a plan's metric that the form reads. The form keeps all others unchanged. */
export interface PlanMetric extends Conditions {
  [field: string]: unknown;
  name: string;
  unit?: string;
  interval?: string;
  failureLimit?: number;
  scope?: string;
  guardStable?: boolean;
  noData?: string;
  prometheus?: { address?: string; source?: string; query?: string };
  web?: { url?: string; source?: string; path?: string; jsonPath?: string; body?: string };
  outcomes?: { metric: string };
  requests?: RequestSettings;
  burnRate?: { [field: string]: unknown; bad?: string };
  traffic?: { [field: string]: unknown; route?: string };
}

export type Provider = "prometheus" | "web" | "outcomes" | "requests";

export interface MetricForm {
  /** Identifies the form while others are added and removed. */
  id: number;
  /** The metric that the form was filled from. */
  base?: PlanMetric;
  /** Whether the metric is part of the plan. */
  selected: boolean;
  /** Whether all fields are shown. */
  open: boolean;
  /** Undefined for a provider whose fields the form does not have. */
  provider?: Provider;
  name: string;
  /** The name of a metric source. If it is empty, address applies. */
  source: string;
  address: string;
  query: string;
  path: string;
  jsonPath: string;
  stays: "below" | "above";
  /** In the displayed unit: 2 for a ratio of 0.02. */
  limit: string;
  unit: string;
  failures: string;
  interval: string;
  /** Which users are measured: the candidate's and the stable variant's, only the candidate's, or all together. */
  cohorts: "both" | "candidate" | "all";
  /** The key of an experiment metric. If it is empty, one is created from event, good and window. */
  outcome: string;
  event: string;
  good: string;
  window: string;
  /** Whose events count: "servers", or "" for pages too. */
  from: string;
  zeroIsHealthy: boolean;
  /** The differences in requests that the release intends. */
  allow: string[];
  /** Empty for the default. */
  minRequests: string;
}

let lastId = 0;

export const newMetricForm = (provider: Provider | undefined, source = ""): MetricForm => ({
  ...{ id: ++lastId, selected: true, open: true, provider, name: "", source, address: "", query: "", path: "", jsonPath: "" },
  ...{
    stays: "below",
    limit: "",
    unit: "",
    cohorts: "both",
    failures: provider === "outcomes" ? "0" : "2",
    interval: provider === "outcomes" ? "30s" : "1m",
  },
  ...{ outcome: "", event: "", good: "down", window: "5m", from: "servers", zeroIsHealthy: false, allow: [], minRequests: "" },
});

/** precise removes the binary rounding error of a conversion between a fraction and a percentage. */
const precise = (value: number) => Number(value.toPrecision(15));

export function metricFormOf(m: PlanMetric): MetricForm {
  const limit = metricLimit(m);
  return {
    ...newMetricForm(
      (["prometheus", "web", "outcomes", "requests"] as const).find((p) => m[p]),
      (m.prometheus ?? m.web)?.source,
    ),
    ...{
      base: m,
      open: false,
      name: m.name,
      address: m.prometheus?.address ?? m.web?.url ?? "",
      query: m.prometheus?.query ?? "",
      path: m.web?.path ?? "",
      jsonPath: m.web?.jsonPath ?? "",
    },
    ...{
      stays: limit?.harm === "below" ? "above" : "below",
      limit: limit ? String(precise(limit.at * unitScale(m.unit))) : "",
      unit: m.unit ?? "",
    },
    ...{
      failures: String(m.failureLimit ?? 0),
      interval: m.interval ?? "",
      cohorts: m.scope ? "all" : m.guardStable ? "both" : "candidate",
    },
    ...{ outcome: m.outcomes?.metric ?? "", zeroIsHealthy: m.noData === "pass" },
    ...{ allow: allowedDifferences(m.requests), minRequests: String(m.requests?.minRequests ?? "") },
  };
}

/** withUnit changes the displayed unit. The limit of an existing metric is converted, so that its condition stays the same. */
export function withUnit(form: MetricForm, unit: string): MetricForm {
  const limit = precise((parseNumber(form.limit) / unitScale(form.unit)) * unitScale(unit));
  return { ...form, unit, limit: form.base && !Number.isNaN(limit) ? String(limit) : form.limit };
}

/** hasLimit reports whether the form edits a limit. Any other kind of condition is kept unchanged. */
export const hasLimit = (form: MetricForm) => (form.base ? metricLimit(form.base) !== undefined : form.provider !== "outcomes");

export const isQuery = (form: MetricForm) => form.provider === "prometheus" || form.provider === "web";

export type MetricErrors = Partial<Record<keyof MetricForm, string>>;

const failing = (errors: Record<string, string | false>): MetricErrors =>
  Object.fromEntries(Object.entries(errors).filter(([, error]) => error));

/** queryErrors returns the errors that prevent the form's query from running. */
export function queryErrors(form: MetricForm): MetricErrors {
  const field = form.provider === "prometheus" ? "query" : form.source ? "path" : "address";
  const unscoped = form.cohorts !== "all" && !/\{\{args\.(cohort|candidate)\}\}/.test(form[field] + (form.base?.web?.body ?? ""));
  return {
    ...failing({
      address: !form.source && !form.address.trim() && "Enter the address.",
      query: form.provider === "prometheus" && !form.query.trim() && "Enter the query.",
    }),
    ...failing({
      [field]:
        unscoped &&
        (field === "path" || form[field].trim() !== "") &&
        "Select the variant with {{args.cohort}}, or measure all users together.",
    }),
  };
}

const durationError = (label: string, text: string) =>
  !(parseSeconds(text) >= 1) && `${label}: invalid duration “${text.trim()}”. Use a number and a unit, such as 30s or 5m.`;

/** metricErrors returns an error for each missing or unreadable field. */
export function metricErrors(form: MetricForm): MetricErrors {
  const newEvent = form.provider === "outcomes" && !form.outcome;
  return {
    ...failing({ name: form.provider !== "outcomes" && !form.name.trim() && "Enter the name." }),
    ...(isQuery(form) && queryErrors(form)),
    ...failing({
      event: newEvent && !form.event.trim() && "Enter the event.",
      window: newEvent && durationError("Window", form.window),
      limit: hasLimit(form) && (form.limit.trim() ? numberError("Limit", form.limit) : "Enter the limit."),
      failures:
        form.failures !== String(form.base?.failureLimit) &&
        !/^\d{1,6}$/.test(form.failures.trim()) &&
        "Tolerated failures: enter a whole number, such as 0 or 2.",
      minRequests:
        !/^([1-9]\d{0,14})?$/.test(form.minRequests.trim()) && "Minimum requests: enter a whole number of at least 1, such as 100.",
      interval: form.interval !== (form.base && (form.base.interval ?? "")) && durationError("Interval", form.interval),
    }),
  };
}

function providerFields(form: MetricForm): Partial<PlanMetric> {
  const { base, source } = form;
  const scope = { scope: form.cohorts === "all" ? "global" : undefined, guardStable: form.cohorts === "both" || undefined };
  const address = source ? undefined : form.address.trim();
  switch (form.provider) {
    case "prometheus":
      return {
        ...scope,
        prometheus: {
          ...base?.prometheus,
          source: source || undefined,
          address,
          query: form.query === base?.prometheus?.query ? form.query : form.query.trim(),
        },
      };
    case "web":
      return {
        ...scope,
        web: {
          ...base?.web,
          source: source || undefined,
          url: address,
          path: (source && form.path.trim()) || undefined,
          jsonPath: form.jsonPath.trim() || undefined,
        },
      };
    case "requests":
      return { requests: withAllowed({ ...base?.requests, minRequests: Number(form.minRequests) || undefined }, form.allow) };
    case "outcomes":
      return {
        outcomes: { metric: form.outcome },
        noData: form.zeroIsHealthy ? "pass" : base?.noData === "pass" ? undefined : base?.noData,
      };
  }
  return {};
}

/** metricOf returns the metric of a valid form. A new name is made unique among the taken ones. */
export function metricOf(form: MetricForm, taken: ReadonlySet<string> = new Set()): PlanMetric {
  const name = form.name === form.base?.name ? form.name : freeKey(form.name.trim() || form.outcome || form.event, taken, "metric");
  const m = {
    ...form.base,
    ...providerFields(form),
    name,
    unit: form.unit || undefined,
    interval: form.interval.replace(/\s/g, "") || undefined,
    failureLimit: Number(form.failures) || undefined,
  };
  const limit = precise(parseNumber(form.limit) / unitScale(form.unit));
  if (!hasLimit(form) || (form.base && metricLimit(form.base)?.at === limit)) {
    return m;
  }
  return form.base
    ? withLimit(m, limit)
    : { ...m, failureCondition: `${form.provider === "web" ? "result" : "result[0]"} ${form.stays === "below" ? ">" : "<"} ${limit}` };
}

export function metricsOf(forms: MetricForm[]): PlanMetric[] {
  const selected = forms.filter((f) => f.selected);
  const taken = new Set(selected.flatMap((f) => (f.name === f.base?.name ? [f.name] : [])));
  return selected.map((form) => {
    const m = metricOf(form, taken);
    taken.add(m.name);
    return m;
  });
}

/** outcomeMetricOf returns the experiment metric that a form for a new event defines. */
export const outcomeMetricOf = (form: MetricForm, taken: ReadonlySet<string>): MetricJson => ({
  key: freeKey(form.event, taken, "event"),
  kind: "rate",
  event: form.event.trim(),
  good: form.good,
  window: form.window.replace(/\s/g, ""),
  ...(form.from && { from: form.from }),
});

/** isSameOutcome reports whether a stored experiment metric measures exactly what a new one would. */
export const isSameOutcome = (stored: MetricJson, wanted: MetricJson) =>
  stored.kind === wanted.kind &&
  stored.event === wanted.event &&
  stored.good === wanted.good &&
  (stored.from ?? "") === (wanted.from ?? "") &&
  !stored.margin &&
  !stored.grace &&
  parseSeconds(stored.window ?? "") === parseSeconds(wanted.window ?? "");

/** canGuardRollout reports whether a rollout can compare an experiment metric: it must be a percentage of users with an event. */
export const canGuardRollout = (m: MetricJson): boolean => (m.kind === "rate" || m.kind === "quantile") && !m.prometheus;

/** The options of an event metric's `from`. */
export const eventSenders: [string, string][] = [
  ["", "Servers; pages too if the flag is client-visible"],
  ["servers", "Servers only"],
  ["any", "Pages too, and so any visitor"],
];

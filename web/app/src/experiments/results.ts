// Formatting and derived values for experiment results.
import type { ExperimentJson, ExperimentMetricJson, ExperimentMeasuredJson, MetricJson } from "../api/hoist/v1/experiment_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { duration } from "../shared/format";
import { percent, ruleName } from "../shared/served";

export const displayName = (x: { key?: string; name?: string } | undefined) => x?.name || x?.key || "";

/** treatments returns all variants of an experiment except the control, which is the first. */
export const treatments = (x: ExperimentJson) => (x.arms ?? []).slice(1).map((a) => a.variant ?? "");

/** splitRule names the part of the flag's definition that the experiment splits. The server says which users reach it. */
export function splitRule({ controls = "" }: ExperimentJson, flag: FlagJson | undefined): string {
  const rule = flag?.rules?.find((r) => `rule:${r.id}` === controls);
  return rule ? `the rule ${ruleName(rule)}` : controls.startsWith("rule:") ? "a rule" : "the default rule";
}

export const control = (x: ExperimentJson) => x.arms?.[0]?.variant ?? "";

/** describeWeights lists the variants with their percentages. */
export const describeWeights = (x: ExperimentJson) =>
  (x.arms ?? []).map((a) => `${percent(Number(a.weight ?? 0))} ${a.variant}`).join(", ");

const headlines: Record<string, string> = {
  nobody: "No users counted yet",
  undecided: "Not decided yet",
  untrusted: "Results are not reliable",
};

function verdictHeadline({ state, results }: ExperimentJson): string {
  const { verdict = "", variant = "", metrics = [], blockers = [] } = results ?? {};
  if (state === "DRAFT") {
    return "Not started";
  }
  if (verdict === "undecided" && blockers.some((b) => b.code === "no_events" && b.metric === metrics[0]?.metric?.key)) {
    return "No data";
  }
  if (verdict === "undecided" && (state === "COMPLETED" || state === "ARCHIVED")) {
    return "Ended without a verdict";
  }
  return headlines[verdict] ?? `${variant} is ${verdict}`;
}

/** currentDifference returns an arm's difference from all users so far. The difference itself is latched at the verdict. */
export const currentDifference = ({ difference: d }: ExperimentMeasuredJson) => d?.latest ?? d;

export const differenceText = (d: { text?: string } | undefined) =>
  d?.text ? withIntervalUnits(d.text).replace(/-(?=\d)/g, "−") : "too few users";

/** withIntervalUnits gives the bounds in the server's "+2.1 % (0.4 to 3.8)" the sign and the unit that the estimate has. */
function withIntervalUnits(text: string): string {
  const bound = (number: string) => `${Number(number) > 0 ? "+" : ""}${number.replace("-", "−")}\u00a0%`;
  return text.replace(/%\s\((-?[\d.]+) to (-?[\d.]+)\)/g, (_, low: string, high: string) => `% (${bound(low)} to ${bound(high)})`);
}

/** describeLatest explains a verdict with the current estimate. It returns undefined if no users were counted since the verdict. */
function describeLatest(x: ExperimentJson): string | undefined {
  const { verdict, variant = "", metrics = [] } = x.results ?? {};
  // Harm to a guardrail outranks the primary metric.
  const candidates = verdict === "worse" ? [...metrics.slice(1), ...metrics.slice(0, 1)] : verdict === "better" ? metrics.slice(0, 1) : [];
  const [found] = candidates.flatMap(({ metric, arms = [] }) =>
    arms.filter((a) => a.variant === variant && a.difference?.verdict === verdict).map(({ difference }) => ({ metric, ...difference })),
  );
  const caveats = verdict === "better" ? blockersOf(x, variant) : found?.faded ? ["the effect has faded"] : [];
  return found?.latest && [`${displayName(found.metric)} ${differenceText(found.latest)}`, ...caveats].join("; ");
}

/** splitVerdict returns the headline of the results, and its explanation. */
export function splitVerdict(x: ExperimentJson): { says: string; why: string } {
  const { verdict, explanation = "" } = x.results ?? {};
  const says = verdictHeadline(x);
  const why = describeLatest(x) ?? withIntervalUnits(explanation);
  const unsafe = verdict === "better" && x.results?.safeToShip === false;
  return { says: unsafe ? `${says}, but not safe to ship` : says, why: why.charAt(0).toUpperCase() + why.slice(1) };
}

/** blockersOf returns the server's reasons against shipping a variant. */
export const blockersOf = (x: ExperimentJson, variant: string): string[] =>
  (x.results?.blockers ?? []).filter((b) => b.variant === variant).map((b) => b.text ?? "");

/** sampleRatio returns the sample ratio test to display: a failed one, or else that of all exposed users. */
export const sampleRatio = ({ results: r }: ExperimentJson) => (r?.split?.wrong ? r.split : (r?.exposedSplit ?? r?.split));

const isRate = (m: MetricJson | undefined) => m?.kind === "rate" || m?.kind === "quantile";

/** formatValue formats the measured value of an arm. */
export function formatValue(m: MetricJson | undefined, arm: ExperimentMeasuredJson | undefined): string {
  const v = Number(arm?.value ?? 0);
  return !arm?.people
    ? "–"
    : isRate(m)
      ? `${+(100 * v).toPrecision(3)}\u00a0%`
      : (+v.toPrecision(4)).toLocaleString("en", { maximumFractionDigits: 6 });
}

const per = (m: MetricJson) => `per ${m.denominator || "user"}${m.cap ? `, capped at ${m.cap},` : ""}`;

const counts: Record<string, (m: MetricJson) => string> = {
  rate: (m) => `Users with ${m.event}`,
  quantile: (m) => `Users with ${m.event} above ${m.threshold}`,
  mean: (m) => `Sum of ${m.event} ${per(m)}`,
  count: (m) => `Number of ${m.event} ${per(m)}`,
};

/** describeMetric describes what a metric measures. */
export function describeMetric(m: MetricJson): string {
  const what = m.prometheus
    ? `In Prometheus, ${m.prometheus.events} of ${m.prometheus.total}`
    : `${counts[m.kind ?? ""]?.(m) ?? m.event} within ${duration(m.window ?? "")}`;
  return `${what}; ${m.good === "down" ? "lower" : "higher"} is better`;
}

/** unit returns the unit of a metric's sample size. */
export const unit = (m: MetricJson | undefined) => (m?.prometheus ? "requests" : "users");

/** isRelative reports whether the current difference of an arm is relative to the control. A latched one may have another unit. */
export function isRelative(m: ExperimentMetricJson, arm: number): boolean {
  const d = m.arms?.[arm]?.difference;
  return Boolean((d?.latest ?? d)?.relative);
}

/**
 * differenceHistory returns an arm's difference over time, in percent if it is relative. It omits points in another unit, which occur while
 * there are few events.
 */
export function differenceHistory(m: ExperimentMetricJson, arm: number) {
  const relative = isRelative(m, arm);
  const scaled = (v: unknown) => (relative ? 100 : 1) * Number(v ?? 0);
  return (m.history ?? []).flatMap((p) => {
    const d = p.arms?.[arm]?.difference;
    return d && Boolean(d.relative) === relative
      ? [{ at: Date.parse(p.at ?? "") / 1000, estimate: scaled(d.estimate), low: scaled(d.low), high: scaled(d.high), text: d.text ?? "" }]
      : [];
  });
}

/** hasNegativeMean reports whether a metric has gone below zero. No other metric can fall by more than 100 %. */
export const hasNegativeMean = (m: ExperimentMetricJson): boolean => Boolean(m.arms?.some((arm) => Number(arm.value) < 0));

/** possibleDifferences returns the values that a difference can have, in the unit of differenceHistory. */
export function possibleDifferences(m: ExperimentMetricJson, arm: number): [number, number] {
  if (isRelative(m, arm)) {
    return [hasNegativeMean(m) ? -Infinity : -100, Infinity];
  }
  return isRate(m.metric) ? [-1, 1] : [-Infinity, Infinity];
}

/** relativeMargin returns a metric's margin as a signed relative difference, or undefined if there is none. */
export function relativeMargin({ metric: m, arms }: ExperimentMetricJson): number | undefined {
  const control = Number(arms?.[0]?.value ?? 0);
  const margin = Number(m?.margin ?? 0) / 100;
  if (!margin || (isRate(m) && !control)) {
    return undefined;
  }
  return (m?.good === "down" ? 1 : -1) * (isRate(m) ? margin / control : margin);
}

/**
 * axisRange returns how far the axis extends on each side of zero. It limits wide guardrail intervals, so that the primary metric stays
 * readable.
 */
export function axisRange(metrics: ExperimentMetricJson[]): number {
  const reach = (m: ExperimentMetricJson | undefined) =>
    (m?.arms ?? [])
      .map(currentDifference)
      .flatMap((d) => (d?.relative ? [Math.abs(Number(d.low ?? 0)), Math.abs(Number(d.high ?? 0))] : []));
  const widest = Math.min(Math.max(...metrics.flatMap(reach), 0), 4 * Math.max(...reach(metrics[0]), 0) || Infinity);
  return [0.01, 0.02, 0.04, 0.06, 0.1, 0.2, 0.4, 0.6, 1, 2, 4].find((s) => s >= widest) ?? 10;
}

/** hasEvidence reports whether an arm has enough users and events to be compared with the control. */
export const hasEvidence = ({ difference: d }: ExperimentMeasuredJson): boolean => d !== undefined && !d.tooFewEvents;

/** formatPValue treats a missing value as 0, because the API omits zeros. */
export const formatPValue = (p: unknown): string =>
  Number(p ?? 0) < 0.0001 ? "p-value <\u00a00.0001" : `p-value ${+Number(p).toPrecision(2)}`;

/** describeEvidence returns the p-value and e-value of an arm's difference. A final test has no e-value. */
export function describeEvidence({ difference: d }: ExperimentMeasuredJson): string {
  if (!d || !(d.pValue || d.eValue || d.final)) {
    return "";
  }
  const e = Number(d.eValue ?? 0);
  return d.final
    ? formatPValue(d.pValue)
    : `${formatPValue(d.pValue)}, e-value ${e > 1e6 ? ">\u00a01,000,000" : e.toLocaleString("en", { maximumSignificantDigits: 3 })}`;
}

/** describeVerdict returns the label and icon for an arm's difference. */
export function describeVerdict(
  x: ExperimentJson,
  m: ExperimentMetricJson,
  arm: ExperimentMeasuredJson,
): { text: string; sign: "check" | "warn" | "minus" | "clock" } {
  const d = arm.difference;
  if (d?.faded) {
    return { text: `${d.verdict} with ${arm.variant} earlier; the effect has faded`, sign: "warn" };
  }
  if (d?.verdict === "better" || d?.verdict === "worse") {
    return { text: `${d.verdict} with ${arm.variant}`, sign: d.verdict === "better" ? "check" : "warn" };
  }
  if (d?.safe) {
    return { text: "within the margin", sign: "check" };
  }
  if (!hasEvidence(arm)) {
    return { text: "not enough data", sign: "minus" };
  }
  return x.state === "RUNNING" && !m.guardrail && !d?.final
    ? { text: "not decided", sign: "clock" }
    : { text: "no difference detected", sign: "minus" };
}

/** freeKey derives an unused key from a display name. */
export function freeKey(name: string, taken: ReadonlySet<string>, otherwise: string): string {
  const stem =
    name
      .normalize("NFKD")
      .replace(/\p{M}/gu, "")
      .replace(/[^A-Za-z0-9._-]+/g, "-")
      .replace(/^[^A-Za-z0-9]+|-+$/g, "")
      .toLowerCase()
      .slice(0, 60) || otherwise;
  let key = stem;
  for (let n = 2; taken.has(key); n++) {
    key = `${stem}-${n}`;
  }
  return key;
}

/** csv returns one line per metric and variant at full precision, in the format of `hoist experiment get -o csv`. */
export function csv(x: ExperimentJson): string {
  const field = (v: string | number | boolean | undefined) => {
    const text = String(v ?? "");
    return /[",\r\n]|^\s|^$/.test(text) && text ? `"${text.replace(/"/g, '""')}"` : text;
  };
  const lines = (x.results?.metrics ?? []).flatMap((m) =>
    (m.arms ?? []).map(({ variant, people = 0, value = 0, difference: d }) => [
      ...[x.key, m.metric?.key, variant, people, value],
      ...(d
        ? [d.estimate ?? 0, d.low ?? 0, d.high ?? 0, d.relative ?? false, d.eValue ?? 0, d.pValue ?? 0, d.verdict]
        : ["", "", "", "", "", "", ""]),
      // The unit names of the CLI's CSV.
      ...[m.metric?.prometheus ? "requests" : "people", d?.confidence, d?.decidedAt?.replace(/\.\d+/, "")],
      ...(d?.latest ? [d.latest.estimate ?? 0, d.latest.low ?? 0, d.latest.high ?? 0, d.latest.relative ?? false] : ["", "", "", ""]),
    ]),
  );
  const head = [
    "experiment",
    "metric",
    "variant",
    "people",
    "value",
    "difference",
    "low",
    "high",
    "relative",
    "e_value",
    "p_value",
    "verdict",
    "unit",
    "confidence",
    "decided_at",
    "latest_difference",
    "latest_low",
    "latest_high",
    "latest_relative",
  ];
  return [head, ...lines].map((line) => `${line.map(field).join(",")}\n`).join("");
}

// Reads the limit of a rollout metric from its condition, and formats its measured values.
import type { MetricResultJson } from "../api/hoist/v1/rollout_pb";

export interface Conditions {
  failureCondition?: string;
  successCondition?: string;
}

export interface Limit {
  at: number;
  /** The side of the limit that fails. */
  harm: "above" | "below";
}

/** Matches a complete comparison of result with a number literal. It does not match `result > 2 * stable`, where 2 is not a limit. */
const comparison =
  /((?:^|&&|\|\||\b(?:and|or)\b)[\s(]*(?:(?:asFloat|asInt)\()?result[\w.[\]]*\)?\s*([<>])=?\s*)(-?[\d.]+(?:e-?\d+)?)(?=[\s)]*(?:$|&&|\|\||(?:and|or)\b))/;

/** metricLimit returns the number that a metric's condition compares the result with, and which side of it fails. */
export function metricLimit(m: Conditions): Limit | undefined {
  const [, , sign, number] = comparison.exec(m.failureCondition || m.successCondition || "") ?? [];
  const above = (sign === ">") === Boolean(m.failureCondition);
  return number === undefined ? undefined : { at: Number(number), harm: above ? "above" : "below" };
}

/** withLimit returns the metric with the limit in its condition replaced. */
export function withLimit<Metric extends Conditions>(m: Metric, to: number): Metric {
  const put = (condition: string) => condition.replace(comparison, (_, before: string) => `${before}${to}`);
  return m.failureCondition
    ? { ...m, failureCondition: put(m.failureCondition) }
    : { ...m, successCondition: put(m.successCondition ?? "") };
}

export const isBeyond = (value: number, limit: Limit | undefined) =>
  limit !== undefined && (limit.harm === "above" ? value > limit.at : value < limit.at);

/** numberOf returns the number in the result of a query, or NaN if there is no single one. */
export const numberOf = (result: MetricResultJson | undefined): number => Number(result?.number ?? Number.NaN);

/** unitScale returns the factor from a measured value to the number that is shown. */
export const unitScale = (unit: string | undefined) => (unit === "ratio" ? 100 : 1);

export const unitSymbol = (unit: string | undefined) => (unit === "ratio" ? "%" : (unit ?? ""));

/** formatMeasurement formats a value with its unit. It rounds to the given significant digits, but never before the decimal point. */
export function formatMeasurement(value: number, unit: string | undefined, digits = 3): string {
  const shown = value * unitScale(unit);
  const text = shown.toLocaleString(
    "en",
    Math.abs(shown) >= 10 ** digits ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: digits },
  );
  return unit ? `${text}\u00a0${unitSymbol(unit)}` : text;
}

export const formatLimit = (limit: Limit, unit: string | undefined) => formatMeasurement(limit.at, unit, 12);

/** formatResult formats the result of a query. It returns "" for an empty result, and any other that is not a number unchanged. */
export function formatResult(result: MetricResultJson | undefined, m: Conditions & { unit?: string }): string {
  const [value, limit] = [numberOf(result), metricLimit(m)];
  if (!Number.isFinite(value)) {
    return result?.text ?? "";
  }
  const rounded = formatMeasurement(value, m.unit);
  // Rounding must not hide the side of the limit.
  return limit && rounded === formatLimit(limit, m.unit) ? formatMeasurement(value, m.unit, 8) : rounded;
}

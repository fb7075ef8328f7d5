// Reads the limit of a rollout metric from its condition, and parses and formats its measured values.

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

/** parseMeasurement returns the number in a result that the metric's condition reads, or NaN if there is no single such number. */
export function parseMeasurement(text: string | undefined, m: Conditions): number {
  const path = /\bresult((?:\.\w+|\[\d+\])*)/.exec(m.failureCondition || m.successCondition || "")?.[1]?.match(/\w+/g) ?? [];
  let value: unknown;
  try {
    value = JSON.parse(text ?? "");
  } catch {
    value = /^\[(.*)\]$/.exec(text ?? "")?.[1]?.split(" "); // several Prometheus series are separated by spaces
  }
  value = path.reduce((at, key) => (at as Record<string, unknown> | undefined)?.[key], value);
  value = Array.isArray(value) && value.length === 1 ? value[0] : value;
  return typeof value === "number" || (typeof value === "string" && value.trim()) ? Number(value) : Number.NaN;
}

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
export function formatResult(text: string | undefined, m: Conditions & { unit?: string }): string {
  const [value, limit] = [parseMeasurement(text, m), metricLimit(m)];
  if (!Number.isFinite(value)) {
    return /^\[?(NaN ?)*\]?$/.test(text ?? "") ? "" : (text ?? "");
  }
  const rounded = formatMeasurement(value, m.unit);
  // Rounding must not hide the side of the limit.
  return limit && rounded === formatLimit(limit, m.unit) ? formatMeasurement(value, m.unit, 8) : rounded;
}

// The settings of the metric `requests`.

/** RequestSettings has the settings that the form reads. The form keeps all others unchanged. */
export interface RequestSettings {
  [setting: string]: unknown;
  minRequests?: number;
  slowMargin?: number;
  allow?: string[];
}

/** The differences that a release can intend, by their name in `allow`. */
export const differences = new Map([
  ["slow", "slower requests"],
  ["4xx", "more 4xx responses"],
  ["redirects", "more redirects"],
  ["abandoned", "more abandoned requests"],
  ["other", "failures of other requests, which have no variant"],
]);

export const describeDifferences = (names: string[]): string => names.map((name) => differences.get(name) ?? name).join(", ");

/** allowedDifferences returns the items of `allow`, and slow for a slowMargin of 1, which means the same. */
export const allowedDifferences = ({ allow = [], slowMargin }: RequestSettings = {}): string[] =>
  slowMargin === 1 && !allow.includes("slow") ? [...allow, "slow"] : allow;

/** withAllowed returns settings that allow exactly these differences. It omits an empty `allow`, which needs cluster version 10. */
export function withAllowed(settings: RequestSettings, names: string[]): RequestSettings {
  const byMargin = settings.slowMargin === 1;
  const allow = names.filter((name) => !(byMargin && name === "slow"));
  return {
    ...settings,
    slowMargin: byMargin && !names.includes("slow") ? undefined : settings.slowMargin,
    allow: allow.length > 0 ? allow : undefined,
  };
}

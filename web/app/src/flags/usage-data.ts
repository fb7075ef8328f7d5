// Converts a flag's usage into the columns of its graph.
import type { GetUsageResponseJson } from "../api/hoist/v1/usage_pb";

export interface Column {
  /** Unix time in milliseconds. */
  start: number;
  counts: ReadonlyMap<string, number>;
  total: number;
}

/** columnsOf returns a column for each step up to now. The server omits the steps without evaluations. */
export function columnsOf({ intervals = [], stepSeconds, coverage }: GetUsageResponseJson, windowMs: number): Column[] {
  const step = Number(stepSeconds) * 1000;
  const first = Date.parse(coverage?.since ?? "");
  const byStart = new Map(intervals.map((i) => [Date.parse(i.start ?? ""), i.variants ?? {}]));
  // The end is derived from the server's times, because the browser's clock may be wrong.
  const count = Math.floor((Math.max(first + windowMs, ...byStart.keys()) - first) / step) + 1;
  return Array.from({ length: count }, (_, i) => {
    const start = first + i * step;
    const counts = new Map(Object.entries(byStart.get(start) ?? {}).map(([variant, n]) => [variant, Number(n)]));
    return { start, counts, total: [...counts.values()].reduce((sum, n) => sum + n, 0) };
  });
}

/** axisTop returns a round, even number that is at least max, so that the middle of the axis is a whole number too. */
export function axisTop(max: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, max)));
  return [2, 4, 6, 8, 10].map((n) => n * unit).find((top) => top >= max) ?? max;
}

export const variantLabel = (variant: string): string => variant || "(none)";

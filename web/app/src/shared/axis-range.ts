// The ranges of the value axes of charts. No range extends to values that its quantity cannot have.
import type { Limit } from "./measurements";

export type Range = [low: number, high: number];

/** metricRange covers a metric's values and its limit. A percentage ends at 100 %, unless one of them exceeds that. */
export function metricRange(measured: number[], limit: Limit | undefined, unit: string | undefined): Range {
  const values = [...measured, limit?.at ?? Number.NaN].filter(Number.isFinite);
  const [least, top] = [Math.min(...values), Math.max(...values, 0)];
  const whole = unit === "ratio" ? 1 : unit === "%" ? 100 : Infinity;
  const ceiling = top <= whole ? whole : Infinity;
  const span = top - least || top / 10;
  // From zero, a rate near 100 % would be a flat line.
  return limit?.harm === "below" && least > span
    ? [least - span / 2, Math.min(ceiling, top + span / 4)]
    : [Math.min(least, 0), Math.min(ceiling, top * 1.25 || 1)];
}

/** intervalRange covers zero and the current interval of a difference, with a margin in which the wider, earlier intervals show. */
export function intervalRange(current: { low: number; high: number }, [floor, ceiling]: Range): Range {
  const [low, high] = [Math.min(0, current.low), Math.max(0, current.high)];
  const margin = (high - low) / 2 || 1;
  return [Math.max(floor, low - margin), Math.min(ceiling, high + margin)];
}

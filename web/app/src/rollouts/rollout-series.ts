// The measurements and the steps that the charts of a rollout or a guard show.
import { api } from "../server/api";
import type {
  MetricSeriesJson,
  NamedMeasurementJson,
  RolloutJson,
  RolloutMeasurementJson,
  RolloutMetricJson,
} from "../api/hoist/v1/rollout_pb";
import { useLoaded } from "../server/loaded";
import type { StepMark } from "../parts/plot";
import { audience, stagesOf, stepTimes } from "../shared/rollout-steps";

/** Measurement is one measurement, which may represent several of a period. */
export type Measurement = RolloutMeasurementJson & { count?: number };

/** Measurements holds the measurements of each metric by name, oldest first. */
export type Measurements = ReadonlyMap<string, Measurement[]>;

/** secondsOf returns the Unix time of a measurement. */
export const secondsOf = (x: RolloutMeasurementJson | undefined) => Date.parse(x?.at ?? "") / 1000;

/** The number of rollout log entries to read. Each holds up to 4 KiB of every provider response. */
const maxLogEntries = 200;

async function loadLog({ environment, id }: RolloutJson): Promise<NamedMeasurementJson[]> {
  const { rows = [] } = await api.read("RolloutService/History", { environment, id, limit: maxLogEntries });
  return rows.flatMap((row) => row.measurements ?? []);
}

/** useMeasurements returns the measurements of a rollout. One from before cluster version 8 has its log instead of a series. */
export function useMeasurements(r: RolloutJson, series: MetricSeriesJson[]): Measurements {
  const metrics = (r.runs ?? []).flatMap((run) => run.metrics ?? []);
  const needsLog = series.length === 0 && metrics.some((m) => m.measurements?.length);
  return joinMeasurements(metrics, series, useLoaded(async () => (needsLog ? loadLog(r) : []), `${r.id} ${needsLog}`).data);
}

/** joinMeasurements joins the stored series with the newest measurements, which have more details. */
export function joinMeasurements(
  metrics: RolloutMetricJson[],
  series: MetricSeriesJson[],
  logged: NamedMeasurementJson[] = [],
): Measurements {
  const newest = metrics.flatMap((m) => (m.measurements ?? []).map((measurement) => ({ metric: m.name, measurement })));
  const stored = series.flatMap(({ metric, points = [] }) =>
    points.map((p) => ({ metric, measurement: { ...p.measurement, count: p.count } })),
  );
  const byMetric = new Map<string, Map<string, Measurement>>();
  for (const { metric = "", measurement = {} } of [...logged, ...stored, ...newest]) {
    const known = byMetric.get(metric) ?? new Map<string, Measurement>();
    const key = `${measurement.at} ${measurement.verdict}`;
    byMetric.set(metric, known.set(key, { ...known.get(key), ...measurement }));
  }
  return new Map([...byMetric].map(([metric, known]) => [metric, [...known.values()].sort((a, b) => secondsOf(a) - secondsOf(b))]));
}

/** stepMarks returns when each stage began. If its event is no longer kept, that is the first measurement at its weight. */
export function stepMarks(r: RolloutJson, series: MetricSeriesJson[]): StepMark[] {
  const times = stepTimes(r, Date.now());
  const points = series.flatMap((s) => s.points ?? []);
  return stagesOf(r.steps)
    .filter((stage) => stage.first <= (r.step ?? 0) && stage.steps.length > 0)
    .map((stage) => {
      const measured = points.find((p) => !stage.ring && Number(p.weight ?? 0) === stage.weight);
      return { at: Number(times[stage.first]) / 1000 || secondsOf(measured?.measurement), label: audience(stage) };
    })
    .filter((mark) => Number.isFinite(mark.at));
}

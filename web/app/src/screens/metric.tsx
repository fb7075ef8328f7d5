// The plot, status and query of one metric of a rollout or a guard.
import { useEffect, useMemo, useState } from "preact/hooks";
import { api } from "../api";
import type { RolloutJson, RolloutMeasurementJson, RolloutMetricJson } from "../api/hoist/v1/rollout_pb";
import { counted } from "../format";
import { useLoaded } from "../loaded";
import { formatLimit, formatMeasurement, formatResult, metricLimit, numberOf } from "../measurements";
import { ErrorMessage } from "../parts/fields";
import { formatClock, Plot, type Point } from "../parts/plot";
import { describeCounts, metricHealth, verdictHealth } from "../rollout-text";
import { HealthLabel } from "./health";

/** Measurements holds the measurements of each metric by name, oldest first. */
export type Measurements = ReadonlyMap<string, RolloutMeasurementJson[]>;

const timeOf = (x: RolloutMeasurementJson) => Date.parse(x.at ?? "");

function merge(known: Measurements, more: [string, RolloutMeasurementJson][]): Measurements {
  const added = more.filter(([name, x]) => !known.get(name)?.some((old) => timeOf(old) === timeOf(x)));
  const all = new Map(known);
  for (const name of new Set(added.map(([name]) => name))) {
    all.set(
      name,
      [...(known.get(name) ?? []), ...added.flatMap(([other, x]) => (other === name ? [x] : []))].sort((a, b) => timeOf(a) - timeOf(b)),
    );
  }
  return added.length > 0 ? all : known;
}

/** The number of rollout log entries to read. Each holds up to 4 KiB of every provider response. */
const maxLogEntries = 200;

async function loadLog(environment: string, id: string): Promise<[string, RolloutMeasurementJson][]> {
  const { rows = [] } = await api.read("RolloutService/History", { environment, id, limit: maxLogEntries });
  return rows.flatMap((row) => row.measurements ?? []).map(({ metric = "", measurement = {} }) => [metric, measurement]);
}

/**
 * useMeasurements merges the measurements in the server's log with those from polling, because a rollout itself holds only the last ten. A
 * server without a data directory has no log, so its plots begin with those ten.
 */
export function useMeasurements(r: RolloutJson): Measurements {
  const [seen, setSeen] = useState<Measurements>(new Map());
  const { data: logged } = useLoaded(() => loadLog(r.environment ?? "", r.id ?? ""), r.id ?? "");
  useEffect(() => {
    const newest = (r.runs ?? [])
      .flatMap((run) => run.metrics ?? [])
      .flatMap((m) => (m.measurements ?? []).map((x): [string, RolloutMeasurementJson] => [m.name ?? "", x]));
    setSeen((known) => merge(known, newest));
  }, [r]);
  useEffect(() => setSeen((known) => merge(known, logged ?? [])), [logged]);
  return seen;
}

const maxTicks = 60;

/** Ticks draws the verdicts of the newest measurements. */
function Ticks({ measurements }: { measurements: RolloutMeasurementJson[] }) {
  const shown = measurements.slice(-maxTicks);
  const slot = 100 / Math.max(shown.length, 20);
  return (
    <svg class="ticks" aria-hidden="true">
      {shown.map((x, i) => {
        const { level } = verdictHealth(x.verdict);
        return (
          <rect
            key={x.at}
            class={level === "harm" ? "bad" : level === "ok" ? undefined : "none"}
            x={`${i * slot}%`}
            width={`${slot * 0.7}%`}
            y={level === "harm" ? 0 : 6}
            height={level === "harm" ? 12 : 5}
          />
        );
      })}
    </svg>
  );
}

const maxRows = 20;

function Details({ metric: m, measurements }: { metric: RolloutMetricJson; measurements: RolloutMeasurementJson[] }) {
  const detail = measurements.at(-1)?.detail;
  const fields = {
    Query: m.query,
    "Fails if": m.failureCondition,
    "Passes if": m.successCondition,
    "Latest result": m.provider === "outcomes" || m.provider === "burnRate" ? detail : "",
  };
  return (
    <details>
      <summary>{m.query ? "Query and measurements" : "Measurements"}</summary>
      <dl class="pairs">
        {Object.entries(fields).map(
          ([label, text]) =>
            text && [
              <dt key={label}>{label}</dt>,
              <dd key={text}>
                <code>{text}</code>
              </dd>,
            ],
        )}
      </dl>
      <table class="table wraps">
        <thead>
          <tr>
            {["Time", "Value", "Stable", "Result"].map((label) => (
              <th key={label} scope="col">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {measurements
            .slice(-maxRows)
            .reverse()
            .map((x) => (
              <tr key={x.at}>
                <th scope="row">{formatClock(timeOf(x) / 1000, true)}</th>
                <td>{formatResult(x.result, m) || "–"}</td>
                <td>{formatResult(x.stableResult, m) || "–"}</td>
                <td>{verdictHealth(x.verdict).label}</td>
              </tr>
            ))}
        </tbody>
      </table>
      {measurements.length > maxRows && <p class="small muted">The newest {counted(maxRows, "measurement")}.</p>}
    </details>
  );
}

interface Props {
  metric: RolloutMetricJson;
  measurements: RolloutMeasurementJson[];
  /** The times at which the audience grew, in Unix seconds. */
  raises?: number[];
  /** The label of the measured users. */
  cohort: string;
}

export function Metric({ metric: m, measurements, raises = [], cohort }: Props) {
  const [hovered, setHovered] = useState<Point | undefined>();
  const last = measurements.at(-1);
  const points = useMemo(
    () => measurements.map((x) => ({ at: timeOf(x) / 1000, value: numberOf(x.result), stable: numberOf(x.stableResult) })),
    [measurements.length, last?.at],
  );
  const shown = (hovered && measurements.find((x) => timeOf(x) / 1000 === hovered.at)) ?? last;
  const limit = metricLimit(m);
  const [value, stable] = [shown?.result, shown?.stableResult].map((result) => formatResult(result, m) || "no value");
  const compared = measurements.some((x) => x.stable);
  const limitLabel = limit ? `, limit ${formatLimit(limit, m.unit)}` : "";
  return (
    <section class="metric" aria-label={m.name}>
      <div class="head">
        <h3>{m.name}</h3>
        {m.dryRun && <span class="tag">report only</span>}
        <HealthLabel health={metricHealth(m)} />
      </div>
      {shown && (
        <ul class="key">
          <li>
            <i class="line-new" />
            {cohort} <b>{value}</b>
          </li>
          {compared && (
            <li>
              <i class="line-old" />
              stable <b>{stable}</b>
            </li>
          )}
          {hovered && <li class="muted">{formatClock(hovered.at, true)}</li>}
        </ul>
      )}
      {points.some((p) => Number.isFinite(p.value) || Number.isFinite(p.stable)) && (
        <Plot
          label={`${m.name}: ${cohort} ${value}${compared ? `, stable ${stable}` : ""}${limitLabel}`}
          points={points}
          limit={limit}
          format={(n) => formatMeasurement(n, m.unit, 6)}
          raises={raises}
          hover={setHovered}
        />
      )}
      {last && <Ticks measurements={measurements} />}
      <p class="small muted">
        {describeCounts(m)}{" "}
        {measurements.length > 0 && (m.count ?? 0) > measurements.length && `Only the newest ${measurements.length} are shown.`}
      </p>
      {last?.verdict === "Error" && <ErrorMessage text={`The last query failed: ${last.detail}`} />}
      <Details metric={m} measurements={measurements} />
    </section>
  );
}

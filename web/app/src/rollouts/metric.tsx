// The plot, status and query of one metric of a rollout or a guard.
import { useMemo, useState } from "preact/hooks";
import type { RolloutMetricJson } from "../api/hoist/v1/rollout_pb";
import { counted } from "../shared/format";
import { formatLimit, formatResult, metricLimit, numberOf } from "../shared/measurements";
import { When } from "../parts/basics";
import { ErrorMessage } from "../parts/fields";
import { usePaged } from "../parts/paged";
import { formatClock, Plot, type Point, type StepMark } from "../parts/plot";
import { isDecidedByOtherSymptom } from "./request-findings";
import { describeCounts, metricHealth, verdictHealth } from "./rollout-text";
import { HealthLabel } from "./health";
import { EvidenceTable } from "./metric-evidence";
import { type Measurement, secondsOf } from "./rollout-series";
import { InlineCode, RolloutSummary } from "./rollout-summary";

const pageSize = 10;

const hasFailed = (x: Measurement) => x.verdict === "Failed";

/** MeasuredAt shows the seconds of today's measurements, and the date of earlier ones. */
const MeasuredAt = ({ of: x }: { of: Measurement }) =>
  new Date(x.at ?? "").toDateString() === new Date().toDateString() ? <>{formatClock(secondsOf(x), true)}</> : <When at={x.at} />;

function Details({ metric: m, measurements }: { metric: RolloutMetricJson; measurements: Measurement[] }) {
  const detail = measurements.at(-1)?.detail;
  // Every failure is listed, however old it is.
  const { shown, showMore } = usePaged(measurements.filter((x) => !hasFailed(x)).reverse(), pageSize);
  // The values of a requests metric are its failure rates, whichever symptom has decided.
  const hasValues = m.provider !== "requests";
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
            {(hasValues ? ["Time", "Value", "Stable", "Result"] : ["Time", "Finding", "Result"]).map((label) => (
              <th key={label} scope="col">
                {label}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {measurements
            .filter((x) => hasFailed(x) || shown.includes(x))
            .reverse()
            .map((x) => (
              <tr key={x.at}>
                <th scope="row">
                  <MeasuredAt of={x} />
                </th>
                {hasValues ? (
                  <>
                    <td>{formatResult(x.result, m) || "–"}</td>
                    <td>{formatResult(x.stableResult, m) || "–"}</td>
                  </>
                ) : (
                  <td>
                    <RolloutSummary text={x.detail ? `${x.detail}.` : "–"} />
                  </td>
                )}
                <td>
                  {verdictHealth(x.verdict, m.provider).label}
                  {hasFailed(x) && (x.count ?? 1) > 1 && `, the first of ${x.count}`}
                </td>
              </tr>
            ))}
        </tbody>
      </table>
      {showMore}
    </details>
  );
}

interface Props {
  metric: RolloutMetricJson;
  measurements: Measurement[];
  steps?: StepMark[];
  /** When the rollout ended, in Unix seconds. */
  end?: number;
  /** The measurements cover the whole rollout, although they may be fewer than were taken. */
  isComplete?: boolean;
  /** The label of the measured users. */
  cohort: string;
  /** The status that the screen already shows. The metric does not repeat a sentence of it. */
  summary?: string;
}

function Chart({ metric: m, measurements, steps = [], end, cohort }: Props) {
  const [hovered, setHovered] = useState<Point | undefined>();
  const last = measurements.at(-1);
  const points = useMemo(
    () =>
      measurements.map((x) => ({ at: secondsOf(x), value: numberOf(x.result), stable: numberOf(x.stableResult), failed: hasFailed(x) })),
    [measurements.length, last?.at, steps.length, end],
  );
  const shown = (hovered && measurements.find((x) => secondsOf(x) === hovered.at)) ?? last;
  const limit = metricLimit(m);
  const [value, stable] = [shown?.result, shown?.stableResult].map((result) => formatResult(result, m) || "no value");
  const compared = measurements.some((x) => x.stable);
  const failures = measurements.filter(hasFailed).length;
  const marks = [
    steps.length > 0 && `; steps ${steps.map((s) => s.label).join(", ")}`,
    failures > 0 && `; ${counted(failures, "failure")} marked`,
  ];
  const limitLabel = limit ? `, limit ${formatLimit(limit, m.unit)}` : "";
  return (
    <>
      {shown && (
        <ul class="key">
          {m.provider === "requests" && <li>Total failed:</li>}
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
          {failures > 0 && (
            <li>
              <i class="mark-failed" />
              failed measurement
            </li>
          )}
          {hovered && (
            <li class="muted">
              <MeasuredAt of={shown} />
            </li>
          )}
        </ul>
      )}
      {points.some((p) => p.failed || Number.isFinite(p.value) || Number.isFinite(p.stable)) && (
        <Plot
          label={`${m.name}: ${cohort} ${value}${compared ? `, stable ${stable}` : ""}${limitLabel}${marks.filter(Boolean).join("")}`}
          points={points}
          limit={limit}
          unit={m.unit}
          steps={steps}
          end={end}
          hover={setHovered}
        />
      )}
    </>
  );
}

export function Metric(props: Props) {
  const { metric: m, measurements, end, isComplete, summary = "" } = props;
  const last = measurements.at(-1);
  const isRequests = m.provider === "requests";
  const hasChart =
    !isRequests || (measurements.filter((x) => Number.isFinite(numberOf(x.result))).length > 1 && !isDecidedByOtherSymptom(m));
  const isFailing = last !== undefined && hasFailed(last);
  const needsDetail = isRequests && (isFailing || (!end && (!m.table || last?.verdict === "Undecided")));
  return (
    <section class="metric" aria-label={m.name}>
      <div class="head">
        <h3>{m.name}</h3>
        {m.dryRun && <span class="tag">report only</span>}
        <HealthLabel health={metricHealth(m)} />
      </div>
      {needsDetail && last?.detail && !summary.includes(last.detail) && (
        <p>
          <InlineCode text={`${last.detail}.`} />
        </p>
      )}
      {m.table ? (
        <div class="metric-columns">
          <EvidenceTable
            table={m.table}
            mark={isFailing ? verdictHealth("Failed") : { level: "unknown", label: end ? "no verdict" : "waiting" }}
          />
          {hasChart && (
            <div class="metric-chart">
              <Chart {...props} />
            </div>
          )}
        </div>
      ) : (
        hasChart && <Chart {...props} />
      )}
      {(!m.table || Boolean(m.failureLimit)) && (
        <p class="small muted">
          {describeCounts(m)}{" "}
          {!isComplete &&
            measurements.length > 0 &&
            (m.count ?? 0) > measurements.length &&
            `Only the newest ${measurements.length} are shown.`}
        </p>
      )}
      {last?.verdict === "Error" && <ErrorMessage text={`The last query failed: ${last.detail}`} />}
      <Details metric={m} measurements={measurements} />
    </section>
  );
}

// The results table of an experiment and its sample ratio check.
import type { ExperimentJson, ExperimentMeasuredJson, ExperimentMetricJson } from "../api/hoist/v1/experiment_pb";
import type { Range as Axis } from "../shared/axis-range";
import { Bar, Icon, Variant, When } from "../parts/basics";
import {
  axisRange,
  control,
  currentDifference,
  describeEvidence,
  describeMetric,
  describeVerdict,
  differenceText,
  displayName,
  formatPValue,
  formatValue,
  hasNegativeMean,
  relativeMargin,
  sampleRatio,
  treatments,
  unit,
} from "./results";
import { percent } from "../shared/served";

/** positionOn returns the position of a value in percent of the axis. */
const positionOn = ([low, high]: Axis, value: unknown) => 100 * Math.max(0, Math.min(1, (Number(value ?? 0) - low) / (high - low)));

/** Range draws the confidence interval of a difference, on an axis shared by all metrics. An arrow marks an end beyond the axis. */
function Range({ metric, arm, axis }: { metric: ExperimentMetricJson; arm: ExperimentMeasuredJson; axis: Axis }) {
  const d = currentDifference(arm);
  if (!d?.relative) {
    return null;
  }
  const at = (v: unknown) => positionOn(axis, v);
  const [low, high] = axis;
  const isOnAxis = (v: number) => v >= low && v <= high;
  const bound = relativeMargin(metric);
  const { verdict, safe, faded } = arm.difference ?? {};
  const decided = (verdict === "better" || verdict === "worse" || safe) && !faded;
  return (
    <svg class="lane" role="img" aria-label={d.text}>
      <line class="zero" x1={`${at(0)}%`} x2={`${at(0)}%`} y2="100%" />
      {bound !== undefined && isOnAxis(bound) && <line class="limit" x1={`${at(bound)}%`} x2={`${at(bound)}%`} y2="100%" />}
      <rect class={decided ? "range" : "open"} x={`${at(d.low)}%`} width={`${at(d.high) - at(d.low)}%`} y="32%" height="36%" />
      {isOnAxis(Number(d.estimate ?? 0)) && <circle class="est" cx={`${at(d.estimate)}%`} cy="50%" r="4.5" />}
      {Number(d.low) < low && <path class="clipped" d="M0 6v12l-7-6z" />}
      {Number(d.high) > high && (
        <svg x="100%" overflow="visible">
          <path class="clipped" d="M0 6v12l7-6z" />
        </svg>
      )}
    </svg>
  );
}

function Measured({ metric, arm }: { metric: ExperimentMetricJson; arm: ExperimentMeasuredJson | undefined }) {
  return (
    <td class="num who">
      {formatValue(metric.metric, arm)}
      <span class="muted counted">
        {(arm?.people ?? 0).toLocaleString("en")} {unit(metric.metric)}
        {arm?.capped ? `, ${arm.capped.toLocaleString("en")} capped` : ""}
      </span>
    </td>
  );
}

/** Statistics holds the numbers behind each verdict, which few readers need. */
function Statistics({ x }: { x: ExperimentJson }) {
  const rows = (x.results?.metrics ?? []).flatMap((m) => (m.arms ?? []).filter((arm) => arm.difference).map((arm) => ({ m, arm })));
  return rows.length === 0 ? null : (
    <details class="statistics">
      <summary>Statistical details</summary>
      <dl>
        {rows.map(({ m, arm }) => {
          const { confidence, decidedAt, latest, final, varianceReduction, atPlannedEnd } = arm.difference ?? {};
          const facts = [
            latest && `estimate at the decision ${differenceText(arm.difference)}`,
            Number(confidence) > 0 && `${percent(+(100 * Number(confidence)).toFixed(2))} confidence interval`,
            describeEvidence(arm),
            final && "final test at the planned end",
            Number(varianceReduction) > 0 && `variance reduced by ${percent(Math.round(100 * Number(varianceReduction)))}`,
            atPlannedEnd && `at the planned end ${differenceText(atPlannedEnd)}`,
          ];
          return (
            <div key={`${m.metric?.key} ${arm.variant}`}>
              <dt>
                {displayName(m.metric)}, <Variant name={arm.variant} />
              </dt>
              <dd>
                {decidedAt && (
                  <>
                    Decided at <When at={decidedAt} />:{" "}
                  </>
                )}
                {facts.filter(Boolean).join("; ") || differenceText(arm.difference)}
              </dd>
            </div>
          );
        })}
      </dl>
    </details>
  );
}

export function Numbers({ x }: { x: ExperimentJson }) {
  const metrics = x.results?.metrics ?? [];
  const several = treatments(x).length > 1;
  const reach = axisRange(metrics);
  const axis: Axis = [metrics.some(hasNegativeMean) ? -reach : -Math.min(reach, 1), reach];
  const zero = positionOn(axis, 0);
  return (
    <section class="stack" aria-labelledby="all">
      <div class="head">
        <h2 id="all">Results</h2>
        <span class="muted small">
          Each bar is the confidence interval of the difference. If it includes 0, there may be no effect
          {metrics.some((m) => m.metric?.margin) ? ". The red line is the margin" : ""}
        </span>
      </div>
      <table class="table trial">
        <thead>
          <tr>
            <th scope="col">Metric</th>
            <th scope="col" class="num who">
              <Variant name={control(x)} />
            </th>
            <th scope="col" class="num who">
              {several ? "Treatment" : <Variant name={treatments(x)[0]} />}
            </th>
            <th scope="col" class="c-range">
              <span class="hide">Confidence interval</span>
              <svg class="axis" aria-hidden="true">
                <text x="0%" y="13">
                  {zero > 40 && `−${percent(-100 * axis[0])}`}
                </text>
                <text x={`${zero}%`} y="13" text-anchor="middle">
                  0
                </text>
                <text x="100%" y="13" text-anchor="end">
                  +{percent(100 * reach)}
                </text>
              </svg>
            </th>
            <th scope="col" class="num who">
              Difference
            </th>
            <th scope="col" class="who">
              Verdict
            </th>
          </tr>
        </thead>
        <tbody>
          {metrics.flatMap((m) =>
            (m.arms ?? []).slice(1).map((arm) => {
              const verdict = describeVerdict(x, m, arm);
              const difference = differenceText(currentDifference(arm));
              return (
                <tr key={`${m.metric?.key} ${arm.variant}`}>
                  <th scope="row" title={m.metric && describeMetric(m.metric)}>
                    {m.guardrail ? displayName(m.metric) : <b>{displayName(m.metric)}</b>}
                    {several && <span class="muted">, {arm.variant}</span>}
                    <span class="by muted">
                      {formatValue(m.metric, m.arms?.[0])} → {formatValue(m.metric, arm)}
                    </span>
                    <span class="by muted">
                      {difference}, {verdict.text}
                    </span>
                  </th>
                  <Measured metric={m} arm={m.arms?.[0]} />
                  <Measured metric={m} arm={arm} />
                  <td>
                    <Range metric={m} arm={arm} axis={axis} />
                  </td>
                  <td class="num who">{difference}</td>
                  <td class="who">
                    <span class={verdict.sign === "warn" ? "verdict harm" : "verdict"}>
                      <Icon name={verdict.sign} />
                      {verdict.text}
                    </span>
                  </td>
                </tr>
              );
            }),
          )}
        </tbody>
      </table>
      <Statistics x={x} />
    </section>
  );
}

/** SampleRatio compares the observed split with the planned one. A mismatch invalidates all other results. */
export function SampleRatio({ x }: { x: ExperimentJson }) {
  const { people = [], wrong, pValue } = sampleRatio(x) ?? {};
  const all = people.reduce((sum, n) => sum + n, 0);
  if (all === 0) {
    return null;
  }
  let from = 0;
  const pieces = (x.arms ?? []).map((a, i) => {
    const piece = { variant: a.variant ?? "", from, percent: Math.round((1000 * (people[i] ?? 0)) / all) / 10 };
    from += piece.percent;
    return piece;
  });
  const planned = (x.arms ?? []).map((a) => percent(Number(a.weight ?? 0))).join(" : ");
  return (
    <section class="stack" aria-labelledby="fair">
      <h2 id="fair">Sample ratio check (SRM)</h2>
      <Bar pieces={pieces} off={control(x)} at={pieces.length === 2 ? Number(x.arms?.[0]?.weight ?? 0) : undefined} />
      <p class="small muted">
        {wrong
          ? `Sample ratio mismatch: the split should be ${planned}. This happens by chance in fewer than 1 in 1,000 experiments. ` +
            `Check whether one variant crashes or redirects users before the exposure is reported.`
          : `Passed: the split of ${all.toLocaleString("en")} users is consistent with ${planned}.`}
      </p>
      <p class="small muted">
        Users: {(x.arms ?? []).map((a, i) => `${a.variant} ${(people[i] ?? 0).toLocaleString("en")}`).join(", ")}. {formatPValue(pValue)};
        the check fails below 0.001.
      </p>
    </section>
  );
}

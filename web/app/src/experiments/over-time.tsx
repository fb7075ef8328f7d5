// The results of an experiment over time, with one plot per metric and treatment.
import { useMemo, useState } from "preact/hooks";
import type { ExperimentJson, ExperimentMetricJson } from "../api/hoist/v1/experiment_pb";
import { intervalRange } from "../shared/axis-range";
import { Band } from "./band";
import { When } from "../parts/basics";
import { differenceHistory, differenceText, isRelative, displayName, possibleDifferences } from "./results";

function DifferencePlot({ metric, arm }: { metric: ExperimentMetricJson; arm: number }) {
  const points = useMemo(() => differenceHistory(metric, arm), [metric, arm]);
  const [over, setOver] = useState<number | undefined>();
  const shown = over === undefined ? undefined : points[over];
  const title = `${displayName(metric.metric)}: ${metric.arms?.[arm]?.variant} against ${metric.arms?.[0]?.variant}`;
  return (
    <div class="metric">
      <h3>{title}</h3>
      <p class="small muted">
        {shown ? (
          <>
            <b>{differenceText(shown)}</b> at <When at={new Date(shown.at * 1000).toISOString()} />
          </>
        ) : (
          "\u00a0"
        )}
      </p>
      <Band
        label={`${title}, from ${points[0]?.text} to ${points.at(-1)?.text}`}
        points={points}
        range={intervalRange(points.at(-1) ?? { low: 0, high: 0 }, possibleDifferences(metric, arm))}
        unit={isRelative(metric, arm) ? "\u00a0%" : ""}
        hover={setOver}
      />
    </div>
  );
}

export function OverTime({ x }: { x: ExperimentJson }) {
  const plots = (x.results?.metrics ?? [])
    .flatMap((metric) => (metric.arms ?? []).map((_, arm) => ({ metric, arm })))
    .filter(({ metric, arm }) => differenceHistory(metric, arm).length > 1);
  if (plots.length === 0) {
    return null;
  }
  return (
    <section class="stack" aria-labelledby="over-time">
      <div class="head">
        <h2 id="over-time">Over time</h2>
        <span class="muted small">The band is the confidence interval of the difference. It narrows as more users are counted</span>
      </div>
      <div class="courses">
        {plots.map(({ metric, arm }) => (
          <DifferencePlot key={`${metric.metric?.key} ${arm}`} metric={metric} arm={arm} />
        ))}
      </div>
    </section>
  );
}

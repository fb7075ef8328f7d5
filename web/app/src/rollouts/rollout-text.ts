// Labels for rollouts and their metrics. Sentences come from the server, in the summary fields.
import type { RolloutJson, RolloutMetricJson } from "../api/hoist/v1/rollout_pb";
import { counted } from "../shared/format";
import { audience, awaitsApproval, isResumable, stageAt } from "../shared/rollout-steps";
import { percent, valueText } from "../shared/served";

/** candidateLabel returns the new variant of a flag, or the beginning of the new value of a config. */
export function candidateLabel(r: RolloutJson): string {
  const text = [...(r.value === undefined ? (r.candidate ?? "") : valueText(r.value))];
  return text.length > 60 ? `${text.slice(0, 60).join("")}…` : text.join("");
}

export interface Health {
  level: "ok" | "unknown" | "harm";
  label: string;
}

const verdicts: Record<string, Health> = {
  Successful: { level: "ok", label: "healthy" },
  Failed: { level: "harm", label: "failing" },
  Error: { level: "harm", label: "query error" },
  Inconclusive: { level: "unknown", label: "inconclusive" },
  NoData: { level: "unknown", label: "no data" },
  Undecided: { level: "unknown", label: "collecting data" },
};

/** verdictHealth labels a verdict. A requests metric is also undecided with enough data, as during crashes. */
export const verdictHealth = (verdict: string | undefined, provider?: string): Health =>
  verdict === "Undecided" && provider === "requests"
    ? { level: "unknown", label: "no verdict yet" }
    : (verdicts[verdict ?? ""] ?? { level: "unknown", label: "not measured yet" });

/** metricVerdict returns the metric's result if it has one, and otherwise the verdict of its newest measurement. */
const metricVerdict = (m: RolloutMetricJson) => (verdicts[m.phase ?? ""] ? m.phase : m.measurements?.at(-1)?.verdict);

/** isUnchecked reports whether a metric lets the rollout continue although nothing has checked its value. */
const isUnchecked = (m: RolloutMetricJson): boolean =>
  metricVerdict(m) === "Successful" && /^(not checked: |without data)/.test(m.measurements?.at(-1)?.detail ?? "");

export function metricHealth(m: RolloutMetricJson): Health {
  if (isUnchecked(m)) {
    return { level: "unknown", label: "not checked" };
  }
  return m.phase === "Failed" ? { level: "harm", label: "failed" } : verdictHealth(metricVerdict(m), m.provider);
}

/** worstMetric returns the deciding metric that matters most: first one that has ended badly, then one whose newest measurement is bad. */
function worstMetric(metrics: RolloutMetricJson[] = []): RolloutMetricJson | undefined {
  const order = ["Failed", "Error", "Inconclusive", "NoData", "Undecided", undefined, "Successful"];
  const rank = (m: RolloutMetricJson) => order.indexOf(metricVerdict(m)) - (order.slice(0, 4).includes(m.phase) ? order.length : 0);
  return metrics.filter((m) => !m.dryRun).sort((a, b) => rank(a) - rank(b) || Number(isUnchecked(b)) - Number(isUnchecked(a)))[0];
}

/** overallHealth summarizes the deciding metrics. It is never "ok" without a measurement. */
export function overallHealth(metrics: RolloutMetricJson[] | undefined): Health {
  const worst = worstMetric(metrics);
  if (!worst) {
    return { level: "unknown", label: "No metrics are measured" };
  }
  const { level, label } = metricHealth(worst);
  return {
    level,
    label: level === "ok" ? `${counted(metrics?.filter((m) => !m.dryRun).length ?? 0, "metric")} healthy` : `${worst.name}: ${label}`,
  };
}

/** describeCounts says how many of a metric's measurements passed, and how many may fail. */
export function describeCounts(m: RolloutMetricJson): string {
  const { successful = 0, failed = 0, failureLimit = 0 } = m;
  const others = Object.entries({ failed, inconclusive: m.inconclusive, "without data": m.noData, "with a query error": m.errors }).flatMap(
    ([label, n]) => (n ? [`${n} ${label}`] : []),
  );
  const tolerance =
    failureLimit < 0 || m.dryRun
      ? ""
      : failureLimit === 0
        ? ` No ${m.provider === "requests" ? "failed measurement" : "failure"} is tolerated.`
        : ` ${counted(failureLimit, "failure")} ${failureLimit === 1 ? "is" : "are"} tolerated.`;
  const counts =
    successful + others.length > 0
      ? [`${counted(successful, "measurement")} passed`, ...others].join(", ")
      : m.measurements?.length
        ? m.provider === "outcomes"
          ? "More users are needed for a verdict"
          : "No measurement has a verdict yet"
        : "Not measured yet";
  return `${counts}.${tolerance}`;
}

/** rolloutStatus returns the headline for a rollout's phase and audience. */
export function rolloutStatus(r: RolloutJson): string {
  if (r.remainingWeight) {
    return `Stopped: ${percent(Number(r.remainingWeight))} still get ${candidateLabel(r)}`;
  }
  const stage = stageAt(r);
  const where = stage?.ring ? `in ${audience(stage)}` : stage?.weight ? `at ${audience(stage)}` : "before the first users";
  const ended: Record<string, string> = {
    completed: "Completed",
    aborted: "Aborted",
    rolled_back: "Rolled back",
    superseded: "Superseded",
  };
  const waiting = r.hold ? "Held" : awaitsApproval(r) && !isResumable(r) ? "Awaiting approval" : "Paused";
  return ended[r.phase ?? ""] ?? `${r.phase === "paused" ? waiting : "Running"} ${where}`;
}

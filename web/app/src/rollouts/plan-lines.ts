// Describes the plan of a rollout for reviewers. A detail with an unknown code keeps the message of the server.
import type { ChangedDetailJson, ChangedItemJson } from "../api/hoist/v1/change_pb";
import { decodeRecord } from "../shared/diff";
import { counted } from "../shared/format";
import { formatLimit, metricLimit } from "../shared/measurements";
import type { PlanMetric } from "./plan-metric";
import { allowedDifferences, describeDifferences } from "./plan-requests";
import { formatSeconds, parseSeconds } from "../shared/rollout-steps";

const readableDuration = (text: string) => (Number.isInteger(parseSeconds(text)) ? formatSeconds(parseSeconds(text)) : text);

function describeCondition(m: PlanMetric): string {
  if (m.requests) {
    return "fails if the new variant's requests are significantly less healthy than the stable variant's";
  }
  const conditions = [
    m.failureCondition && `fails if ${m.failureCondition}`,
    m.successCondition && `passes if ${m.successCondition}`,
  ].filter(Boolean);
  const limit = metricLimit(m);
  // The limit alone would hide the rest of a compound condition.
  if (limit && conditions.length === 1 && /^result(\[0\])?\s*[<>]=?\s*[-\d.e]+$/.test(m.failureCondition || m.successCondition || "")) {
    return `must stay ${limit.harm === "above" ? "below" : "above"} ${formatLimit(limit, m.unit)}`;
  }
  return (
    conditions.join(" and ") ||
    (m.outcomes ? "must not be worse than the stable variant" : m.burnRate ? "must stay within its error budget" : "has no condition")
  );
}

function describeMetric(m: PlanMetric): string {
  const failures = m.failureLimit ?? 0;
  const source = m.prometheus ?? m.web;
  const origin = source?.source ?? m.prometheus?.address ?? m.web?.url;
  const query = m.prometheus?.query ?? [m.web?.path, m.web?.jsonPath].filter(Boolean).join(" ");
  const described = [
    "name",
    "unit",
    "interval",
    "failureLimit",
    "failureCondition",
    "successCondition",
    "guardStable",
    "noData",
    "scope",
    "prometheus",
    "web",
    "outcomes",
    "requests",
    "allow",
    "minRequests",
  ];
  const others = Object.entries({ ...m, ...m.requests }).flatMap(([name, value]) =>
    described.includes(name) ? [] : [typeof value === "object" ? name : `${name} ${value as string}`],
  );
  const allowed = allowedDifferences(m.requests);
  const settings = [
    allowed.length > 0 && `Allowed: ${describeDifferences(allowed)}`,
    m.requests?.minRequests && `Needs ${counted(m.requests.minRequests, "request")} at each step`,
    m.interval && `Measured every ${readableDuration(m.interval)}`,
    m.scope === "global" && "Covers all users",
    failures < 0
      ? "Any number of failures is tolerated"
      : failures === 0
        ? `No ${m.requests ? "failed measurement" : "failure"} is tolerated`
        : `${counted(failures, "failure")} ${failures === 1 ? "is" : "are"} tolerated`,
    m.guardStable && "The stable variant is measured too",
    m.noData && (m.noData === "pass" ? "Missing data counts as healthy" : `Without data: ${m.noData}`),
    m.outcomes && `Event metric: ${m.outcomes.metric}`,
    others.length > 0 && `Other settings: ${others.join(", ")}`,
  ];
  const lines = [`Metric ${m.name} ${describeCondition(m)}.`, `${settings.filter(Boolean).join(". ")}.`];
  return [...lines, origin && `Source: ${origin}`, query && `Query: ${query}`].filter(Boolean).join("\n");
}

/** The record of the action of a rollout or an experiment. */
interface Action {
  move?: string;
  variant?: string;
  reason?: string;
  supersede?: boolean;
}

/** actionOf returns the action that an item performs on a rollout or an experiment. */
export const actionOf = ({ details = [] }: ChangedItemJson): Action =>
  decodeRecord<Action>(details.find((d) => d.code === "action")?.record) ?? {};

const actions: Record<string, string | undefined> = { start: "Starts a rollout.", retry: "Retries the rollout." };

/** describeDetail returns the readable form of one fact about a rollout or template. Further facts follow a line break. */
export function describeDetail(item: ChangedItemJson, { code, message = "", record }: ChangedDetailJson): string {
  const metric = code === "metric" || code === "dry-run-metric" ? decodeRecord<PlanMetric>(record) : undefined;
  if (metric) {
    return `${code === "metric" ? "" : "Report only, the result is ignored: "}${describeMetric(metric)}`;
  }
  const { move = "", reason, supersede } = actionOf(item);
  return (code === "action" && item.kind === "rollout" && !reason && !supersede && actions[move]) || message;
}

/** describePlanTarget names the new variant of a rollout's flag, with keys between backticks. It returns "" for a config. */
export function describePlanTarget(item: ChangedItemJson): string {
  const {
    flag,
    seat = "",
    target,
  } = decodeRecord<{ flag?: string; seat?: string; target?: { variant?: string; value?: unknown } }>(item.after) ?? {};
  const part = seat.startsWith("rule:") ? `rule \`${seat.slice("rule:".length)}\`` : "the default";
  return target?.variant && target.value === undefined ? `Moves ${part} of \`${flag}\` to \`${target.variant}\`.` : "";
}

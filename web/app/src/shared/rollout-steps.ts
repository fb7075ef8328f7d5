// Groups the steps of a rollout into stages, one for each audience, and estimates when each begins.
import type { RolloutJson, RolloutStepJson } from "../api/hoist/v1/rollout_pb";
import { percent } from "./served";

const units: Record<string, number> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };

/** parseSeconds parses a duration such as 1h30m. It returns NaN for invalid input. */
export function parseSeconds(span: string): number {
  const parts = [...span.matchAll(/(\d+(?:\.\d+)?)([smhdw])/g)];
  return parts.length > 0 && parts.map((p) => p[0]).join("") === span.replace(/\s/g, "")
    ? parts.reduce((sum, [, n, unit]) => sum + Number(n) * (units[unit ?? ""] ?? 0), 0)
    : Number.NaN;
}

/** formatSeconds formats a duration in its two largest units, such as "2 h 30 min". */
export function formatSeconds(seconds: number): string {
  const total = Math.max(0, Math.round(seconds));
  const parts = Object.entries({ d: total / 86_400, h: (total / 3600) % 24, min: (total / 60) % 60, s: total % 60 }).map(([unit, n]) =>
    n >= 1 ? `${Math.floor(n)}\u00a0${unit}` : "",
  );
  const first = parts.findIndex(Boolean);
  return first < 0
    ? "0\u00a0s"
    : parts
        .slice(first, first + 2)
        .join(" ")
        .trim();
}

export const isLive = (r: RolloutJson) => !["completed", "aborted", "rolled_back", "superseded"].includes(r.phase ?? "");

/** Stage is a step that changes the audience, with the waiting steps that follow it. */
export interface Stage {
  /** The index of its first step. */
  first: number;
  steps: RolloutStepJson[];
  weight: number;
  ring?: string;
}

/** stagesOf ends with a stage for all users even if no step sets that weight, because every rollout completes at 100 %. */
export function stagesOf(steps: RolloutStepJson[] = []): Stage[] {
  const stages: Stage[] = [];
  for (const [first, step] of steps.entries()) {
    if (step.omitted) {
      continue;
    }
    const [last, weight] = [stages.at(-1), Number(step.weight ?? 0)];
    if (last?.weight === weight && step.kind !== "setRing") {
      last.steps.push(step);
    } else {
      stages.push({ first, steps: [step], weight, ring: step.kind === "setRing" ? step.names?.[0] : undefined });
    }
  }
  return stages.at(-1)?.weight === 100 ? stages : [...stages, { first: steps.length, steps: [], weight: 100 }];
}

export const stageAt = (r: RolloutJson, step = r.step ?? 0) =>
  stagesOf(r.steps)
    .filter((s) => s.first <= step)
    .at(-1);

/** isSkipped reports whether an operator omitted the step that begins a stage. The completion still reaches all users. */
export const isSkipped = (r: RolloutJson, { first, weight }: Stage): boolean =>
  (r.events ?? []).some(
    ({ attempt, move, from = 0, step = 0 }) =>
      attempt === r.attempt && from < first && weight < 100 && (move === "promote-full" || (move === "skip" && first < step)),
  );

/** withMinWeight returns the steps of a plan as they are served if the rollout continues a split at that weight. */
export function withMinWeight(steps: RolloutStepJson[], weight = 0): RolloutStepJson[] {
  const isMerged = (i: number) => weight > 0 && steps.slice(0, i + 1).every((step) => Number(step.weight ?? 0) <= weight);
  const isHeldWeight = (i: number) => steps[i]?.kind === "setWeight" && Boolean(steps[i + 1]?.holdSeconds) && isMerged(i);
  return steps
    .filter((_, i) => ![i, i - 1].some((first) => isHeldWeight(first) && isHeldWeight(first + 2)))
    .map((step) => ({ ...step, weight: Math.max(Number(step.weight ?? 0), weight) }));
}

/** supersededWeight returns the weight that a new rollout takes over. The dry run warns if another bucketing prevents that. */
export function supersededWeight(running: RolloutJson, target: { variant?: string; value?: unknown }, steps: RolloutStepJson[]): number {
  const isSameTarget = target.variant
    ? target.variant === running.candidate
    : JSON.stringify(target.value) === JSON.stringify(running.value);
  const isHealthy = ["", "unseen", "gate", "hold", "approval", "manual"].includes(running.reason ?? "");
  const hasRings = Boolean(running.rings?.length) || steps.some((step) => step.kind === "setRing");
  return isSameTarget && isHealthy && !hasRings ? Number(running.weight ?? 0) : 0;
}

/** nextStage returns undefined if only the completion is left. */
export const nextStage = (r: RolloutJson) => stagesOf(r.steps).find((s) => s.first > (r.step ?? 0));

/** audience names the users of a stage, for use in a sentence. */
export const audience = (stage: Stage | undefined) => (stage?.ring ? `ring ${stage.ring}` : percent(stage?.weight ?? 0));

const holdSeconds = (steps: RolloutStepJson[]) => steps.reduce((sum, s) => sum + (s.omitted ? 0 : Number(s.holdSeconds ?? 0)), 0);

/** isTimed reports whether the duration of a step is known in advance. */
const isTimed = (s: RolloutStepJson) => s.kind === "setWeight" || s.kind === "setRing" || Boolean(s.holdSeconds);

/** planDuration returns how long the steps take, as far as that is known in advance. */
export const planDuration = (steps: RolloutStepJson[]) =>
  steps.every(isTimed)
    ? formatSeconds(holdSeconds(steps))
    : holdSeconds(steps)
      ? `At least ${formatSeconds(holdSeconds(steps))}`
      : "No fixed duration";

function describeWait(s: RolloutStepJson): string {
  switch (s.kind) {
    case "hold":
      return s.holdSeconds ? formatSeconds(Number(s.holdSeconds)) : "until promoted";
    case "approval":
      return s.approvals === 1 ? "until approved" : `until ${s.approvals} approvals`;
    case "analysis":
      return `analysis of ${s.names?.join(", ")}`;
    case "gates":
      return `${s.names?.length === 1 ? "gate" : "gates"} ${s.names?.join(", ")}`;
  }
  return "";
}

export const describeWaits = ({ steps }: Stage) =>
  steps.every(isTimed) && holdSeconds(steps) > 0 ? planDuration(steps) : steps.map(describeWait).filter(Boolean).join(", then ");

/** Times holds when each step begins, in Unix milliseconds. The element after the last step is the completion. */
export type Times = (number | undefined)[];

/** plannedTimes estimates the times if the step with the index first begins at start. No time is known after a step that is not timed. */
export function plannedTimes(steps: RolloutStepJson[], start: number | undefined, first = 0): Times {
  const times: Times = [];
  for (let i = first, at = start; i <= steps.length; i++) {
    const step = steps[i];
    times[i] = at;
    at = at !== undefined && step && isTimed(step) ? at + 1000 * holdSeconds([step]) : undefined;
  }
  return times;
}

/** stepTimes returns when the steps of the current attempt began, and estimates the others while the rollout advances on its own. */
export function stepTimes(r: RolloutJson, now: number): Times {
  const [steps, index] = [r.steps ?? [], r.step ?? 0];
  const current = steps[index];
  const holdEnd = r.holdEnd ? Date.parse(r.holdEnd) : now;
  const overdue = holdEnd < now && Boolean(r.holdEnd && (r.evidenceMissing?.length || r.proxies));
  const advancing = isLive(r) && r.phase !== "paused" && !r.freeze && !overdue && current !== undefined && isTimed(current);
  const times = plannedTimes(steps, advancing ? Math.max(now, holdEnd) : undefined, index + 1);
  for (const e of r.events?.filter((e) => e.attempt === r.attempt) ?? []) {
    times[e.step ?? 0] ??= Date.parse(e.at ?? "");
  }
  return times;
}

/** The waits that Resume does not end. */
const unresumable = ["hold", "approval", "gate", "unseen", "no-data"];

export const isResumable = (r: RolloutJson) => Boolean(r.waits?.some((w) => !unresumable.includes(w.reason ?? "")));

export const awaitsApproval = (r: RolloutJson) => Boolean(r.waits?.some((w) => w.reason === "approval"));

/** A rollback stops waiting for a decision after a week, because a dismissal is stored in one browser only. */
export const maxRollbackAgeMs = 7 * 86_400_000;

/** undecidedRollbacks returns the recent rollbacks of flags without a later rollout. all is one environment's list, newest first. */
export const undecidedRollbacks = (all: RolloutJson[], now: number): RolloutJson[] =>
  all.filter(
    (r) =>
      r.phase === "rolled_back" && now - Date.parse(r.endedAt ?? "") < maxRollbackAgeMs && all.find((other) => other.flag === r.flag) === r,
  );

// The kinds of objects that confirmations show, each with the part of it that a decision depends on.
import { api, ApiError } from "../server/api";
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { EnvironmentJson } from "../api/hoist/v1/environment_pb";
import type { ExperimentJson, MetricJson } from "../api/hoist/v1/experiment_pb";
import type { FlagStateJson } from "../api/hoist/v1/flag_pb";
import type { GuardJson } from "../api/hoist/v1/guard_pb";
import type { RolloutJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { withTitle } from "./review-status";
import { Shown } from "./shown";
import { flags, refreshFlags } from "../server/store";

/** required throws the API's error for a missing object if a list does not have it. */
export function required<T>(found: T | undefined): T {
  if (found === undefined) {
    throw new ApiError("It no longer exists.", "NOT_FOUND");
  }
  return found;
}

/** shownFlags holds the definitions and the kills of flags. Create it when the dialog opens, because it starts from the cache. */
export function shownFlags(environment: string, keys: string[]): Shown<(FlagStateJson | undefined)[]> {
  const cached = () => keys.map((key) => flags.value.get(environment)?.get(key));
  const essenceOf = (state?: FlagStateJson) => `${state?.revision} ${state?.exposures?.find((x) => x.owner === "kill")?.revision}`;
  return new Shown(cached(), {
    name: `${keys.length === 1 ? `flag ${keys.join()}` : "one of the flags"} in ${environment}`,
    read: () => refreshFlags(environment, keys).then(cached),
    essence: (states) => states.map(essenceOf),
    events: (before, after) =>
      keys.filter((_, i) => essenceOf(before[i]) !== essenceOf(after[i])).map((key) => ({ environment, target: `flag/${key}` })),
  });
}

export const shownRollout = (environment: string, rollout: RolloutJson) =>
  new Shown(rollout, {
    name: `the rollout of ${rollout.flag}`,
    read: async () => required((await api.read("RolloutService/Get", { environment, id: rollout.id })).rollout),
    essence: (r) => [r.attempt, r.step, r.weight, r.phase, r.reason, r.approvals?.length],
    events: () => [{ environment, target: `rollout/${rollout.id}` }],
    revision: (r) => r.revision,
  });

export const shownExperiment = (environment: string, experiment: ExperimentJson) =>
  new Shown(experiment, {
    name: "the experiment",
    read: async () => required((await api.read("ExperimentService/Get", { environment, key: experiment.key })).experiment),
    essence: (x) => [x.revision, x.results?.blockers?.filter((b) => b.code === "guardrail_worse").map((b) => b.variant)],
    events: () => [{ environment, target: `experiment/${experiment.key}` }],
    revision: (x) => x.revision,
  });

export const shownMetric = (environment: string, metric: MetricJson) =>
  new Shown(metric, {
    name: "the metric",
    read: async () =>
      required((await api.read("ExperimentService/ListMetrics", { environment })).metrics?.find((m) => m.key === metric.key)),
    essence: (m) => m,
    events: () => [{ environment, target: `metric/${metric.key}` }],
  });

export const shownGuard = (guard: GuardJson) =>
  new Shown(guard, {
    name: "the guard",
    read: async () => required((await api.read("GuardService/Get", { id: guard.id })).guard),
    essence: (g) => [g.status, g.outcome, g.startedAt],
    events: () => [{ environment: guard.environment, target: `guard/${guard.id}` }],
  });

/** shownChange holds a change request or a promotion. */
export const shownChange = (change: ChangeJson) =>
  new Shown(change, {
    name: "the request",
    read: async () => withTitle(required((await api.read("ChangeService/Get", { id: change.id })).change)),
    essence: (c) => [c.diffHash, c.status, c.scheduledAt, c.startAt, c.reviewers],
    events: () => [{ environment: change.environment, target: `change/${change.id}` }],
    revision: (c) => c.revision,
  });

export const shownSchedules = (environment: string, schedules: ScheduleJson[]) =>
  new Shown(schedules, {
    name: "the planned change",
    read: () => Promise.all(schedules.map(({ id }) => api.read("ScheduleService/Get", { environment, id }))),
    essence: (all) => all.map((s) => [s.revision, s.status]),
    events: () => [{ environment, target: `flag/${schedules[0]?.flag}` }],
  });

/** shownEnvironment holds the part of an environment that essence selects. */
export const shownEnvironment = (environment: EnvironmentJson, essence: (e: EnvironmentJson) => unknown) =>
  new Shown(environment, {
    name: `environment ${environment.key}`,
    read: async () => required((await api.read("EnvironmentService/List", {})).environments?.find((e) => e.key === environment.key)),
    essence,
    events: () => [{ environment: environment.key }],
  });

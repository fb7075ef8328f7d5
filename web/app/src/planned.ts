// The planned changes of a flag. Schedules, end dates of targets, and requests or promotions with a start time all have this one form.
import type { ChangeJson } from "./api/hoist/v1/change_pb";
import type { FlagJson } from "./api/hoist/v1/flag_pb";
import type { ScheduleJson } from "./api/hoist/v1/schedule_pb";
import { isBlocked, startsLater } from "./review-status";
import { percent, ruleName, valueText } from "./served";

export interface PlannedChange {
  /** The cause as the server's timeline names it, such as "schedule/s4" or "change/ID". */
  cause: string;
  at: string | undefined;
  /** Keys and values stand between backticks. */
  what: string;
  /** The ID of its request or promotion. */
  review?: string;
  /** Why it will not happen as things stand, or undefined if it will. */
  obstacle?: string;
}

/** describeSchedule describes the action of a schedule. quote marks a variant or a key; flag supplies the name of a rule. */
export function describeSchedule(s: ScheduleJson, flag?: FlagJson, quote = ""): string {
  const who = s.rule ? `The rule ${ruleName(flag?.rules?.find((r) => r.id === s.rule) ?? { id: s.rule })} serves` : "The default serves";
  const value = s.targetValue === undefined ? "the feature" : `${quote}${valueText(s.targetValue).replaceAll("`", "'")}${quote}`;
  switch (s.action) {
    case "ENABLE":
      return "Targeting is on";
    case "DISABLE":
      return "Targeting is off";
    case "REMOVE_TARGET":
      return `The target ${value} ends`;
    case "SET_PERCENTAGE":
      return `${who} ${value} to ${percent(Number(s.targetPercentage ?? 0))}`;
    default:
      return `${who} ${value}`;
  }
}

const scheduleObstacles: Record<string, string> = { paused: "paused", suspended: "suspended by a kill" };

function plannedSchedule(s: ScheduleJson, flag: FlagJson | undefined): PlannedChange[] {
  const obstacle = scheduleObstacles[s.status ?? ""] ?? (s.blocker && "blocked");
  const what = describeSchedule(s, flag, "`");
  const ends = s.status === "active" && !s.cron;
  const at = s.next ?? (s.cron ? undefined : s.start);
  return s.next || obstacle ? [{ cause: `schedule/${s.id}`, at, what: ends ? `End of “${what}”` : what, obstacle }] : [];
}

function plannedRequest(c: ChangeJson): PlannedChange[] {
  const isScheduled = c.status === "SCHEDULED";
  const change = {
    cause: `${c.kind === "promotion" ? "promotion" : "change"}/${c.id}`,
    at: c.scheduledAt ?? c.startAt,
    what: (c.title ?? "").replaceAll("`", "'"),
    review: c.id,
    obstacle: isBlocked(c) ? "blocked" : isScheduled ? undefined : "not approved",
  };
  return isScheduled || startsLater(c) ? [change] : [];
}

/** plannedChanges returns the planned changes among the schedules and the open requests of one flag, the earliest first. */
export const plannedChanges = (flag: FlagJson | undefined, schedules: ScheduleJson[], requests: ChangeJson[]): PlannedChange[] =>
  [...schedules.flatMap((s) => plannedSchedule(s, flag)), ...requests.flatMap(plannedRequest)].sort(
    (a, b) => (Date.parse(a.at ?? "") || Infinity) - (Date.parse(b.at ?? "") || Infinity) || 0,
  );

// The planned changes of a flag. Schedules, end dates of targets, and requests or promotions with a start time all have this one form.
import type { ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { FreezeJson } from "../api/hoist/v1/rollout_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { startsLater, stateOf } from "../shared/review-status";
import { percent, ruleName, valueText } from "../shared/served";
import { listNames } from "../shared/format";
import { formatInstant, localZone } from "../shared/local-time";

export interface PlannedChange {
  /** The causes as the server's timeline names them, such as "schedule/s4" or "change/ID". */
  causes: string[];
  at: string | undefined;
  /** Keys and values stand between backticks. */
  what: string;
  /** The ID of its request or promotion. */
  review?: string;
  /** Its schedules, in the order in which a draft creates them. */
  schedules?: ScheduleJson[];
  /** The targeting key, if the change is the end date of a target. */
  target?: string;
  /** Why it will not happen as things stand, or undefined if it will. */
  obstacle?: string;
  /** The keys of the flags that it changes. */
  flags: string[];
  /** It waits for the end of a freeze. */
  isFrozen?: boolean;
  /** The stop that holds it. */
  heldBy?: string;
  /** Why it will do less than its author was shown. */
  notice?: string;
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
      return `${who} ${value} to ${percent(Number((s.laterLevels?.[0] ?? { percentage: s.targetPercentage }).percentage ?? 0))}`;
    default:
      return `${who} ${value}`;
  }
}

export const notApproved = "not approved";

const scheduleObstacles: Record<string, string> = { paused: "paused", held: "held" };

const requestObstacles: Record<string, string> = {
  held: "held",
  blocked: "blocked",
  returned: notApproved,
  "awaiting-approval": notApproved,
  ready: notApproved, // only its last approval would have scheduled it
};

const dayNames = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/** The recurrences that a draft offers, by the weekdays of their cron expression. An overnight period ends on nextDays. */
export const recurrences = new Map<string, { label: string; nextDays: string }>([
  ["*", { label: "Every day", nextDays: "*" }],
  ["1-5", { label: "Monday to Friday", nextDays: "2-6" }],
  ["0,6", { label: "Saturday and Sunday", nextDays: "0,1" }],
  ...dayNames.map((day, i) => [`${(i + 1) % 7}`, { label: `Every ${day}`, nextDays: `${(i + 2) % 7}` }] as const),
]);

/** parseCron returns the time and the weekdays of a cron expression that has no other conditions. */
export function parseCron(cron = ""): { time: string; weekdays: string } | undefined {
  const [, minute = "", hour = "", weekdays] = /^(\d+) (\d+) \* \* (\S+)$/.exec(cron) ?? [];
  return weekdays ? { time: `${hour.padStart(2, "0")}:${minute.padStart(2, "0")}`, weekdays } : undefined;
}

/** isReturn reports whether a schedule ends each period of a repeating change. */
export const isReturn = (s: ScheduleJson): boolean => s.metadata?.role === "return";

/** describeRecurrence returns a text such as "every day from 09:00 to 17:00", or "" if the schedules of a change do not repeat. */
export function describeRecurrence(schedules: ScheduleJson[]): string {
  const { cron, timezone = "UTC" } = schedules.find((s) => !isReturn(s)) ?? {};
  const [start, end] = [parseCron(cron), parseCron(schedules.find(isReturn)?.cron)];
  const days = recurrences.get(start?.weekdays ?? "")?.label.replace("Every", "every");
  const text = days ? `${days} ${end ? `from ${start?.time} to ${end.time}` : `at ${start?.time}`}` : `on the cron schedule “${cron}”`;
  return cron ? `${text}${timezone === localZone() ? "" : ` (${timezone})`}` : "";
}

/** groupSchedules returns the schedules of each planned change. Those that one draft has created share a group in their metadata. */
function groupSchedules(schedules: ScheduleJson[]): ScheduleJson[][] {
  const groups = new Map<string | undefined, ScheduleJson[]>();
  const rank = (s: ScheduleJson) => (isReturn(s) ? 0 : s.action?.startsWith("SET_") ? 1 : 2);
  for (const s of [...schedules].sort((a, b) => rank(a) - rank(b))) {
    const key = s.metadata?.group ? `${s.metadata.group} ${s.start} ${s.end}` : s.id;
    groups.set(key, [...(groups.get(key) ?? []), s]);
  }
  return [...groups.values()];
}

/** isFrozenAt reports whether a freeze covers a flag at an instant, or now. Without a flag, only freezes of whole environments count. */
export const isFrozenAt = (freezes: FreezeJson[], flag: string | undefined, at?: string): boolean =>
  freezes.some((f) => (!f.flag || f.flag === flag) && (!f.until || !at || Date.parse(f.until) > Date.parse(at)));

function plannedSchedules(schedules: ScheduleJson[], flag: FlagJson | undefined, freezes: FreezeJson[]): PlannedChange {
  const obstacle = schedules.map((s) => scheduleObstacles[s.status ?? ""] ?? (s.blocker && "blocked")).find(Boolean);
  const { status, cron, start, end, next, action, targetValue, hold, flag: key = "" } = schedules.at(-1) ?? {};
  const starts = schedules.every(isReturn) ? schedules : schedules.filter((s) => !isReturn(s)).reverse();
  const actions = listNames(starts.map((s, i) => describeSchedule(s, flag, "`").replace(/^T/, i > 0 ? "t" : "T")));
  const period = [describeRecurrence(schedules), end && `until ${formatInstant(end)}`].filter(Boolean);
  return {
    causes: schedules.map((s) => `schedule/${s.id}`),
    at: hold?.due ?? next ?? (obstacle && !cron ? start : undefined),
    what: end && (cron ? next === end : status === "active") ? `End of “${actions}”` : [actions, ...period].join(", "),
    flags: [key],
    isFrozen:
      Boolean(next) && isFrozenAt(schedules.every((s) => s.passesFreezes) ? freezes.filter((f) => f.delaysEnds) : freezes, key, next),
    schedules,
    target: action === "REMOVE_TARGET" ? (targetValue as string) : undefined,
    obstacle,
    heldBy: schedules.find((s) => s.hold)?.hold?.reason,
    notice: schedules.find((s) => s.notice)?.notice,
  };
}

function plannedRequest(c: ChangeJson): PlannedChange[] {
  const change = {
    causes: [`${c.kind === "promotion" ? "promotion" : "change"}/${c.id}`],
    at: c.scheduledAt ?? c.startAt,
    what: (c.title ?? "").replaceAll("`", "'"),
    flags: c.writtenFlags ?? [],
    isFrozen: stateOf(c) === "frozen",
    review: c.id,
    heldBy: c.hold?.reason,
    obstacle: requestObstacles[stateOf(c)],
    notice: c.notice,
  };
  return c.status === "SCHEDULED" || c.hold || startsLater(c) ? [change] : [];
}

/** plannedChanges returns the planned changes among the schedules and the open requests of one flag, the earliest first. */
export const plannedChanges = (
  flag: FlagJson | undefined,
  schedules: ScheduleJson[],
  requests: ChangeJson[],
  freezes: FreezeJson[] = [],
): PlannedChange[] =>
  [...groupSchedules(schedules).map((group) => plannedSchedules(group, flag, freezes)), ...requests.flatMap(plannedRequest)].sort(byTime);

/** byTime puts the changes without a time last. */
export const byTime = (a: PlannedChange, b: PlannedChange): number =>
  (Date.parse(a.at ?? "") || Infinity) - (Date.parse(b.at ?? "") || Infinity) || 0;

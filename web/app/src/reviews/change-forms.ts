// Finds the form that can edit a change request which has no flag or segment to open as a draft.
import type { ChangedItemJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { RouteJson } from "../api/hoist/v1/route_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import type { TemplateJson } from "../api/hoist/v1/template_pb";
import { decodeRecord, summarizeDiff } from "../shared/diff";
import type { StoredSchedule } from "./schedule-text";

/** onlyEnables reports whether an item is the write with which a rollout turns targeting on. */
function onlyEnables(item: ChangedItemJson): boolean {
  const [before, after] = [item.before, item.after].map((record) => decodeRecord<FlagJson>(record));
  return (
    Boolean(before && after && !before.enabled) &&
    summarizeDiff("flag", { ...before, enabled: true, default: { variant: before?.off } }, after).length === 0
  );
}

/** proposedRollout returns the rollout that a request starts, if the start form can replace the whole request. */
export function proposedRollout({ items = [] }: ChangeJson): { flag: string; item: ChangedItemJson } | undefined {
  const item = items.find((i) => i.kind === "rollout" && i.change === "added");
  const flag = decodeRecord<{ flag: string }>(item?.after)?.flag;
  return item && flag && items.every((i) => i === item || (i.kind === "flag" && i.key === flag && onlyEnables(i)))
    ? { flag, item }
    : undefined;
}

const soleCreation = ({ items = [] }: ChangeJson, ...kinds: string[]) =>
  items.find((i) => items.length === 1 && i.change === "added" && kinds.includes(i.kind ?? ""));

/** proposedSchedules returns the schedules that a request creates for one flag, or none if it does anything else. */
export function proposedSchedules({ items = [] }: ChangeJson): ScheduleJson[] {
  const schedules = items.flatMap((item) => (item.change === "added" && scheduleOf(item)) || []);
  return schedules.length === items.length && schedules.every((s) => s.flag === schedules[0]?.flag) ? schedules : [];
}

/** scheduleOf returns the schedule that an item creates, as the API accepts it. A schedule with levels can only come from a file. */
export function scheduleOf(item: ChangedItemJson): ScheduleJson | undefined {
  const stored = item.kind === "schedule" ? decodeRecord<StoredSchedule & Pick<ScheduleJson, "metadata">>(item.after) : undefined;
  if (!stored?.action) {
    return undefined;
  }
  const {
    name,
    flag,
    rule,
    action,
    variant,
    targetingKey,
    value = variant ?? targetingKey,
    weight = 0,
    cron,
    zone,
    start,
    end,
    land,
    metadata,
  } = stored;
  const target = {
    targetValue: value as ScheduleJson["targetValue"],
    targetPercentage: action === "SET_PERCENTAGE" ? weight / 1000 : undefined,
  };
  return { name, flag, rule, action, ...target, cron, timezone: zone, start, end, land, metadata };
}

/** isResume reports whether an item resumes a held request or promotion, whose ID is then its key. */
export const isResume = (item: ChangedItemJson): boolean => item.verb === "change.resume";

/** routeOf returns the route that an item saves. */
export const routeOf = (item: ChangedItemJson): RouteJson | undefined =>
  item.kind === "route" ? decodeRecord<RouteJson>(item.after) : undefined;

/** proposedFlag returns the flag or config that a request creates, if the New flag dialog shows everything that it serves. */
export function proposedFlag(change: ChangeJson): FlagJson | undefined {
  const flag = decodeRecord<FlagJson>(soleCreation(change, "flag", "config")?.after);
  return flag && (flag.kind === "config" || (!flag.enabled && !flag.rules?.length && flag.off && flag.default?.variant)) ? flag : undefined;
}

/** proposedTemplate returns the template that a request creates or edits, if that is all it does. */
export function proposedTemplate({ items = [] }: ChangeJson): TemplateJson | undefined {
  const [item] = items;
  return items.length === 1 && item?.kind === "template" && item.after
    ? { ...decodeRecord<TemplateJson>(item.after), expandedSteps: item.steps }
    : undefined;
}

/** flagOf returns the key of the flag that an item changes. Routes, rollouts and experiments name it in their record. */
export function flagOf({ kind, key, before, after }: ChangedItemJson): string | undefined {
  if (kind === "flag" || kind === "config" || kind === "schedule") {
    return key?.split("/")[0]; // the key of a schedule is FLAG or FLAG/RULE
  }
  const record = kind === "segment" ? undefined : after || before;
  return record && (JSON.parse(atob(record)) as { flag?: string }).flag; // keys are ASCII, so other text need not be decoded
}

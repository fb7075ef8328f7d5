// Converts between schedules and a draft that ends or repeats. Such a draft does not edit the flag: a schedule overrides each edited part.
import type { FlagJson, ServeJson } from "../api/hoist/v1/flag_pb";
import type { ScheduleJson } from "../api/hoist/v1/schedule_pb";
import { diffDefinitions } from "../shared/diff";
import { type Draft, same, type Timing, without } from "./draft";
import { finalizeDraft, unsavedRuleId } from "./draft-edits";
import { fromLocalInput, parseTimeOfDay, toLocalInput, wallTimeOf, zoneOf } from "../shared/local-time";
import { isReturn, parseCron, recurrences } from "./planned";
import { targetKeys, targetRules, withTargets } from "../shared/flag-edits";

type ScheduledDraft = Pick<Draft, "flag" | "base" | "switched" | "replaces" | keyof Timing>;

/**
 * expiringTargets returns the new targets for which Until is an end date. It returns none if another edit of the draft would outlast them.
 * Turning targeting on does not, if all other users keep the off variant.
 */
function expiringTargets({ flag, base: { flag: saved = {} }, later, until, weekdays, replaces }: ScheduledDraft): string[] {
  if (later === undefined || until === undefined || weekdays || replaces) {
    return [];
  }
  const added = without(targetRules(flag).flatMap(targetKeys), targetRules(saved).flatMap(targetKeys));
  const rest = targetRules(flag).reduce(
    (f, list) => withTargets(f, list.then?.variant ?? "", without(targetKeys(list), added), list),
    flag,
  );
  const isPilot = !saved.enabled && !rest.rules && rest.default?.variant === rest.off;
  const lasting = finalizeDraft({
    flag: isPilot ? { ...rest, enabled: saved.enabled, default: saved.default } : rest,
    base: { flag: saved },
  });
  return diffDefinitions("flag", saved, lasting).length === 0 ? added : [];
}

/** definitionOf returns the flag that a draft saves, with Until as the end date of its new targets. */
export function definitionOf(draft: ScheduledDraft): FlagJson {
  const [flag, end, keys] = [finalizeDraft(draft), fromLocalInput(draft.until ?? ""), expiringTargets(draft)];
  return end && keys.length > 0 ? { ...flag, until: { ...flag.until, ...Object.fromEntries(keys.map((key) => [key, end])) } } : flag;
}

/** needsSchedules reports whether a draft is saved as schedules. */
export function needsSchedules(draft: ScheduledDraft): boolean {
  const { later, until, weekdays, replaces } = draft;
  return Boolean(replaces) || (later !== undefined && (until !== undefined || Boolean(weekdays)) && expiringTargets(draft).length === 0);
}

/** endError returns why Until cannot be used, or "". */
export const endError = ({ later = "", until }: Timing): string =>
  until === undefined || (fromLocalInput(until) ?? "") > (fromLocalInput(later) ?? "") ? "" : "Enter an end that is after the start.";

/** unschedulableReason never advises saving a rule or a target first, because that would release it at once and without an end. */
function unschedulableReason({ kind, rules = [] }: FlagJson): string {
  if (kind === "config") {
    return "Only a new value can end or repeat. Remove the other edits from this draft.";
  }
  return rules.some(({ id = "" }) => unsavedRuleId.test(id))
    ? "A new rule cannot end or repeat. For a trial, add the users under Targets, or add the customer to a segment with an end date."
    : "These edits cannot end or repeat together. Plan either new targets, or the switch and what the default or a saved rule serves.";
}

/** serveAction returns the action that changes the result of a rule or the default, if a schedule can do that. */
function serveAction(before: ServeJson = {}, after: ServeJson = {}, rule?: string): ScheduleJson[] {
  if (after.variant) {
    return after.variant === before.variant ? [] : [{ action: "SET_VALUE", rule, targetValue: after.variant }];
  }
  const [part, ...others] = after.split?.weights?.filter((w) => w.variant !== before.variant) ?? [];
  return before.variant && part?.variant && others.length === 0
    ? [{ action: "SET_PERCENTAGE", rule, targetValue: part.variant, targetPercentage: (part.weight ?? 0) / 1000 }]
    : [];
}

/** withAction returns the definition that serves what a flag serves under a schedule. */
function withAction(flag: FlagJson, { action, rule, targetValue, targetPercentage }: ScheduleJson): FlagJson {
  if (action === "ENABLE" || action === "DISABLE") {
    return { ...flag, enabled: action === "ENABLE" || undefined };
  }
  if (flag.kind === "config") {
    return { ...flag, value: targetValue };
  }
  const [variant, weight] = [targetValue as string, Math.round(Number(targetPercentage ?? 0) * 1000)];
  const replace = ({ label, variant: rest }: ServeJson = {}): ServeJson => {
    const shared = (flag.variants ?? []).filter(({ key }) => key === variant || key === rest);
    const weights = shared.map(({ key }) => ({ variant: key, weight: key === variant ? weight : 100_000 - weight }));
    return action === "SET_VALUE" ? { variant, label } : { split: { weights }, label };
  };
  return rule
    ? { ...flag, rules: flag.rules?.map((r) => (r.id === rule ? { ...r, then: replace(r.then) } : r)) }
    : { ...flag, default: replace(flag.default) };
}

/** actionsBetween returns the actions that turn one definition into another, with the switch last, or undefined if none can. */
function actionsBetween(before: FlagJson, after: FlagJson): ScheduleJson[] | undefined {
  const actions: ScheduleJson[] = [
    ...(same(before.value, after.value) ? [] : [{ action: "SET_VALUE", targetValue: after.value }]),
    ...(after.rules ?? []).flatMap((r) => serveAction(before.rules?.find(({ id }) => id === r.id)?.then, r.then, r.id)),
    ...serveAction(before.default, after.default),
    ...(!before.enabled === !after.enabled ? [] : [{ action: after.enabled ? "ENABLE" : "DISABLE" }]),
  ];
  return diffDefinitions("flag", actions.reduce(withAction, before), after).length === 0 ? actions : undefined;
}

const cronOf = (time: string, weekdays: string) => `${Number(time.slice(3))} ${Number(time.slice(0, 2))} * * ${weekdays}`;

/** planSchedules returns the schedules of a draft in the order in which they are created, or why the draft cannot be scheduled. */
export function planSchedules(draft: ScheduledDraft): { schedules: ScheduleJson[]; problem?: string } {
  const { flag, base, switched, later = "", until, weekdays, dailyEnd } = draft;
  const reject = (problem: string) => ({ schedules: [], problem });
  const saved = { ...base.flag, enabled: switched === undefined ? base.flag?.enabled : !switched };
  const [start, end] = [fromLocalInput(later), fromLocalInput(until ?? "")];
  const actions = actionsBetween(saved, flag);
  if (!actions) {
    return reject(unschedulableReason(flag));
  }
  if (!start || actions.length === 0) {
    return reject("A planned change needs an edit and a later start. To remove it, cancel it in the timeline.");
  }
  if (endError(draft)) {
    return reject(endError(draft));
  }
  const times = { flag: flag.key, start, end, timezone: zoneOf(later) };
  if (!weekdays) {
    return { schedules: actions.map((action) => ({ ...action, ...times, land: !end || undefined })) };
  }
  const dailyStart = wallTimeOf(later).slice(11);
  const starts = actions.map((action) => ({ ...action, ...times, cron: cronOf(dailyStart, weekdays) }));
  if (!dailyEnd) {
    return { schedules: starts };
  }
  if (!parseTimeOfDay(dailyEnd) || dailyEnd === dailyStart) {
    return reject("Enter a daily end, such as 17:00, that differs from the start.");
  }
  const returns = actionsBetween(flag, saved);
  if (!returns || returns.some(({ action }) => action === "SET_PERCENTAGE")) {
    return reject("A repeating change cannot return to percentages. Save a single variant first.");
  }
  const cron = cronOf(dailyEnd, dailyEnd > dailyStart ? weekdays : (recurrences.get(weekdays)?.nextDays ?? ""));
  return { schedules: [...returns.map((action) => ({ ...action, ...times, cron, metadata: { role: "return" } })), ...starts] };
}

/** settingsOf returns a string that is equal for schedules that do the same. */
function settingsOf({
  action,
  rule,
  targetValue,
  targetPercentage,
  start,
  end,
  cron,
  timezone,
  land,
  name,
  metadata,
}: ScheduleJson): string {
  const times = [Date.parse(start ?? ""), Date.parse(end ?? ""), cron, cron && (timezone || "UTC")];
  return JSON.stringify([action, rule, targetValue, targetPercentage, times, land, name, { ...metadata, group: undefined }]);
}

/** draftOfSchedules returns the draft that planSchedules turns into these schedules, or undefined if a draft would lose a setting. */
export function draftOfSchedules(saved: FlagJson, schedules: ScheduleJson[]): (Timing & { flag: FlagJson }) | undefined {
  const starts = schedules.filter((s) => !isReturn(s));
  const { start, end, cron, timezone } = starts[0] ?? {};
  const zone = timezone || (cron && "UTC"); // a repetition follows the clocks of its own zone
  const draft = {
    flag: starts.reduce(withAction, saved),
    later: toLocalInput(start, zone),
    until: end && toLocalInput(end, zone),
    weekdays: parseCron(cron)?.weekdays,
    dailyEnd: parseCron(schedules.find(isReturn)?.cron)?.time,
  };
  const planned = planSchedules({ ...draft, base: { flag: saved } }).schedules;
  const isOffered = !draft.weekdays || recurrences.has(draft.weekdays);
  return isOffered && planned.length > 0 && same(planned.map(settingsOf).sort(), schedules.map(settingsOf).sort()) ? draft : undefined;
}

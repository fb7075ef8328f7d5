// Describes the schedule in a change request to its approver.
import { literal } from "../shared/diff-lines";
import { formatInstant } from "../shared/local-time";
import { percent } from "../shared/served";
import { describeRecurrence } from "../flags/planned";

/** The stored form of a schedule, which differs from the API's message. Weights are in thousandths of a percent. */
export interface StoredSchedule {
  name?: string;
  flag?: string;
  rule?: string;
  action?: string;
  variant?: string;
  base?: string;
  levels?: { at: string; weight: number }[];
  value?: unknown;
  weight?: number;
  start?: string;
  end?: string;
  cron?: string;
  zone?: string;
  land?: boolean;
  targetingKey?: string;
}

export function describeStoredSchedule(s: StoredSchedule): string[] {
  const subject = s.rule ? `Rule ${s.rule}` : "The default";
  const serves = (weight = 0) => `${subject} serves ${s.variant} to ${percent(weight / 1000)} of users`;
  if (s.action === "REMOVE_TARGET") {
    return [`The target ${s.targetingKey} ends on ${formatInstant(s.start ?? "")}`];
  }
  if (!s.action) {
    return [
      ...(s.levels ?? []).map((level) => `From ${formatInstant(level.at)}: ${serves(level.weight)}`),
      ...(s.base ? [`All other users get ${s.base}`] : []),
    ];
  }
  const actions: Record<string, string> = {
    ENABLE: "Turns targeting on",
    DISABLE: "Turns targeting off",
    SET_PERCENTAGE: serves(s.weight),
    SET_VALUE: s.value === undefined ? `${subject} serves ${s.variant}` : `Sets the value to ${literal(s.value)}`,
  };
  return [
    s.name && `Name: ${s.name}`,
    actions[s.action] ?? s.action,
    s.cron && `Repeats ${describeRecurrence([{ cron: s.cron, timezone: s.zone }])}`,
    s.start && `Starts ${formatInstant(s.start)}`,
    s.end && `Ends ${formatInstant(s.end)}`,
    s.land ? "Edits the flag permanently" : "Overrides the flag without editing it",
  ].filter((line): line is string => Boolean(line));
}

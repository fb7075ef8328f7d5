// Formats server strings for display.
import { formatInstant } from "./local-time";

/** duration formats "1h30m0s" as "1 h 30 min". It returns other text unchanged. */
export function duration(text: string): string {
  const [, hours, minutes, seconds] = /^(?:(\d+)h)?(?:(\d+)m)?(?:([\d.]+)s)?$/.exec(text) ?? [];
  const parts = Object.entries({ h: hours, min: minutes, s: seconds }).filter(([, n]) => Number(n) > 0);
  return parts.map(([unit, n]) => `${n}\u00a0${unit}`).join(" ") || text;
}

/** reasonOf returns the reason that a user gave for an audit event. It omits the messages of the scheduler and the rollout controller. */
export function reasonOf({ verb = "", reason = "", actor }: { verb?: string; reason?: string; actor?: { kind?: string } }): string {
  const controller = /^(rollout|guard)\./.test(verb) && (actor?.kind === "system" || /^rollout\.(supersede|gates)/.test(verb));
  if (verb.startsWith("environment.")) {
    return reason.replace(/"(\d{4}-\S+Z)"/g, (_, at: string) => formatInstant(at)); // the server appends the end of a freeze in UTC
  }
  return verb === "schedule.move" || controller ? "" : reason;
}

/** counted returns a number with its noun, such as "1 client" or "1,200 clients". */
export const counted = (count: number, noun: string): string => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** valueText returns a string unchanged and any other value as JSON. */
export const valueText = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value ?? null));

/** listNames returns "a, b and c". It counts all but the first two names of a longer list. */
export function listNames(names: string[]): string {
  const shown = names.length > 3 ? [...names.slice(0, 2), `${(names.length - 2).toLocaleString("en")} more`] : names;
  return [shown.slice(0, -1).join(", "), shown.at(-1)].filter(Boolean).join(" and ");
}

/** abbreviated shortens a key or a value for a list, which must not grow with it. */
export function abbreviated(text: string, maxLength = 80): string {
  const characters = [...text];
  return characters.length > maxLength ? `${characters.slice(0, maxLength - 1).join("")}…` : text;
}

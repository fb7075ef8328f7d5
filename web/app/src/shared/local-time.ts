// Converts between instants, which URLs and the API use, and the local times that users read and type.
import type { NamedTimeJson } from "../api/hoist/v1/common_pb";

export const localZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone;

function formatParts(time: Date): Record<string, string | undefined> {
  const format = new Intl.DateTimeFormat("en-GB", {
    year: "numeric",
    month: "long",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    second: "2-digit",
    hourCycle: "h23",
    timeZoneName: "longOffset",
  });
  return Object.fromEntries(format.formatToParts(time).map((part) => [part.type, part.value]));
}

/** dateText has the year unless the time lies in the next eleven months. */
function dateText(time: Date, { day, month, year }: Record<string, string | undefined>): string {
  const [now, horizon] = [new Date(), new Date()];
  horizon.setMonth(now.getMonth() + 11);
  return `${day} ${month}${time < now || time > horizon ? ` ${year}` : ""}`;
}

/** formatLocalDay returns the day of an instant in the browser's time zone, such as "1 March". */
export const formatLocalDay = (at: string): string => dateText(new Date(at), formatParts(new Date(at)));

/** zoneAbbreviation returns the name of the browser's time zone, such as "CET", if any. Each locale names only its region's zones. */
const zoneAbbreviation = (time: Date): string | undefined =>
  ["en-GB", "en-US"].map((locale) => / ([A-Z]+)$/.exec(time.toLocaleDateString(locale, { timeZoneName: "short" }))?.[1]).find(Boolean);

/** zoneLabel returns the abbreviation of the browser's time zone, or else its offset. */
export const zoneLabel = (time: Date): string =>
  zoneAbbreviation(time) ?? (formatParts(time).timeZoneName?.replace(/^GMT(\+00:00)?/, "") || "UTC");

/**
 * formatInstant formats a time such as "1 March 2099, 06:00 CET". It has the year unless it lies in the next eleven months. The time zone
 * is always the browser's, and is an offset if it has no abbreviation.
 */
export function formatInstant(at: string): string {
  const time = new Date(at);
  if (Number.isNaN(time.getTime())) {
    return at;
  }
  const parts = formatParts(time);
  const { hour, minute, second } = parts;
  const date = dateText(time, parts);
  return `${date}, ${hour}:${minute}${second === "00" ? "" : `:${second}`} ${zoneLabel(time)}`;
}

/** formatDay formats a date without a time, such as 2099-03-01, as "1 March 2099". */
export const formatDay = (day: string): string =>
  new Date(day).toLocaleDateString("en-GB", { day: "numeric", month: "long", year: "numeric", timeZone: "UTC" });

/** splitUtc returns the day and the time of day of a whole minute in UTC, as rules store it. The time is "" at midnight. */
export function splitUtc(value: unknown): { day: string; time: string } | undefined {
  const [, day, time = ""] = /^(\d{4}-\d\d-\d\d)T(\d\d:\d\d):00Z$/.exec(String(value)) ?? [];
  return day && !Number.isNaN(Date.parse(day)) ? { day, time: time === "00:00" ? "" : time } : undefined;
}

/** withLocalTimes replaces the times that the server has listed for a message by their formatInstant. */
export const withLocalTimes = (message: string, times: NamedTimeJson[] = []): string =>
  times.reduce((text, { text: spelling, at }) => (spelling && at ? text.replaceAll(spelling, formatInstant(at)) : text), message);

/**
 * parseInstant returns a time in UTC, or undefined unless the text is an RFC 3339 time. Without an offset, a shared link would be
 * ambiguous.
 */
export function parseInstant(text: string | null): string | undefined {
  const valid = text && /^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(Date.parse(text));
  return valid ? new Date(text).toISOString().replace(".000Z", "Z") : undefined;
}

// The value of a DateTimeInput is a wall-clock time in the browser's zone, such as "2099-03-01T09:00". Another zone follows it in brackets,
// as in "2099-03-01T09:00[America/New_York]".

export const zoneOf = (value: string): string => /\[(.+)\]$/.exec(value)?.[1] ?? localZone();

export const wallTimeOf = (value: string): string => value.replace(/\[.+\]$/, "");

/** inZone returns the value that has the same wall-clock time in another zone. */
export const inZone = (value: string, zone: string): string => wallTimeOf(value) + (zone === localZone() ? "" : `[${zone}]`);

const offsetFormats = new Map<string, Intl.DateTimeFormat>();

/** offsetMs returns how far the clocks of a zone are ahead of UTC at a Unix time in milliseconds. */
function offsetMs(time: number, timeZone: string): number {
  const format = offsetFormats.get(timeZone) ?? new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  offsetFormats.set(timeZone, format);
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(format.format(time)) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

/** knownZone returns a zone if the browser knows it, and otherwise the browser's. The server stores any name with a request. */
function knownZone(zone: string | undefined): string {
  try {
    return zone ? (offsetMs(0, zone), zone) : localZone();
  } catch {
    return localZone();
  }
}

/** toLocalInput returns the value of a DateTimeInput for an instant, in the zone in which it was planned if there is one. */
export function toLocalInput(at: string | undefined, planned?: string): string {
  const [time, zone] = [Date.parse(at ?? ""), knownZone(planned)];
  return at ? inZone(new Date(time + offsetMs(time, zone)).toISOString().slice(0, 16), zone) : "";
}

/**
 * fromLocalInput returns the instant of the value of a DateTimeInput, or undefined if it is incomplete or skipped by a clock change. Of a
 * time that occurs twice, it returns the first.
 */
export function fromLocalInput(value: string): string | undefined {
  const [zone, asUtc, day] = [zoneOf(value), Date.parse(`${wallTimeOf(value)}Z`), 86_400_000];
  if (Number.isNaN(asUtc)) {
    return undefined;
  }
  const candidates = [asUtc - day, asUtc + day].map((near) => parseInstant(new Date(asUtc - offsetMs(near, zone)).toISOString()));
  const wanted = value.includes("T24:00") ? inZone(new Date(asUtc).toISOString().slice(0, 16), zone) : value; // the end of that day
  return candidates.find((at) => at && toLocalInput(at, zone) === wanted);
}

/** parseTimeOfDay returns a time such as "09:30" for "9:30", "0930" or "9.30 am", or undefined if the text is not a time. */
export function parseTimeOfDay(text: string): string | undefined {
  const [, hours, minutes = "00", half] = /^(\d\d?)(?:[:.]?([0-5]\d))? ?(am|pm)?$/.exec(text.trim().toLowerCase()) ?? [];
  if (!hours || Number(hours) > (half ? 12 : 23)) {
    return undefined;
  }
  const hour = half ? (Number(hours) % 12) + (half === "pm" ? 12 : 0) : Number(hours);
  return `${String(hour).padStart(2, "0")}:${minutes}`;
}

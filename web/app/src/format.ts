// Formats server strings for display.

/** duration formats "1h30m0s" as "1 h 30 min". It returns other text unchanged. */
export function duration(text: string): string {
  const [, hours, minutes, seconds] = /^(?:(\d+)h)?(?:(\d+)m)?(?:([\d.]+)s)?$/.exec(text) ?? [];
  const parts = Object.entries({ h: hours, min: minutes, s: seconds }).filter(([, n]) => Number(n) > 0);
  return parts.map(([unit, n]) => `${n}\u00a0${unit}`).join(" ") || text;
}

/** roundMeasurements rounds measured values in a server message to the three digits that plots show. Limits are left unchanged. */
export const roundMeasurements = (text: string) => text.replace(/(measured \[?-?)(\d+\.\d{6,})/g, (_, before: string, digits: string) => `${before}${+Number(digits).toPrecision(3)}`);

/** reasonOf returns the reason of an audit event. It omits that of a schedule run, which only repeats the schedule's ID and time. */
export const reasonOf = (row: { verb?: string; reason?: string }) => (row.verb === "schedule.move" ? "" : (row.reason ?? ""));

/** counted returns a number with its noun, such as "1 client" or "1,200 clients". */
export const counted = (count: number, noun: string): string => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

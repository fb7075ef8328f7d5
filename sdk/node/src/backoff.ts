const FIRST_PAUSE_MS = 500;
export const LONGEST_PAUSE_MS = 30_000;
/** Most outages are short, and a client misses kills while it waits. The lower limit applies for the first EARLY_OUTAGE_MS. */
const LONGEST_EARLY_PAUSE_MS = 5000;
const EARLY_OUTAGE_MS = 60_000;

/** Returns an exponential backoff with full jitter, so that clients that lost the same server do not reconnect together. */
export function backoff(failures: number, outageMs: number): number {
  const limit = outageMs < EARLY_OUTAGE_MS ? LONGEST_EARLY_PAUSE_MS : LONGEST_PAUSE_MS;
  return Math.random() * Math.min(limit, FIRST_PAUSE_MS * 2 ** failures);
}

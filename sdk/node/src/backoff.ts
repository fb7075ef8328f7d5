const FIRST_PAUSE_MS = 500;
export const LONGEST_PAUSE_MS = 30_000;
/** Most outages are short, and a client misses kills while it waits. The lower limit applies for the first EARLY_OUTAGE_MS. */
const LONGEST_EARLY_PAUSE_MS = 5000;
const EARLY_OUTAGE_MS = 60_000;

/** Returns an exponential backoff with full jitter, so that clients that lost the same server do not reconnect together. */
export function backoff(failures: number, outageMs: number): number {
  const limit = outageMs < EARLY_OUTAGE_MS ? LONGEST_EARLY_PAUSE_MS : LONGEST_PAUSE_MS;
  return pauseUpTo(limit, failures);
}

/** The backoff of a client that has flags and can reach no address. The delays of a round add up to at most 5 s in any outage. */
export function resumeBackoff(failures: number, addresses: number): number {
  return pauseUpTo(LONGEST_EARLY_PAUSE_MS / addresses, failures);
}

function pauseUpTo(limitMs: number, failures: number): number {
  return Math.random() * Math.min(limitMs, FIRST_PAUSE_MS * 2 ** failures);
}

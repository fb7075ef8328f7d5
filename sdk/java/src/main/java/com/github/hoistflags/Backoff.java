package com.github.hoistflags;

/**
 * An exponential backoff with full jitter, so that clients that lost the same server do not
 * reconnect together.
 */
final class Backoff {
  static final int LONGEST_MS = 30_000;
  private static final int FIRST_MS = 500;

  /** Most outages are short, and a client misses kills while it waits. */
  private static final double LONGEST_EARLY_MS = 5000;

  /** The part of an outage to which that limit applies for a client without flags. */
  private static final int EARLY_OUTAGE_MS = 60_000;

  private Backoff() {}

  static double delayMs(int failures, double limitMs) {
    return Clock.jitter(Math.min(limitMs, Math.scalb((double) FIRST_MS, failures)));
  }

  /**
   * Returns the limit for a client without a stream. A client that has flags costs a server no
   * snapshot, so it keeps trying every address often, however long the outage lasts.
   */
  static double outageLimitMs(boolean hasFlags, int addresses, double outageMs) {
    if (hasFlags) {
      return LONGEST_EARLY_MS / addresses;
    }
    return outageMs < EARLY_OUTAGE_MS ? LONGEST_EARLY_MS : LONGEST_MS;
  }
}

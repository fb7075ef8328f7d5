package com.github.hoistflags;

/**
 * An exponential backoff with full jitter, so that clients that lost the same server do not
 * reconnect together.
 */
final class Backoff {
  static final int LONGEST_MS = 30_000;
  private static final int FIRST_MS = 500;

  /** Most outages are short, and a client misses kills while it waits. */
  private static final int LONGEST_EARLY_MS = 5000;

  /** The part of an outage to which that limit applies. */
  private static final int EARLY_OUTAGE_MS = 60_000;

  private Backoff() {}

  static double delayMs(int failures, double outageMs) {
    int limitMs = outageMs < EARLY_OUTAGE_MS ? LONGEST_EARLY_MS : LONGEST_MS;
    return Clock.jitter(Math.min(limitMs, Math.scalb((double) FIRST_MS, failures)));
  }
}

package com.github.hoistflags;

/**
 * Counts the streams that were opened to replace a late one. The count outlasts searches and
 * streams, so that clients also back off from servers that are late again and again, as under
 * overload. It is safe for concurrent use.
 */
final class LateAttempts {
  /** One address may be a load balancer, which chooses a server for each connection. */
  static final int MIN_ROUND_SIZE = 3;

  /** This many timely progress marks without an attempt end the backoff. */
  private static final int SETTLED_MARKS = 10;

  private int attempts;
  private long timelyMarks;

  /** From {@link Frame.Progress#retryWithinMs}. */
  private double notBefore = Clock.NEVER;

  /**
   * Returns the delay before the next attempt. A client that is starting does not wait for the
   * server's pace.
   */
  synchronized double pauseMs(int addresses, boolean isStarting) {
    int beyondRound = attempts - Math.max(addresses, MIN_ROUND_SIZE);
    double pauseMs = beyondRound < 0 ? 0 : Backoff.delayMs(beyondRound, Backoff.LONGEST_MS);
    return isStarting ? pauseMs : Math.max(pauseMs, notBefore - Clock.now());
  }

  synchronized void recordAttempt() {
    attempts++;
    timelyMarks = 0;
  }

  /** Handles a mark that was served, or that of an attempt that has lost. */
  synchronized void recordMark(Frame.Progress mark) {
    if (mark.retryWithinMs() > 0) {
      notBefore = Clock.now() + Clock.jitter(mark.retryWithinMs());
    }
    if (mark.leadMs() > 0) {
      notBefore = Clock.NEVER;
      attempts = ++timelyMarks >= SETTLED_MARKS ? 0 : attempts;
    }
  }
}

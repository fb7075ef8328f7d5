package com.github.hoistflags;

import java.time.Duration;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Monotonic time in milliseconds. It is a double, so that "never" is an infinity that survives
 * arithmetic.
 */
final class Clock {
  static final double NEVER = Double.NEGATIVE_INFINITY;

  private Clock() {}

  static double now() {
    return System.nanoTime() / 1e6;
  }

  static double millis(Duration duration) {
    return duration.getSeconds() * 1e3 + duration.getNano() / 1e6;
  }

  /** Converts for the timeouts of java.util.concurrent. The cast saturates. */
  static long nanos(double millis) {
    return (long) (millis * 1e6);
  }

  /** Returns a random delay below the limit. */
  static double jitter(double limitMs) {
    return ThreadLocalRandom.current().nextDouble() * limitMs;
  }

  /** Waits for a future, and reports whether it completed in time. */
  static boolean await(Future<?> future, double timeoutMs) throws InterruptedException {
    try {
      future.get(nanos(timeoutMs), TimeUnit.NANOSECONDS);
      return true;
    } catch (TimeoutException | ExecutionException | CancellationException e) {
      return future.isDone();
    }
  }
}

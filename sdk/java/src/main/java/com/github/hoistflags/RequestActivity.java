package com.github.hoistflags;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Tracks whether an application counts requests, and whether any are running. It is thread-safe.
 */
final class RequestActivity {
  private final Runnable onStatusChange;
  private final AtomicInteger observed = new AtomicInteger();

  /** The running requests that began while no rollout needed counts. */
  private final AtomicInteger unobserved = new AtomicInteger();

  private final AtomicBoolean announced = new AtomicBoolean();
  private final AtomicBoolean idle = new AtomicBoolean();

  RequestActivity(Runnable onStatusChange) {
    this.onStatusChange = onStatusChange;
  }

  /** Records that the application counts requests. */
  void announce() {
    if (!announced.get() && !announced.getAndSet(true)) {
      onStatusChange.run();
    }
  }

  boolean isAnnounced() {
    return announced.get();
  }

  void beginObserved() {
    begin(observed);
  }

  void endObserved() {
    observed.decrementAndGet();
  }

  void beginUnobserved() {
    begin(unobserved);
  }

  void endUnobserved() {
    unobserved.decrementAndGet();
  }

  boolean hasUnobserved() {
    return unobserved.get() > 0;
  }

  /** Marks the application as idle unless a request is running, and returns whether it is idle. */
  boolean markIdle() {
    idle.set(true); // A request that begins concurrently either clears it, or is seen below.
    if (observed.get() > 0 || hasUnobserved()) {
      idle.set(false);
    }
    return isIdle();
  }

  boolean isIdle() {
    return idle.get();
  }

  private void begin(AtomicInteger running) {
    running.incrementAndGet();
    if (idle.get() && idle.getAndSet(false)) {
      onStatusChange.run();
    }
  }
}

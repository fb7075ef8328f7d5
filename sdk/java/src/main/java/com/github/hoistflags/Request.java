package com.github.hoistflags;

import com.github.hoistflags.internal.Splitter;
import java.util.ArrayList;
import java.util.List;

/** One unit of work that is counted for rollouts; see sdk/spec/requests.md. It is thread-safe. */
final class Request {
  static final int HANGING_AFTER_MS = 30_000;

  private static final ThreadLocal<Request> CURRENT = new ThreadLocal<>();

  /**
   * The variant from one rollout. Each has its own counter, because a request can use several
   * clients.
   */
  record Assignment(RequestCounter counter, RequestCounter.Key key, int group) {
    boolean sameRollout(Assignment other) {
      return counter == other.counter
          && key.label().equals(other.key.label())
          && key.flag().equals(other.key.flag());
    }
  }

  private final double began = Clock.now();
  private final Thread thread = Thread.currentThread();

  // The remaining fields are guarded by this, which is locked before a RequestCounter.
  private final List<Assignment> assignments = new ArrayList<>(2);

  /** The time until the response; negative before the response. */
  private double tookMs = -1;

  private boolean counted;
  private boolean failed;
  private boolean ended;

  /** Returns the request of this thread, or null. */
  static Request current() {
    return CURRENT.get();
  }

  /** Sets the request of this thread, and returns the previous request. Both may be null. */
  static Request swap(Request next) {
    Request previous = CURRENT.get();
    CURRENT.set(next);
    return previous;
  }

  synchronized void assign(Assignment next) {
    if (ended) {
      return;
    }
    for (int i = 0; i < assignments.size(); i++) {
      if (assignments.get(i).sameRollout(next)) {
        if (assignments.get(i).group == Splitter.NO_GROUP && !counted) {
          assignments.set(i, next);
        }
        return;
      }
    }
    assignments.add(next);
    if (counted) {
      next.counter.addRequest(next, tookMs, failed);
    } else {
      next.counter.running.add(this);
    }
  }

  /** Stops the request's clock. */
  synchronized void respond() {
    stopClock(Clock.now());
  }

  /** Marks the request as failed, also after its end. */
  synchronized void fail() {
    if (counted && !failed) {
      assignments.forEach(each -> each.counter.addFailure(each));
    }
    failed = true;
  }

  /** Counts the request, unless it was counted while it ran. Later evaluations are ignored. */
  synchronized void end() {
    ended = true;
    countOnce(Clock.now());
  }

  synchronized void countIfOverdue(double now) {
    if (now - began >= HANGING_AFTER_MS) {
      countOnce(now);
    }
  }

  /** Fails and ends the request if its thread has called System.exit, which never returns. */
  void failIfExiting() {
    for (StackTraceElement frame : thread.getStackTrace()) {
      if (frame.getClassName().equals("java.lang.Runtime")
          && frame.getMethodName().equals("exit")) {
        fail();
        end();
      }
    }
  }

  private void stopClock(double now) {
    if (tookMs < 0) {
      tookMs = now - began;
    }
  }

  private void countOnce(double now) {
    if (counted) {
      return;
    }
    counted = true;
    stopClock(now);
    for (Assignment each : assignments) {
      each.counter.running.remove(this);
      each.counter.addRequest(each, tookMs, failed);
    }
  }
}

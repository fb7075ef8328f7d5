package com.github.hoistflags;

import com.github.hoistflags.Subscription.Role;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;

/**
 * Makes one attempt at a time to open a second stream; see "Opening the second stream" and "Giving
 * up" in sdk/spec/stream.md. Only the follower's thread uses it.
 */
final class SecondSeeker {
  /** After this many misses, the addresses are taken to lead to only one server. */
  private static final int MAX_MISSES = 8;

  private static final double NOT_SET = Double.POSITIVE_INFINITY;

  private final Follower follower;
  private final Workers workers;
  private final Semaphore wake;

  /** The server of the last attempt or lost stream; null before the first attempt. */
  private Server last;

  private double dueAt = NOT_SET;

  /** Null if no attempt is running. */
  private Subscription attempt;

  /** Completes with the attempt's first progress mark, or with its failure. */
  private CompletableFuture<Frame.Progress> firstMark;

  /** The number of failures in a row. */
  private int failures;

  private int misses;

  /** An attempt releases wake when {@link #poll} can decide on it. */
  SecondSeeker(Follower follower, Workers workers, Semaphore wake) {
    this.follower = follower;
    this.workers = workers;
    this.wake = wake;
  }

  /**
   * Decides on, plans or starts an attempt, while the first stream is not overdue. Returns null, or
   * a stream to serve: beside the first one if its role is SECOND, and otherwise instead of it.
   */
  Subscription poll(Subscription first, boolean isNeeded) {
    if (!isNeeded || !canHaveSecond(first)) {
      cancel();
      return null;
    }
    if (attempt != null && firstMark.isDone()) {
      Subscription decided = attempt;
      attempt = null;
      if (accept(decided, first.lateness.lastMark())) {
        return decided;
      }
      decided.close();
      return poll(first, true);
    }
    if (attempt == null && dueAt == NOT_SET) {
      dueAt = Clock.now() + pauseMs(first.lateness.lastMark());
    }
    if (untilDueMs() <= 0) {
      start(first.server);
    }
    return null;
  }

  double untilDueMs() {
    return dueAt - Clock.now();
  }

  /** Plans the replacement of a stream that has ended or is late. */
  void recordLoss(ServedStream lost) {
    cancel();
    last = lost.subscription.server;
    if (lost.goAway != null) {
      dueAt = Clock.now() + Clock.jitter(lost.goAway.secondWithinMs());
    }
  }

  /** Starts counting anew, for a stream that a search has found. */
  void resetCounts() {
    failures = 0;
    misses = 0;
  }

  /** Ends the running or planned attempt. */
  void cancel() {
    if (attempt != null) {
      attempt.close();
    }
    attempt = null;
    dueAt = NOT_SET;
  }

  private boolean canHaveSecond(Subscription first) {
    boolean hasGivenUp = misses >= MAX_MISSES && !follower.hasRareMarks(first.role);
    return follower.synced.isDone()
        && !first.isPoll()
        && first.lateness.lastMark().upstream() != 0
        && !hasGivenUp;
  }

  private double pauseMs(Frame.Progress markOfFirst) {
    if (last == null) {
      return 0;
    }
    double backoffMs = failures == 0 ? 0 : Backoff.delayMs(failures - 1, Backoff.LONGEST_MS);
    return Clock.jitter(markOfFirst.secondWithinMs()) + backoffMs;
  }

  private void start(Server ofFirst) {
    last = follower.serverAfter(last == null ? ofFirst : last, 1);
    last = last == ofFirst ? follower.serverAfter(last, 1) : last;
    Role role = misses < MAX_MISSES ? Role.SECOND : Role.ONLY;
    Subscription stream = follower.subscribe(last, role, Subscription.FIRST_MARK_MS);
    CompletableFuture<Frame.Progress> mark = new CompletableFuture<>();
    attempt = stream;
    firstMark = mark;
    dueAt = NOT_SET;
    workers.start(
        () -> {
          try {
            mark.complete(stream.readAheadToMark());
          } catch (IOException | RuntimeException | Error e) {
            mark.completeExceptionally(e);
          }
          wake.release();
        });
  }

  /** Reports whether to serve an attempt, and otherwise counts it as a failure or a miss. */
  private boolean accept(Subscription decided, Frame.Progress markOfFirst) {
    Frame.Progress mark = firstMark.isCompletedExceptionally() ? null : firstMark.join();
    if (mark == null
        || mark.leadMs() <= 0
        || decided.hasUnreadReset()
        || !mark.epoch().equals(markOfFirst.epoch())) {
      failures++;
      return false;
    }
    failures = 0;
    if (decided.role == Role.ONLY) {
      return true;
    }
    boolean isMiss = mark.upstream() == 0 || mark.upstream() == markOfFirst.upstream();
    misses = isMiss ? misses + 1 : 0;
    return !isMiss;
  }
}

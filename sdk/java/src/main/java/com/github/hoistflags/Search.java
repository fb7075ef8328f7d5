package com.github.hoistflags;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Opens streams to one address after another, until one can be served; see "Searching" in
 * sdk/spec/stream.md. Each attempt has a thread, which calls {@link #read}. All other methods run
 * in the thread of {@link #run}.
 */
abstract class Search {
  /** How long an attempt delays the next one. */
  private static final int HEDGE_MS = 200;

  /** The same for a poll, whose response may arrive only at its end. */
  private static final int POLL_HEDGE_MS = 2000;

  /** The same after the start, with a list: the next server is more likely busy than faulty too. */
  private static final int MOVE_HEDGE_MS = 1000;

  private static final double NOT_SET = Double.POSITIVE_INFINITY;

  /** The last frame that an attempt has read, or else its failure. */
  record Result(Subscription attempt, Frame frame, Throwable failure) {}

  final List<Subscription> pending = new ArrayList<>();
  int opened;

  private final Queue<Result> results = new ConcurrentLinkedQueue<>();
  private final Workers workers;
  private final Semaphore wake;

  /** The owner releases wake whenever {@link #isOver} or {@link #isHurried} may have changed. */
  Search(Workers workers, Semaphore wake) {
    this.workers = workers;
    this.wake = wake;
  }

  /** Reports whether no stream is needed anymore. */
  abstract boolean isOver();

  /** Returns the backoff before the next attempt. */
  abstract double pauseMs();

  /** Reports whether the client has started, and has several addresses. */
  abstract boolean isMoving();

  /** Reports whether to skip the current backoff. */
  boolean isHurried() {
    return false;
  }

  /** Reports whether the next attempt may start while the last one is pending. */
  boolean mayHedge() {
    return true;
  }

  /** Starts an attempt, or returns null if the search must wait for a pending one. */
  abstract Subscription open();

  /** Reads as many frames of an attempt as {@link #decide} needs, and returns the last. */
  abstract Frame read(Subscription attempt) throws IOException, InterruptedException;

  /** Reports whether an attempt wins, and otherwise records its loss. */
  abstract boolean decide(Result result);

  /** Returns the winner, or null once {@link #isOver}. */
  final Subscription run() throws InterruptedException {
    try {
      return findWinner();
    } finally {
      pending.forEach(Subscription::close);
    }
  }

  private Subscription findWinner() throws InterruptedException {
    // At most one of the two times is set. If none is, the next attempt waits for a pending one to
    // end.
    double due = Clock.now() + pauseMs();
    double hedge = NOT_SET;
    Subscription newest = null;
    while (true) {
      wake.drainPermits();
      if (isOver()) {
        return null;
      }
      double now = Clock.now();
      Result result = results.poll();
      if (result != null) {
        boolean wins = decide(result);
        pending.remove(result.attempt);
        if (wins) {
          return result.attempt;
        }
        result.attempt.close();
        if (due == NOT_SET && (hedge == NOT_SET || result.attempt == newest)) {
          due = now + pauseMs();
          hedge = NOT_SET;
        }
      } else if (now >= hedge) {
        due = mayHedge() ? now + pauseMs() : NOT_SET;
        hedge = due == NOT_SET ? now + HEDGE_MS : NOT_SET;
      } else if (now >= due || (due != NOT_SET && isHurried())) {
        due = NOT_SET;
        newest = open();
        if (newest != null) {
          start(newest);
          hedge = Clock.now() + hedgeDelayMs(newest);
        }
      } else {
        wake.tryAcquire(Clock.nanos(Math.min(due, hedge) - now), TimeUnit.NANOSECONDS);
      }
    }
  }

  private int hedgeDelayMs(Subscription attempt) {
    if (attempt.isPoll()) {
      return POLL_HEDGE_MS;
    }
    return isMoving() ? MOVE_HEDGE_MS : HEDGE_MS;
  }

  private void start(Subscription attempt) {
    opened++;
    pending.add(attempt);
    workers.start(
        () -> {
          try {
            results.add(new Result(attempt, read(attempt), null));
          } catch (IOException | RuntimeException | Error e) {
            results.add(new Result(attempt, null, e));
          }
          wake.release();
        });
  }
}

package com.github.hoistflags;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Decides which streams are served, from the end of a search until no stream is left; see
 * "Following two servers" in sdk/spec/stream.md. Only the follower's thread uses it.
 */
final class StreamPair implements AutoCloseable {
  private final Follower follower;
  private final SecondSeeker seeker;
  private final Semaphore wake;

  /** Its server gets the reports. */
  private ServedStream first;

  /** Null if there is none. */
  private ServedStream second;

  /** The streams, the seeker's attempts and waitCurrent release wake when they need attention. */
  StreamPair(Follower follower, SecondSeeker seeker, Semaphore wake) {
    this.follower = follower;
    this.seeker = seeker;
    this.wake = wake;
  }

  /**
   * Serves a stream, and those that join or replace it. Returns the last first stream when all have
   * ended.
   */
  ServedStream serve(Subscription stream) throws InterruptedException {
    replaceAll(stream);
    seeker.resetCounts();
    while (true) {
      wake.drainPermits();
      if (isSuperseded()) {
        first.stop();
        if (second != null) {
          second.stop();
        }
        return first;
      } else if (second != null && (first.hasEnded() || second.hasEnded())) {
        dropEnded();
      } else if (first.hasEnded()) {
        return first;
      } else if (!advance()) {
        double waitMs = Math.min(first.untilOverdueMs(), seeker.untilDueMs());
        waitMs = second == null ? waitMs : Math.min(waitMs, second.untilOverdueMs());
        wake.tryAcquire(Clock.nanos(waitMs), TimeUnit.NANOSECONDS);
      }
    }
  }

  /**
   * Reports whether a call of waitCurrent needs a newer stream. A stream is not interrupted before
   * a progress mark was served, so frequent calls cannot starve it.
   */
  boolean isSuperseded() {
    return isSuperseded(first) || (second != null && isSuperseded(second));
  }

  @Override
  public void close() {
    seeker.cancel();
    if (first != null) {
      first.subscription.close();
    }
    if (second != null) {
      second.subscription.close();
    }
  }

  private boolean isSuperseded(ServedStream stream) {
    return stream.established && follower.wasCalledSince(stream.subscription);
  }

  private void dropEnded() {
    if (!second.hasEnded()) {
      swap();
    }
    seeker.recordLoss(second);
    second = null;
  }

  /** Takes the step that is due, and reports whether the streams may have changed. */
  private boolean advance() throws InterruptedException {
    boolean isFirstOverdue = first.checkOverdue();
    boolean lacksSecond = second == null || second.checkOverdue();
    if (!isFirstOverdue) {
      return seekSecond(lacksSecond && first.settled);
    }
    if (hasTimelySecond()) {
      swap();
      seeker.recordLoss(second);
      follower.closeIdleConnections(); // They may lead to the faulty server.
      return true;
    }
    seeker.cancel();
    Subscription successor = follower.findSuccessor(first.subscription, this::needsSuccessor);
    if (successor != null) {
      replaceAll(successor);
      seeker.resetCounts();
    }
    return true;
  }

  private boolean seekSecond(boolean isNeeded) throws InterruptedException {
    Subscription found = seeker.poll(first.subscription, isNeeded);
    if (found == null) {
      return false;
    }
    if (found.role == Subscription.Role.SECOND) {
      stopFor(found, second);
      second = follower.startServing(found);
    } else {
      replaceAll(found);
    }
    return true;
  }

  private boolean hasTimelySecond() {
    return second != null && second.isTimely();
  }

  private boolean needsSuccessor() {
    return !first.hasEnded() && !first.isTimely() && !hasTimelySecond() && !isSuperseded();
  }

  /** Lets the second stream take over. */
  private void swap() {
    ServedStream old = first;
    first = second;
    second = old;
    follower.makeFirst(first.subscription);
  }

  private void replaceAll(Subscription stream) throws InterruptedException {
    seeker.cancel();
    stopFor(stream, second);
    stopFor(stream, first);
    second = null;
    follower.makeFirst(stream);
    first = follower.startServing(stream);
  }

  /** Ends a stream, if there is one, so that it cannot outlast a later change of the history. */
  private static void stopFor(Subscription successor, ServedStream old)
      throws InterruptedException {
    try {
      if (old != null) {
        old.stop();
      }
    } catch (InterruptedException e) {
      successor.close();
      throw e;
    }
  }
}

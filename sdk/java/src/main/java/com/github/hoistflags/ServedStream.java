package com.github.hoistflags;

import java.io.IOException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;

/**
 * A stream whose frames are applied, in a thread of its own. Only the follower's thread calls its
 * methods.
 */
final class ServedStream {
  /** Lets a process that was paused read the frames that have arrived meanwhile. */
  private static final int GRACE_MS = 100;

  private static final double NOT_SET = Double.POSITIVE_INFINITY;

  /** Applies a frame, and reports whether its result is served. */
  interface Handler {
    boolean apply(Subscription stream, Assembly assembly, ReadAhead.Arrival arrival)
        throws IOException;
  }

  final Subscription subscription;

  /** Whether a progress mark was applied. From then on, the stream cannot change the history. */
  volatile boolean settled;

  /** Whether a progress mark was served. */
  volatile boolean established;

  // One of these two is set when the stream has ended.
  volatile Frame.GoAway goAway;
  volatile Throwable failure;

  private final Semaphore wake;
  private final CountDownLatch ended = new CountDownLatch(1);
  private double overdueAt = NOT_SET;
  private boolean overdue;

  /** Starts to apply the frames. It releases wake when it is settled, established or has ended. */
  ServedStream(
      Subscription subscription,
      Replica replica,
      Workers workers,
      Semaphore wake,
      Handler handler) {
    this.subscription = subscription;
    this.wake = wake;
    // The frames may overlap with changes that were served since the request.
    Assembly assembly = replica.begin();
    workers.start(
        () -> {
          try (subscription;
              ReadAhead frames = new ReadAhead(subscription::next, replica, workers)) {
            goAway = applyAll(frames, assembly, handler);
          } catch (IOException | InterruptedException | RuntimeException | Error e) {
            failure = e;
          } finally {
            ended.countDown();
            wake.release();
          }
        });
  }

  boolean hasEnded() {
    return ended.getCount() == 0;
  }

  boolean isTimely() {
    return !hasEnded() && subscription.lateness.remainingMs() > 0;
  }

  /** Reports whether the calls of this method have found the stream late for the grace period. */
  boolean checkOverdue() {
    double now = Clock.now();
    overdueAt = !settled || isTimely() ? NOT_SET : Math.min(overdueAt, now + GRACE_MS);
    overdue = now >= overdueAt;
    return overdue;
  }

  /** Returns the time after which {@link #checkOverdue} may change its result without a signal. */
  double untilOverdueMs() {
    if (!settled || overdue) {
      return NOT_SET;
    }
    return overdueAt == NOT_SET ? subscription.lateness.remainingMs() : overdueAt - Clock.now();
  }

  /** Ends the stream, and waits until the frames that have already arrived are applied. */
  void stop() throws InterruptedException {
    subscription.abort();
    ended.await();
  }

  private Frame.GoAway applyAll(ReadAhead frames, Assembly assembly, Handler handler)
      throws IOException, InterruptedException {
    while (true) {
      ReadAhead.Arrival arrival = frames.next();
      if (arrival.frame() instanceof Frame.GoAway away) {
        return away;
      }
      boolean served = handler.apply(subscription, assembly, arrival);
      frames.applied(served);
      if (arrival.frame() instanceof Frame.Progress && !established) {
        established = served;
        settled = true;
        wake.release();
      }
    }
  }
}

package com.github.hoistflags;

import java.util.concurrent.Semaphore;

/**
 * Tracks when a stream becomes late; see "Moving to another server" in sdk/spec/stream.md. It sees
 * frames when they arrive, so the time that compiling takes does not count. It is safe for
 * concurrent use.
 */
final class Lateness {
  /** Gets a permit at each progress mark. */
  private final Semaphore changed;

  private double deadline = Double.POSITIVE_INFINITY;
  private double lateAfterMs;
  private double lastFrameAt;
  private boolean oldMark;
  private Frame.Progress lastMark;

  Lateness(Semaphore changed) {
    this.changed = changed;
  }

  synchronized void observe(Frame frame) {
    lastFrameAt = Clock.now();
    if (frame instanceof Frame.Progress mark) {
      lastMark = mark;
      lateAfterMs = mark.lateAfterMs();
      deadline = lastFrameAt + mark.leadMs();
      oldMark = mark.leadMs() <= 0;
      changed.release();
    } else if (!oldMark && (frame instanceof Frame.Snapshot || frame instanceof Frame.Difference)) {
      deadline = lastFrameAt + lateAfterMs; // Marks wait behind a large change.
    }
  }

  /** Returns the last progress mark that has arrived, or null. */
  synchronized Frame.Progress lastMark() {
    return lastMark;
  }

  /** Returns the time until the stream is late. It is not positive for a late stream. */
  synchronized double remainingMs() {
    return deadline - Clock.now();
  }

  /** Reports whether the last progress mark was late on arrival. */
  synchronized boolean hasOldMark() {
    return oldMark;
  }

  /** Reports whether the stream has no frames at all, as opposed to old marks. */
  synchronized boolean isSilent() {
    return Clock.now() - lastFrameAt >= lateAfterMs;
  }

  /** Reports whether a new stream with this first mark should replace the stream. */
  synchronized boolean yieldsTo(Frame.Progress mark) {
    if (remainingMs() > 0) {
      return false;
    }
    if (mark.leadMs() > 0 || isSilent()) {
      return true;
    }
    // Both servers lack a leader. The margin keeps a delay in transit from making one appear more
    // current.
    return mark.leadMs() > remainingMs() + lateAfterMs;
  }
}

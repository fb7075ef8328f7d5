package com.github.hoistflags;

import java.io.IOException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;

/**
 * One Follow call. A search reads its first frames, and the follower reads the rest. One thread at
 * a time may read.
 */
final class Subscription implements AutoCloseable {
  /** A stream without a frame for this long has failed, even if no other stream can replace it. */
  static final int SILENCE_MS = 15_000;

  /** The same until the first progress mark, so that a buffering proxy is noticed early. */
  static final int FIRST_MARK_MS = 5000;

  final Server server;
  final boolean poll;

  /** The number of calls of waitCurrent that preceded the stream. */
  final long covered;

  final Lateness lateness = new Lateness();
  volatile double firstMarkAt = Double.POSITIVE_INFINITY;
  volatile boolean timedOut;
  volatile boolean closed;

  private final double began = Clock.now();
  private final Exchange exchange;
  private final Queue<ReadAhead.Arrival> unread = new ConcurrentLinkedQueue<>();
  private int timeoutMs;

  Subscription(Server server, Wire.Writer request, boolean poll, long covered, int timeoutMs) {
    this.server = server;
    this.poll = poll;
    this.covered = covered;
    this.timeoutMs = timeoutMs;
    exchange = server.follow(request);
  }

  /** Waits for a frame from the server, and keeps it for {@link #next}. */
  Frame readAhead() throws IOException, InterruptedException {
    ReadAhead.Arrival arrival = receive();
    unread.add(arrival);
    return arrival.frame();
  }

  /** Reports whether the server has sent a frame that {@link #next} has not returned. */
  boolean hasUnread() {
    return !unread.isEmpty();
  }

  /** Returns the next frame to apply. The end of the stream is an exception. */
  ReadAhead.Arrival next() throws IOException, InterruptedException {
    return hasUnread() ? unread.remove() : receive();
  }

  /** Makes the reader fail once it has consumed what has already arrived. */
  void abort() {
    exchange.abort();
  }

  @Override
  public void close() {
    closed = true;
    lateness.changed.release();
    exchange.abort();
    exchange.close();
  }

  private ReadAhead.Arrival receive() throws IOException, InterruptedException {
    Frame frame;
    try {
      frame = Frame.decode(exchange.readMessage(Clock.now() + timeoutMs));
    } catch (Exchange.Timeout e) {
      timedOut = true;
      String causes =
          Double.isFinite(firstMarkAt)
              ? ""
              : "; the server is unreachable, or a proxy may be buffering the stream";
      throw new IOException("no data received for " + timeoutMs / 1000 + " s" + causes, e);
    }
    double now = Clock.now();
    if (frame instanceof Frame.Progress) {
      firstMarkAt = Math.min(firstMarkAt, now);
    }
    if (poll || Double.isFinite(firstMarkAt)) {
      timeoutMs = SILENCE_MS;
    }
    lateness.observe(frame);
    return new ReadAhead.Arrival(frame, poll ? began : now); // A poll may have waited in a buffer.
  }
}

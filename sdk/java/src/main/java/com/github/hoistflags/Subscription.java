package com.github.hoistflags;

import java.io.IOException;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;

/**
 * One Follow call. An attempt reads its first frames, and a {@link ServedStream} reads the rest.
 * One thread at a time may read.
 */
final class Subscription implements AutoCloseable {
  /** A stream without a frame for this long has failed, even if no other stream can replace it. */
  static final int SILENCE_MS = 15_000;

  /** The same until the first progress mark, so that a buffering proxy is noticed early. */
  static final int FIRST_MARK_MS = 5000;

  /** What a stream was requested as. A takeover does not change it. */
  enum Role {
    FIRST,
    POLL,
    SECOND,

    /** The stream of a client that gives up on a second one, and so needs frequent marks. */
    ONLY
  }

  final Server server;
  final Role role;

  /** The number of calls of waitCurrent that preceded the stream. */
  final long covered;

  final Lateness lateness;
  volatile double firstMarkAt = Double.POSITIVE_INFINITY;
  volatile boolean timedOut;

  private final double began = Clock.now();
  private final Exchange exchange;
  private final Queue<ReadAhead.Arrival> unread = new ConcurrentLinkedQueue<>();
  private int timeoutMs;

  /** Sends the request. Each progress mark releases wake. */
  Subscription(
      Server server, Wire.Writer request, Role role, long covered, int timeoutMs, Semaphore wake) {
    this.server = server;
    this.role = role;
    lateness = new Lateness(wake);
    this.covered = covered;
    this.timeoutMs = timeoutMs;
    exchange = server.follow(request);
  }

  boolean isPoll() {
    return role == Role.POLL;
  }

  /** Waits for a frame from the server, and keeps it for {@link #next}. */
  Frame readAhead() throws IOException, InterruptedException {
    ReadAhead.Arrival arrival = receive();
    unread.add(arrival);
    return arrival.frame();
  }

  /** Calls {@link #readAhead} until it returns a progress mark. */
  Frame.Progress readAheadToMark() throws IOException, InterruptedException {
    while (true) {
      if (readAhead() instanceof Frame.Progress mark) {
        return mark;
      }
    }
  }

  /** Reports whether a reset is among the frames that {@link #next} has not returned. */
  boolean hasUnreadReset() {
    return unread.stream().anyMatch(arrival -> arrival.frame() instanceof Frame.Reset);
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
    if (isPoll() || Double.isFinite(firstMarkAt)) {
      timeoutMs = SILENCE_MS;
    }
    lateness.observe(frame);
    // A poll may have waited in a buffer.
    return new ReadAhead.Arrival(frame, isPoll() ? began : now);
  }
}

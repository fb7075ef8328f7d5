package com.github.hoistflags;

import java.io.IOException;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Reads a stream in its own thread, so that a kill can overtake the frames that are still being
 * applied.
 */
final class ReadAhead implements AutoCloseable {
  private static final int MAX_FRAMES = 512;

  /** A frame, and the earliest time at which the server is taken to have sent it. */
  record Arrival(Frame frame, double sentAt) {}

  /** Blocks until the next frame arrives. The end of the stream is an exception. */
  interface Source {
    Arrival read() throws IOException, InterruptedException;
  }

  /** Holds arrivals, and then the Throwable that ended the stream. */
  private final BlockingQueue<Object> arrivals = new ArrayBlockingQueue<>(MAX_FRAMES);

  /** The number of frames that have arrived and are not applied yet. */
  private final AtomicInteger pending = new AtomicInteger();

  /** Resets whose history is not served yet. Until it is, revisions are not comparable. */
  private final AtomicInteger resets = new AtomicInteger();

  /** The part of {@link #resets} that {@link #next} has returned. */
  private int resetsTaken;

  private final Future<?> reading;

  ReadAhead(Source source, Replica replica, Workers workers) {
    reading = workers.start(() -> read(source, replica));
  }

  /** Returns the next frame. Call {@link #applied} after handling it. */
  Arrival next() throws IOException, InterruptedException {
    Object next = arrivals.take();
    if (next instanceof Arrival arrival) {
      resetsTaken += arrival.frame instanceof Frame.Reset ? 1 : 0;
      return arrival;
    }
    throw next instanceof IOException io ? io : new IOException((Throwable) next);
  }

  /** Records that a frame was handled, and whether its result is served. */
  void applied(boolean served) {
    pending.decrementAndGet();
    if (served) {
      resets.addAndGet(-resetsTaken);
      resetsTaken = 0;
    }
  }

  @Override
  public void close() {
    reading.cancel(true);
  }

  private void read(Source source, Replica replica) throws InterruptedException {
    KillFinder finder = null; // Set until the last part of a searched difference has arrived.
    try {
      while (true) {
        Arrival arrival = source.read();
        Frame frame = arrival.frame;
        boolean waits = pending.getAndIncrement() > 0;
        if (frame instanceof Frame.Reset) {
          resets.incrementAndGet();
        } else if (frame instanceof Frame.Difference part
            && (waits || part.more() || finder != null)) {
          finder = finder == null ? new KillFinder() : finder;
          if (part.to() > replica.copy.revision()) { // The other stream may have delivered it.
            finder.add(part);
          }
          if (!part.more() && resets.get() == 0) {
            replica.killEarly(part.epoch(), part.to(), finder.kills(part));
          }
          finder = part.more() ? finder : null;
        }
        arrivals.put(arrival);
      }
    } catch (IOException | RuntimeException | Error e) {
      arrivals.put(e);
    }
  }
}

package com.github.hoistflags;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Reports evaluations, which servers cannot observe. A batch is sent unchanged until a server
 * accepts it, so that a retry counts once. Later evaluations stay in the counter meanwhile.
 */
final class UsageReporter {
  /** Servers consider a client gone after 60 s, so one report may be lost. */
  private static final int REPORT_EVERY_MS = 25_000;

  /**
   * Servers record the use of a flag once a day. Repeating its key every hour compensates for lost
   * reports.
   */
  private static final int REPEAT_KEY_MS = 3_600_000;

  /** Keeps a request with a full batch below the size limit of 1 MiB. */
  private static final int KEYS_PER_REQUEST = 1000;

  private final Counter counter;
  private final StatusReporter status;
  private final Follower follower;
  private final Events events;

  /** Guards the remaining fields, and is held while a request is in flight. */
  private final ReentrantLock sending = new ReentrantLock();

  /** Only the first has been sent. */
  private final Deque<Counter.Part> batches = new ArrayDeque<>();

  /**
   * The sequence number of the first batch, and whether an earlier attempt may have been counted.
   */
  private long sequence = 1;

  private boolean retry;
  private double createdAt;

  /** The evaluated flags whose keys were not reported within the last hour. */
  private final Set<String> dueKeys = new LinkedHashSet<>();

  private final Map<String, Double> reportedAt = new HashMap<>();

  UsageReporter(Counter counter, StatusReporter status, Follower follower, Events events) {
    this.counter = counter;
    this.status = status;
    this.follower = follower;
    this.events = events;
  }

  /** Reports periodically until the thread is interrupted. */
  void run() throws InterruptedException {
    while (true) {
      Thread.sleep(REPORT_EVERY_MS - (long) Clock.jitter(REPORT_EVERY_MS / 5.0));
      send(follower.server(), true);
    }
  }

  /** Tries every server, because the current one may be restarting and there is no later report. */
  void sendLast() throws InterruptedException {
    for (Server server : follower.failoverOrder()) {
      if (send(server, true)) {
        return;
      }
    }
  }

  /**
   * Reports what is pending, and returns whether the server accepted it. With {@code always}, the
   * status is sent even without usage.
   */
  boolean send(Server server, boolean always) throws InterruptedException {
    sending.lockInterruptibly();
    try {
      if (status.lastMark == null) {
        // It is not known yet what the server accepts, so the counts stay in the counter.
        return false;
      }
      sendBatches(server);
      batches.addAll(take());
      createdAt = Clock.now();
      if (always && batches.isEmpty()) {
        request(server, null);
      }
      sendBatches(server);
      while (!dueKeys.isEmpty()) {
        request(server, null);
      }
      return true;
    } catch (IOException e) {
      if (ServerError.rejectsReport(e)) {
        events.warn("usage", "cannot report flag usage: " + e.getMessage());
      }
      return false;
    } finally {
      sending.unlock();
    }
  }

  private List<Counter.Part> take() {
    List<Counter.Part> parts = counter.take();
    double now = Clock.now();
    reportedAt.values().removeIf(at -> now - at >= REPEAT_KEY_MS);
    parts.stream()
        .flatMap(part -> part.counts().stream())
        .map(Counter.Count::flag)
        .filter(key -> !reportedAt.containsKey(key))
        .forEach(dueKeys::add);
    return parts;
  }

  private void sendBatches(Server server) throws IOException, InterruptedException {
    while (!batches.isEmpty()) {
      Wire.Writer batch =
          new Wire.Writer()
              .message(1, new Wire.Writer().text(1, status.identity.session()).number(2, sequence))
              .bool(2, retry)
              .number(3, Math.round(Clock.now() - createdAt))
              .message(
                  4,
                  batches
                      .peek()
                      .encode(status.identity.application(), status.lastMark.acceptsContexts()));
      try {
        request(server, batch);
      } catch (IOException | InterruptedException e) {
        retry |= !Server.refused(e);
        if (ServerError.permanentCode(e).equals("invalid_argument")) {
          finishBatch();
        }
        throw e;
      }
      finishBatch();
    }
  }

  private void finishBatch() {
    batches.remove();
    sequence++;
    retry = false;
  }

  /** Sends one ReportUseRequest with as many due keys as fit. */
  private void request(Server server, Wire.Writer batch) throws IOException, InterruptedException {
    List<String> keys = dueKeys.stream().limit(KEYS_PER_REQUEST).toList();
    server.call(
        Server.REPORT_USE,
        new Wire.Writer().texts(2, keys).message(4, status.encode()).message(5, batch));
    for (String key : keys) {
      dueKeys.remove(key);
      reportedAt.put(key, Clock.now());
    }
  }
}

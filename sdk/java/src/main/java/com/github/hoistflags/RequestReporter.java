package com.github.hoistflags;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * Reports request counts. They are never retried, because a lost report costs both variants alike.
 */
final class RequestReporter {
  private static final int REPORT_EVERY_MS = 5000;
  private static final int ENTRIES_PER_REPORT = 200;

  final RequestCounter counter = new RequestCounter();

  private final StatusReporter status;
  private final Supplier<Server> server;
  private final Events events;

  /** Makes a flush wait for the counts in flight. */
  private final ReentrantLock sending = new ReentrantLock();

  RequestReporter(StatusReporter status, Supplier<Server> server, Events events) {
    this.status = status;
    this.server = server;
    this.events = events;
  }

  /** Reports periodically until the thread is interrupted. */
  void run() throws InterruptedException {
    while (true) {
      Thread.sleep(REPORT_EVERY_MS - (long) Clock.jitter(REPORT_EVERY_MS / 10.0));
      send();
    }
  }

  void send() throws InterruptedException {
    if (events.exiting) {
      counter.running.forEach(Request::failIfExiting);
    }
    counter.countOverdue(Clock.now());
    if (status.lastMark == null) {
      return; // It is not known yet whether the server accepts counts.
    }
    sending.lockInterruptibly();
    try {
      List<Wire.Writer> entries = new ArrayList<>();
      counter.take().forEach((key, counts) -> entries.add(encode(key, counts)));
      for (int i = 0;
          i < entries.size() && status.serverAcceptsReports();
          i += ENTRIES_PER_REPORT) {
        Wire.Writer report = new Wire.Writer();
        entries.stream()
            .skip(i)
            .limit(ENTRIES_PER_REPORT)
            .forEach(entry -> report.message(8, entry));
        server.get().call(Server.REPORT_USE, report);
      }
    } catch (IOException e) {
      if (ServerError.rejectsReport(e)) {
        events.warn(
            "requests",
            "request counts were rejected, so rollouts cannot use them: " + e.getMessage());
      }
    } finally {
      sending.unlock();
    }
  }

  /** Encodes a RequestCounts. */
  private Wire.Writer encode(RequestCounter.Key key, RequestCounter.Counts counts) {
    Wire.Writer entry =
        new Wire.Writer()
            .text(1, status.identity.application())
            .text(2, key.flag())
            .text(3, key.label())
            .text(4, key.variant());
    for (int i = 0; i < counts.groups.length; i++) {
      RequestCounter.Group group = counts.groups[i];
      if (group != null) {
        entry.message(
            5,
            new Wire.Writer()
                .number(1, i)
                .numbers(2, group.durations)
                .number(3, group.hanging)
                .number(4, group.failed));
      }
    }
    return entry.number(6, counts.withoutKey);
  }
}

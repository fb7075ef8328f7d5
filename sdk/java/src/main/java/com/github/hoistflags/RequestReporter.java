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

  final RequestCounter counter;

  private final StatusReporter status;
  private final Supplier<Server> server;
  private final Events events;

  /** Makes a flush wait for the counts in flight. */
  private final ReentrantLock sending = new ReentrantLock();

  RequestReporter(Replica replica, StatusReporter status, Supplier<Server> server, Events events) {
    this.status = status;
    this.server = server;
    this.events = events;
    counter = new RequestCounter(replica, events, status.activity);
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
      return; // It is not known yet what the server accepts.
    }
    sending.lockInterruptibly();
    try {
      List<Wire.Writer> entries = new ArrayList<>();
      counter.take().forEach((label, counts) -> entries.addAll(encode(label, counts)));
      for (int i = 0; i < entries.size(); i += ENTRIES_PER_REPORT) {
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

  /** Encodes a RequestCounts for each variant. */
  private List<Wire.Writer> encode(CountedLabel label, RequestCounter.LabelCounts counts) {
    if (counts.byVariant.isEmpty()) { // The other requests need an entry.
      counts.byVariant.put(label.candidate, new RequestCounter.Counts());
    }
    List<Wire.Writer> entries = new ArrayList<>();
    counts.byVariant.forEach(
        (variant, ofVariant) -> {
          Wire.Writer entry =
              new Wire.Writer()
                  .text(1, status.identity.application())
                  .text(2, label.flag)
                  .text(3, label.name)
                  .text(4, variant)
                  .number(6, ofVariant.withoutKey)
                  .bool(7, true);
          encodeGroups(entry, 5, ofVariant.groups);
          encodeGroups(entry, 8, ofVariant.keyless);
          entries.add(entry);
        });
    entries.get(0).number(9, counts.otherRequests).number(10, counts.otherFailed);
    return entries;
  }

  private static void encodeGroups(Wire.Writer entry, int field, RequestCounter.Group[] groups) {
    for (int i = 0; i < groups.length; i++) {
      RequestCounter.Group group = groups[i];
      if (group != null) {
        entry.message(
            field,
            new Wire.Writer()
                .number(1, i)
                .numbers(2, group.durations)
                .number(3, group.hanging)
                .number(4, group.failed)
                .number(5, group.clientErrors)
                .number(6, group.redirects)
                .number(7, group.abandoned));
      }
    }
  }
}

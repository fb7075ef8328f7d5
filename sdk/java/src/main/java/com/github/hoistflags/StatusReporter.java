package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import java.io.IOException;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Supplier;

/**
 * Reports the served revision when a stream has become the first, and on request. It does not wait
 * for usage reports, which may be slow.
 */
final class StatusReporter {
  private static final int MAX_UNREADABLE = 100;

  /** After this many failures, the periodic report carries the status. */
  private static final int ATTEMPTS = 6;

  private static final int FIRST_PAUSE_MS = 200;

  /**
   * The least delay of the report after a change of stream. Its TLS handshake would delay the
   * clients that are still moving.
   */
  private static final int MOVE_PAUSE_MS = 2000;

  final Identity identity;
  final RequestActivity activity = new RequestActivity(this::reportSoon);

  /** The last progress mark, which states what the server accepts; null before the first. */
  volatile Frame.Progress lastMark;

  private final Replica replica;
  private final Workers workers;
  private final Supplier<Server> server;

  // The remaining fields are guarded by this.
  private long sequence;

  /** Whether a progress mark of the first stream was served. */
  private boolean marked;

  /** Whether a progress mark of any stream was served. */
  private boolean hadStream;

  /** The highest revision that the first stream requested. */
  private long wanted;

  /** The revision that was served when a report last became due. */
  private long reported;

  private boolean due;
  private boolean closing;

  /** The running send loop, or null. */
  private Future<?> sending;

  StatusReporter(Identity identity, Replica replica, Workers workers, Supplier<Server> server) {
    this.identity = identity;
    this.replica = replica;
    this.workers = workers;
    this.server = server;
  }

  /** Encodes a LastChange, or returns null if there are no flags. */
  static Wire.Writer lastChange(Copy copy) {
    return copy.isEmpty()
        ? null
        : new Wire.Writer()
            .text(1, copy.epoch())
            .number(2, copy.changed())
            .number(3, copy.changedAt());
  }

  /** Prepares for a new first stream. */
  synchronized void begin() {
    marked = false;
    wanted = 0;
  }

  /**
   * Must precede the replica's handling of a frame, because the application may close the client as
   * soon as it is ready.
   */
  void negotiate(Frame frame) {
    if (frame instanceof Frame.Progress mark) {
      lastMark = mark;
    }
  }

  /** Must follow the replica's handling of a frame of the second stream. */
  synchronized void observeSecond() {
    if (owesPosition()) {
      reportSoon();
    }
  }

  /** Must follow the replica's handling of a frame of the first stream. */
  synchronized void observe(Frame frame, boolean served) {
    boolean report = served && owesPosition();
    if (frame instanceof Frame.Progress && served && !marked) {
      abort(); // It may be waiting for the previous server.
      // A request for a confirmation is answered at once, even if it has preceded the mark.
      if (hadStream && wanted == 0) {
        workers.start(this::reportAfterMove);
      } else {
        report = true;
      }
      marked = true;
      hadStream = true;
    } else if (frame instanceof Frame.Confirm confirm) {
      wanted = Math.max(wanted, confirm.revision());
      report = true;
    }
    if (report) {
      reportSoon();
    }
  }

  private boolean owesPosition() {
    return reported < wanted && replica.copy.revision() != reported;
  }

  private void reportAfterMove() throws InterruptedException {
    Thread.sleep(MOVE_PAUSE_MS + (long) Clock.jitter(MOVE_PAUSE_MS));
    reportSoon();
  }

  private synchronized void reportSoon() {
    if (lastMark != null && !closing) {
      reported = replica.copy.revision();
      due = true;
      notifyAll();
      if (sending == null) {
        sending = workers.start(this::sendWhileDue);
      }
    }
  }

  /** Encodes the current ClientStatus. */
  synchronized Wire.Writer encode() {
    Copy copy = replica.copy;
    Set<String> unreadable = copy.environment().unreadable().keySet();
    return new Wire.Writer()
        .message(1, identity.encode())
        .number(2, ++sequence)
        .text(3, copy.epoch())
        .number(4, copy.revision())
        .number(5, Environment.SCHEMA_VERSION)
        .texts(6, unreadable.stream().limit(MAX_UNREADABLE).toList())
        .number(7, unreadable.size())
        .bool(8, closing)
        .message(16, lastChange(copy))
        .bool(20, activity.isAnnounced())
        .bool(23, activity.isIdle());
  }

  /** Stops sending, and makes every later status announce the exit. */
  synchronized void close() {
    closing = true;
    abort();
  }

  private void abort() {
    if (sending != null) {
      sending.cancel(true);
      sending = null;
    }
  }

  private void sendWhileDue() throws InterruptedException {
    for (int failures = 0; awaitTurn(failures); ) {
      failures = send() ? 0 : failures + 1;
    }
  }

  /** Backs off after a failure, unless a new report is due, and reports whether to send. */
  private synchronized boolean awaitTurn(int failures) throws InterruptedException {
    boolean retry = failures > 0 && failures < ATTEMPTS;
    if (retry && !due) {
      wait(1 + (long) Clock.jitter(FIRST_PAUSE_MS << (failures - 1)));
    }
    if (Thread.interrupted()) {
      throw new InterruptedException(); // The fields belong to the next loop.
    }
    if (!due && !retry) {
      sending = null;
      return false;
    }
    due = false;
    return true;
  }

  /** Reports whether a retry is unnecessary. The usage reports warn about a rejection. */
  private boolean send() throws InterruptedException {
    try {
      server.get().call(Server.REPORT_USE, new Wire.Writer().message(4, encode()));
      return true;
    } catch (IOException e) {
      return ServerError.permanentCode(e).equals("permission_denied");
    }
  }
}

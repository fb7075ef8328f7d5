package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Keeps one stream open, fails over between servers, and passes frames to the replica. */
final class Follower {
  /**
   * A connection without a frame for this long is dead. A half-open one could otherwise last for
   * hours.
   */
  private static final int SILENCE_MS = 15_000;

  /**
   * The limit before the first progress mark, so that a dead host or a buffering proxy cannot
   * exhaust the start.
   */
  private static final int FIRST_MARK_MS = 5000;

  private static final int FIRST_PAUSE_MS = 500;
  private static final int LONGEST_PAUSE_MS = 30_000;

  /** Most outages are short, and a client misses kills while it waits. */
  private static final int LONGEST_EARLY_PAUSE_MS = 5000;

  /** The part of an outage to which that limit applies. */
  private static final int EARLY_OUTAGE_MS = 60_000;

  /** The longest random delay before leaving an unconfirmed stream. It spreads reconnections. */
  private static final int UNCONFIRMED_JITTER_MS = 7_000;

  /**
   * If a poll's first progress mark precedes its end by this much, nothing buffers the response.
   */
  private static final int UNBUFFERED_LEAD_MS = 500;

  /** Completes at the first progress mark that is served. */
  final CompletableFuture<Void> synced = new CompletableFuture<>();

  /** Completes if every address fails before that. */
  final CompletableFuture<Void> allFailed = new CompletableFuture<>();

  /** Completes if every address refuses the connection before that. */
  final CompletableFuture<Void> allRefused = new CompletableFuture<>();

  private final List<Server> servers;
  private final Replica replica;
  private final Events events;
  private final Workers workers;

  /** Null if reporting is turned off. */
  private final StatusReporter status;

  private volatile int turn;

  // Only the stream's thread uses these.
  private int failures;
  private int refusals;
  private boolean polling;
  private int bufferedPolls;

  // The remaining fields are guarded by this.

  /** The pending calls of waitCurrent, each with whether it preceded the open stream. */
  private final Map<CompletableFuture<Boolean>, Boolean> waiting = new HashMap<>();

  /**
   * The open stream, once it has delivered a progress mark. Others are not interrupted, so frequent
   * calls cannot starve them.
   */
  private Exchange established;

  private boolean superseded;
  private boolean stopped;

  Follower(
      List<Server> servers,
      Replica replica,
      Events events,
      Workers workers,
      StatusReporter status) {
    this.servers = servers;
    this.replica = replica;
    this.events = events;
    this.workers = workers;
    this.status = status;
    turn = ThreadLocalRandom.current().nextInt(servers.size()); // Spreads clients over the cluster.
  }

  /** Returns the current or most recent server. */
  Server server() {
    return servers.get(turn);
  }

  /** Returns all servers, starting with the current one. */
  List<Server> failoverOrder() {
    List<Server> order = new ArrayList<>(servers);
    Collections.rotate(order, -turn);
    return order;
  }

  /** Follows servers until the thread is interrupted. */
  void run() throws InterruptedException {
    while (!Thread.interrupted()) {
      boolean stay = polling;
      double pauseMs;
      try {
        pauseMs = follow();
      } catch (IOException | RuntimeException | Error e) {
        if (wasSuperseded()) {
          continue;
        }
        stay = false;
        pauseMs = recordFailure(e);
      }
      pause(pauseMs);
      if (!stay || replica.ageMs() > SILENCE_MS) {
        turn = (turn + 1) % servers.size();
      }
    }
  }

  /** Opens a new stream, and reports whether it showed in time that the replica is current. */
  boolean waitCurrent(double timeoutMs) throws InterruptedException {
    CompletableFuture<Boolean> current = new CompletableFuture<>();
    synchronized (this) {
      if (stopped) {
        return false;
      }
      waiting.put(current, false);
      supersede();
      notifyAll();
    }
    try {
      return Clock.await(current, timeoutMs) && current.join();
    } finally {
      synchronized (this) {
        waiting.remove(current);
      }
    }
  }

  /** Fails the pending and future calls of waitCurrent. */
  synchronized void stop() {
    stopped = true;
    waiting.keySet().forEach(current -> current.complete(false));
  }

  /**
   * Reads one stream until the server or the client ends it on purpose, and returns the delay
   * before the next.
   */
  private double follow() throws IOException, InterruptedException {
    prepareStream();
    Assembly assembly = replica.begin();
    boolean poll = polling;
    boolean lastResort = poll && replica.error != null && failures >= servers.size() - 1;
    int timeoutMs = lastResort ? SILENCE_MS : FIRST_MARK_MS;
    double began = Clock.now();
    double jitter = Clock.jitter(UNCONFIRMED_JITTER_MS);
    double firstMarkAt = Double.POSITIVE_INFINITY;
    try (Exchange stream = server().follow(request(assembly.copy.epoch(), poll));
        ReadAhead frames =
            new ReadAhead(
                () -> Frame.decode(stream.readMessage(Double.POSITIVE_INFINITY)),
                replica,
                workers)) {
      while (true) {
        ReadAhead.Arrival arrival = frames.next(Clock.now() + timeoutMs);
        Frame frame = arrival.frame();
        double now = arrival.at();
        if (frame instanceof Frame.GoAway away) {
          if (poll) {
            finishPoll(now - firstMarkAt);
          }
          return Clock.jitter(Math.min(LONGEST_PAUSE_MS, Math.max(1, away.retryWithinMs())));
        }
        boolean mark = frame instanceof Frame.Progress;
        firstMarkAt = mark ? Math.min(firstMarkAt, now) : firstMarkAt;
        timeoutMs = poll || mark ? SILENCE_MS : timeoutMs;
        if (status != null) {
          status.negotiate(frame);
        }
        boolean served =
            replica.take(
                assembly, frame, poll ? began : now); // A poll may have waited in a buffer.
        frames.applied(served);
        if (status != null) {
          status.observe(frame, served);
        }
        if (served) {
          failures = 0;
          if (mark) {
            confirm(stream);
          }
        }
        // The server responds but has long been without a leader. A new connection may
        // reach another server, also behind the same address.
        if (mark
            && now - began > LONGEST_PAUSE_MS + jitter
            && replica.ageMs() > SILENCE_MS + jitter) {
          return Clock.jitter(FIRST_PAUSE_MS);
        }
      }
    } catch (Exchange.Timeout e) {
      boolean marked = Double.isFinite(firstMarkAt);
      polling |= !marked;
      throw new IOException(
          "no data received for "
              + timeoutMs / 1000
              + " s"
              + (marked
                  ? ""
                  : "; the server is unreachable, or a proxy may be buffering the stream"),
          e);
    }
  }

  /** Encodes a FollowRequest. An empty epoch requests a snapshot. */
  private Wire.Writer request(String epoch, boolean poll) {
    Copy served = replica.copy;
    return new Wire.Writer()
        .text(2, epoch)
        .number(3, served.revision())
        .bool(4, status != null) // reports_use
        .number(5, Environment.SCHEMA_VERSION)
        .bool(6, true) // member_edits
        .message(7, StatusReporter.lastChange(served))
        .message(8, status == null ? null : status.identity.encode())
        .bool(9, poll)
        .bool(12, replica.synced); // same_token
  }

  /**
   * Decides whether to return to streaming. One buffered poll may be due to a pause of this
   * process.
   */
  private void finishPoll(double sinceFirstMarkMs) {
    polling = sinceFirstMarkMs < UNBUFFERED_LEAD_MS;
    bufferedPolls = polling ? bufferedPolls + 1 : 0;
    if (bufferedPolls == 2) {
      events.log("a proxy buffers the flag stream; polling every second instead");
    }
  }

  /**
   * Reports an outage once, and again only for a rejection that needs an operator. Returns the
   * backoff.
   */
  private double recordFailure(Throwable cause) {
    String message = "subscription to " + server().address + " failed: " + Server.describe(cause);
    replica.reportFailure(ServerError.permanentCode(cause), new HoistException(message, cause));
    int limitMs = replica.outageMs() < EARLY_OUTAGE_MS ? LONGEST_EARLY_PAUSE_MS : LONGEST_PAUSE_MS;
    double pauseMs =
        Clock.jitter(Math.min(limitMs, Math.scalb((double) FIRST_PAUSE_MS, failures++)));
    if (replica.synced || failures > servers.size()) {
      return pauseMs;
    }
    refusals += Server.refused(cause) ? 1 : 0;
    if (failures < servers.size()) {
      return replica.isStarting() ? 0 : pauseMs; // Tries every address before the cache wait ends.
    }
    allFailed.complete(null);
    if (refusals >= servers.size()) {
      allRefused.complete(null);
    }
    return pauseMs;
  }

  private synchronized void prepareStream() {
    established = null;
    superseded = false;
    waiting.replaceAll((current, covered) -> true);
    if (status != null) {
      status.begin();
    }
  }

  /** Handles a progress mark that was served. */
  private synchronized void confirm(Exchange stream) {
    synced.complete(null);
    established = stream;
    waiting.forEach(
        (current, covered) -> {
          if (!covered) {
            supersede();
          } else if (!replica.stale()) {
            current.complete(true);
          }
        });
  }

  private void supersede() {
    if (established != null && !superseded) {
      superseded = true;
      established.abort();
    }
  }

  private synchronized boolean wasSuperseded() {
    return superseded || stopped;
  }

  /** Sleeps, unless a call of waitCurrent needs a new stream. */
  private synchronized void pause(double pauseMs) throws InterruptedException {
    double end = Clock.now() + pauseMs;
    while (Clock.now() < end && !waiting.containsValue(false)) {
      TimeUnit.NANOSECONDS.timedWait(this, Clock.nanos(end - Clock.now()));
    }
  }
}

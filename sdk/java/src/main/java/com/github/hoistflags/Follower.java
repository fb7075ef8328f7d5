package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/** Serves one stream after another, and passes their frames to the replica. */
final class Follower {
  /** Lets a process that was paused read the frames that have arrived meanwhile. */
  private static final int GRACE_MS = 100;

  /**
   * If a poll's first progress mark precedes its end by this much, nothing buffers the response.
   */
  private static final int UNBUFFERED_LEAD_MS = 500;

  /**
   * Completes when the replica has the flags of the most current server that the client can find.
   */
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

  private final LateAttempts lateAttempts = new LateAttempts();

  /** Interrupts the waits of a client without a stream. */
  private final Semaphore wake = new Semaphore(0);

  private volatile Server current;

  // Only the stream's thread uses these.

  /** For each address that has failed during the start, whether it refused the connection. */
  private final Map<Server, Boolean> refused = new HashMap<>();

  /** The number of failed streams since a frame was served. */
  private int failures;

  private boolean polling;
  private int bufferedPolls;

  // The remaining fields are guarded by this.

  /** The pending calls of waitCurrent, each with its number. */
  private final Map<CompletableFuture<Boolean>, Long> waiting = new HashMap<>();

  /** The number of those calls so far. */
  private long requests;

  /** The number of those calls that preceded the newest stream. */
  private long covered;

  /**
   * The served stream, once it has delivered a progress mark. Others are not interrupted, so
   * frequent calls cannot starve them.
   */
  private Subscription established;

  /** The stream that has replaced the served one, until it is served itself. */
  private Subscription successor;

  private boolean superseded;
  private boolean stopped;

  Follower(
      List<Server> servers,
      Replica replica,
      Events events,
      Workers workers,
      StatusReporter status) {
    this.servers = new ArrayList<>(servers);
    this.replica = replica;
    this.events = events;
    this.workers = workers;
    this.status = status;
    // With its own order for each client, those of a failed server spread over all others.
    Collections.shuffle(this.servers);
    current = this.servers.get(0);
  }

  /** Returns the current or most recent server. */
  Server server() {
    return current;
  }

  /** Returns all servers, starting with the current one. */
  List<Server> failoverOrder() {
    List<Server> order = new ArrayList<>(servers);
    Collections.rotate(order, -servers.indexOf(current));
    return order;
  }

  /** Follows servers until the thread is interrupted. */
  void run() throws InterruptedException {
    Server first = current;
    while (!Thread.interrupted()) {
      Subscription stream = hasSuccessor() ? takeSuccessor() : new Connecting(first).run();
      if (stream == null) {
        return;
      }
      double pauseMs = 0;
      Throwable failure = null;
      try (stream) {
        pauseMs = serve(stream);
      } catch (IOException | RuntimeException | Error e) {
        failure = e;
      }
      if (hasSuccessor()) {
        continue;
      }
      markSynced();
      first = stream.server;
      if (failure != null) {
        if (wasSuperseded()) {
          continue;
        }
        recordFailure(stream, failure);
        pauseMs = failurePauseMs();
      }
      // A poll ends without a reason to leave its server.
      if (failure != null || !stream.poll || stream.lateness.hasOldMark()) {
        first = serverAfter(first, 1);
      }
      wake.drainPermits();
      if (!needsNewStream()) {
        wake.tryAcquire(Clock.nanos(pauseMs), TimeUnit.NANOSECONDS);
      }
    }
  }

  /** Opens a new stream, and reports whether it showed in time that the replica is current. */
  boolean waitCurrent(double timeoutMs) throws InterruptedException {
    CompletableFuture<Boolean> confirmed = new CompletableFuture<>();
    synchronized (this) {
      if (stopped) {
        return false;
      }
      waiting.put(confirmed, ++requests);
      supersede();
      wake.release();
    }
    try {
      return Clock.await(confirmed, timeoutMs) && confirmed.join();
    } finally {
      synchronized (this) {
        waiting.remove(confirmed);
      }
    }
  }

  /** Fails the pending and future calls of waitCurrent. */
  synchronized void stop() {
    stopped = true;
    waiting.keySet().forEach(confirmed -> confirmed.complete(false));
    if (successor != null) {
      successor.close();
    }
  }

  private Server serverAfter(Server server, int steps) {
    return servers.get((servers.indexOf(server) + steps) % servers.size());
  }

  /**
   * Returns the first server from {@code first} on that has no attempt, or null. A second attempt
   * would slow down a server that is busy with other clients.
   */
  private Server freeServer(Server first, List<Subscription> pending) {
    for (int steps = 0; steps < servers.size(); steps++) {
      Server server = serverAfter(first, steps);
      if (pending.stream().noneMatch(attempt -> attempt.server == server)) {
        return server;
      }
    }
    return null;
  }

  private boolean hasStartedWithList() {
    return synced.isDone() && servers.size() > 1;
  }

  /** Opens a stream that continues from the served state. */
  private Subscription subscribe(Server server, boolean poll, int timeoutMs) {
    long calls;
    synchronized (this) {
      calls = covered = requests;
    }
    return new Subscription(
        server, request(replica.resumableEpoch(), poll), poll, calls, timeoutMs);
  }

  /**
   * Applies the frames of a stream until a go-away, and returns the delay before the next stream.
   */
  private double serve(Subscription stream) throws IOException, InterruptedException {
    prepareStream(stream);
    // The frames may overlap with changes that were served since the request.
    Assembly assembly = replica.begin();
    boolean supervised = false;
    try (ReadAhead frames = new ReadAhead(stream::next, replica, workers)) {
      while (true) {
        ReadAhead.Arrival arrival = frames.next();
        Frame frame = arrival.frame();
        if (frame instanceof Frame.GoAway away) {
          if (stream.poll) {
            finishPoll(Clock.now() - stream.firstMarkAt);
            if (!polling) {
              return 0; // The delay paces polls, and a kill must not wait for it.
            }
          }
          return Clock.jitter(Math.min(Backoff.LONGEST_MS, Math.max(1, away.retryWithinMs())));
        }
        if (status != null) {
          status.negotiate(frame);
        }
        boolean served = replica.take(assembly, frame, arrival.sentAt());
        frames.applied(served);
        if (status != null) {
          status.observe(frame, served);
        }
        failures = served ? 0 : failures;
        if (frame instanceof Frame.Progress mark) {
          if (served) {
            confirm(stream, mark);
          }
          if (!supervised) { // From now on, the stream cannot change the history.
            supervised = true;
            workers.keepRunning(() -> supervise(stream));
          }
        }
      }
    }
  }

  /**
   * Searches for a successor whenever a stream is late, and aborts the stream once there is one.
   */
  private void supervise(Subscription stream) throws InterruptedException {
    Lateness lateness = stream.lateness;
    for (lateness.changed.drainPermits(); !stream.closed; lateness.changed.drainPermits()) {
      double remainingMs = lateness.remainingMs();
      if (remainingMs > 0) {
        lateness.changed.tryAcquire(Clock.nanos(remainingMs), TimeUnit.NANOSECONDS);
        continue;
      }
      Thread.sleep(GRACE_MS);
      Subscription winner = new Replacing(stream).run();
      if (winner != null) {
        handOver(stream, winner);
        return;
      }
    }
  }

  /**
   * The stream's thread closes a stream before it looks for a successor, so it finds every one that
   * is accepted here.
   */
  private synchronized void handOver(Subscription late, Subscription winner) {
    if (late.closed || stopped) {
      winner.close();
    } else {
      successor = winner;
      late.abort();
    }
  }

  private synchronized boolean hasSuccessor() {
    return successor != null;
  }

  private synchronized Subscription takeSuccessor() {
    Subscription stream = successor;
    successor = null;
    return stream;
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

  /** Handles the failure of a stream while no other stream is served. */
  private void recordFailure(Subscription stream, Throwable cause) {
    polling |= stream.timedOut && Double.isInfinite(stream.firstMarkAt);
    String message =
        "subscription to " + stream.server.address + " failed: " + Server.describe(cause);
    replica.reportFailure(ServerError.permanentCode(cause), new HoistException(message, cause));
    failures++;
    if (replica.synced) {
      return;
    }
    refused.put(stream.server, Server.refused(cause));
    if (refused.size() == servers.size()) {
      allFailed.complete(null);
      if (!refused.containsValue(false)) {
        allRefused.complete(null);
      }
    }
  }

  /**
   * Returns the backoff of a client without a stream. It grows once every address could have
   * failed.
   */
  private double failurePauseMs() {
    return Backoff.delayMs(Math.max(0, failures - servers.size()), replica.outageMs());
  }

  /**
   * Lets the start complete, if a mark was served. An old mark alone does not do that, because a
   * short-lived process would miss the kills that another server has. It takes the end of its
   * stream, or a search that has tried every address.
   */
  private void markSynced() {
    if (replica.synced) {
      synced.complete(null);
    }
  }

  private synchronized void prepareStream(Subscription stream) {
    current = stream.server;
    established = null;
    superseded = false;
    if (status != null) {
      status.begin();
    }
  }

  /** Handles a progress mark that was served. */
  private synchronized void confirm(Subscription stream, Frame.Progress mark) {
    lateAttempts.recordMark(mark);
    if (mark.leadMs() > 0) {
      markSynced();
    }
    established = stream;
    waiting.forEach(
        (confirmed, request) -> {
          if (request > stream.covered) {
            supersede();
          } else if (!replica.stale()) {
            confirmed.complete(true);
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

  private synchronized boolean isStopped() {
    return stopped;
  }

  /** Reports whether a call of waitCurrent has followed the newest stream. */
  private synchronized boolean needsNewStream() {
    return requests > covered;
  }

  /** The search of a client without a stream. The first attempt to deliver a frame wins. */
  private final class Connecting extends Search {
    private Server next;

    Connecting(Server first) {
      super(workers, wake);
      next = first;
    }

    @Override
    boolean isOver() {
      return isStopped();
    }

    @Override
    double pauseMs() {
      return opened < servers.size() ? 0 : failurePauseMs();
    }

    @Override
    boolean isMoving() {
      return hasStartedWithList();
    }

    @Override
    boolean isHurried() {
      return needsNewStream();
    }

    @Override
    Subscription open() {
      Server server = freeServer(next, pending);
      if (server == null) {
        return null;
      }
      current = server;
      next = serverAfter(server, 1);
      return subscribe(
          current,
          polling,
          polling && failures > 0 ? Subscription.SILENCE_MS : Subscription.FIRST_MARK_MS);
    }

    @Override
    Frame read(Subscription attempt) throws IOException, InterruptedException {
      return attempt.readAhead();
    }

    @Override
    boolean decide(Result result) {
      if (result.failure() != null) {
        recordFailure(result.attempt(), result.failure());
      }
      return result.failure() == null;
    }
  }

  /** The search for the successor of a late stream. The first attempt with a better mark wins. */
  private final class Replacing extends Search {
    private final Subscription late;
    private final Set<Server> tried = new HashSet<>();
    private Server last;

    Replacing(Subscription late) {
      super(workers, late.lateness.changed);
      this.late = late;
      last = late.server;
    }

    @Override
    boolean isOver() {
      return late.closed || late.lateness.remainingMs() > 0;
    }

    @Override
    double pauseMs() {
      return lateAttempts.pauseMs(servers.size(), !synced.isDone());
    }

    @Override
    boolean isMoving() {
      return hasStartedWithList();
    }

    /**
     * While its server responds, a slow attempt points to an overload, which more attempts would
     * worsen.
     */
    @Override
    boolean mayHedge() {
      return late.lateness.isSilent();
    }

    @Override
    Subscription open() {
      if (pending.stream().anyMatch(Subscription::hasUnread)) {
        return null; // It is receiving a snapshot or a large change.
      }
      // The only address may be a load balancer, which chooses a server for each connection.
      boolean inRound = servers.size() == 1 && pending.size() < LateAttempts.MIN_ROUND_SIZE;
      Server server = inRound ? last : freeServer(serverAfter(last, 1), pending);
      if (server == null) {
        return null;
      }
      last = server;
      lateAttempts.recordAttempt();
      return subscribe(server, false, Subscription.FIRST_MARK_MS);
    }

    @Override
    Frame read(Subscription attempt) throws IOException, InterruptedException {
      while (true) {
        if (attempt.readAhead() instanceof Frame.Progress mark) {
          return mark;
        }
      }
    }

    @Override
    boolean decide(Result result) {
      if (result.frame() instanceof Frame.Progress mark) {
        if (late.lateness.yieldsTo(mark)) {
          return true;
        }
        lateAttempts.recordMark(mark);
      }
      tried.add(result.attempt().server);
      if (tried.size() == servers.size()) {
        markSynced();
      }
      return false;
    }
  }
}

package com.github.hoistflags;

import com.github.hoistflags.Subscription.Role;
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
import java.util.function.BooleanSupplier;

/**
 * Searches for streams, lets a {@link StreamPair} serve them, and passes their frames to the
 * replica.
 */
final class Follower {
  /** A client whose flags are stale sooner needs frequent progress marks. */
  private static final int MIN_STALE_MS_FOR_RARE_MARKS = 15_000;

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
  private final Http http;

  /** Null if reporting is turned off. */
  private final StatusReporter status;

  private final LateAttempts lateAttempts = new LateAttempts();

  /** Interrupts the waits of the follower's thread. */
  private final Semaphore wake = new Semaphore(0);

  private volatile Server current;

  /** The number of failed streams since a frame was served. */
  private volatile int failures;

  // Only the follower's thread uses these.

  private final SecondSeeker seeker;

  /** For each address that has failed during the start, whether it refused the connection. */
  private final Map<Server, Boolean> refused = new HashMap<>();

  private boolean polling;
  private int bufferedPolls;

  // The remaining fields are guarded by this.

  /** The pending calls of waitCurrent, each with its number. */
  private final Map<CompletableFuture<Boolean>, Long> waiting = new HashMap<>();

  /** The number of those calls so far. */
  private long requests;

  /** The number of those calls that preceded the newest stream. */
  private long covered;

  /** The current or most recent first stream. */
  private Subscription first;

  private boolean stopped;

  Follower(
      List<Server> servers,
      Http http,
      Replica replica,
      Events events,
      Workers workers,
      StatusReporter status) {
    this.servers = new ArrayList<>(servers);
    this.replica = replica;
    this.events = events;
    this.workers = workers;
    this.http = http;
    this.status = status;
    seeker = new SecondSeeker(this, workers, wake);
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
    Server next = current;
    while (!Thread.interrupted()) {
      Subscription found = new Connecting(next).run();
      if (found == null) {
        return;
      }
      ServedStream last;
      boolean superseded;
      try (StreamPair pair = new StreamPair(this, seeker, wake)) {
        last = pair.serve(found);
        superseded = pair.isSuperseded();
      }
      markSynced();
      Subscription stream = last.subscription;
      next = stream.server;
      if (last.goAway == null && (superseded || isStopped())) {
        continue;
      }
      // A poll ends without a reason to leave its server.
      if (last.goAway == null || !stream.isPoll() || stream.lateness.hasOldMark()) {
        next = serverAfter(next, 1);
      }
      if (last.goAway == null) {
        recordFailure(stream, last.failure);
        pause(failurePauseMs());
      } else {
        pause(leave(stream, last.goAway));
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
  }

  /** Reports whether a call of waitCurrent has followed the request of a stream. */
  synchronized boolean wasCalledSince(Subscription stream) {
    return requests > stream.covered;
  }

  /** Sends the reports to the server of a stream from now on. */
  synchronized void makeFirst(Subscription stream) {
    first = stream;
    current = stream.server;
    if (status != null) {
      status.begin();
    }
  }

  ServedStream startServing(Subscription stream) {
    return new ServedStream(stream, replica, workers, wake, this::apply);
  }

  /** Returns a stream that is better than a late one, or null once none is needed. */
  Subscription findSuccessor(Subscription late, BooleanSupplier isNeeded)
      throws InterruptedException {
    return new Replacing(late, isNeeded).run();
  }

  void closeIdleConnections() {
    http.renewCalls();
  }

  /** Reports whether a stream in this role requests rare progress marks. */
  boolean hasRareMarks(Role role) {
    return (role == Role.FIRST || role == Role.SECOND)
        && replica.staleAfterMs >= MIN_STALE_MS_FOR_RARE_MARKS;
  }

  Server serverAfter(Server server, int steps) {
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
  Subscription subscribe(Server server, Role role, int timeoutMs) {
    long calls;
    synchronized (this) {
      calls = covered = requests;
    }
    return new Subscription(
        server, request(replica.resumableEpoch(), role), role, calls, timeoutMs, wake);
  }

  /** Runs in the thread of each served stream. */
  private boolean apply(Subscription stream, Assembly assembly, ReadAhead.Arrival arrival)
      throws IOException {
    Frame frame = arrival.frame();
    boolean isFirst = isFirst(stream);
    if (status != null && isFirst) {
      status.negotiate(frame);
    }
    boolean served = replica.take(assembly, frame, arrival.sentAt(), isFirst);
    if (served) {
      failures = 0;
    }
    observe(stream, frame, served);
    return served;
  }

  /** Handles a frame that was applied. The lock keeps a takeover from intervening. */
  private synchronized void observe(Subscription stream, Frame frame, boolean served) {
    if (status != null && stream == first) {
      status.observe(frame, served);
    } else if (status != null) {
      status.observeSecond();
    }
    if (!served || !(frame instanceof Frame.Progress mark)) {
      return;
    }
    if (stream == first) {
      lateAttempts.recordMark(mark);
      if (mark.leadMs() > 0) {
        markSynced();
      }
    }
    waiting.forEach(
        (confirmed, request) -> {
          if (request <= stream.covered && !replica.stale()) {
            confirmed.complete(true);
          }
        });
  }

  /** Handles the go-away of the last stream, and returns the delay before the next stream. */
  private double leave(Subscription stream, Frame.GoAway away) {
    if (stream.isPoll()) {
      finishPoll(Clock.now() - stream.firstMarkAt);
      if (!polling) {
        return 0; // The delay paces polls, and a kill must not wait for it.
      }
    }
    return Clock.jitter(Math.min(Backoff.LONGEST_MS, Math.max(1, away.retryWithinMs())));
  }

  /** Waits, unless waitCurrent needs a stream. */
  private void pause(double pauseMs) throws InterruptedException {
    double end = Clock.now() + pauseMs;
    while (!needsNewStream() && Clock.now() < end) {
      wake.tryAcquire(Clock.nanos(end - Clock.now()), TimeUnit.NANOSECONDS);
    }
  }

  /** Encodes a FollowRequest. An empty epoch requests a snapshot. */
  private Wire.Writer request(String epoch, Role role) {
    Copy served = replica.copy;
    return new Wire.Writer()
        .text(2, epoch)
        .number(3, served.revision())
        .bool(4, status != null) // reports_use
        .number(5, Environment.SCHEMA_VERSION)
        .bool(6, true) // member_edits
        .message(7, StatusReporter.lastChange(served))
        .message(8, status == null ? null : status.identity.encode())
        .bool(9, role == Role.POLL)
        .bool(12, replica.synced) // same_token
        .bool(13, role == Role.SECOND)
        .bool(14, hasRareMarks(role));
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
    double limitMs =
        Backoff.outageLimitMs(!replica.copy.isEmpty(), servers.size(), replica.outageMs());
    return Backoff.delayMs(Math.max(0, failures - servers.size()), limitMs);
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

  private synchronized boolean isFirst(Subscription stream) {
    return stream == first;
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
          polling ? Role.POLL : Role.FIRST,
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
    private final BooleanSupplier isNeeded;
    private final Set<Server> tried = new HashSet<>();
    private Server last;

    Replacing(Subscription late, BooleanSupplier isNeeded) {
      super(workers, wake);
      this.isNeeded = isNeeded;
      this.late = late;
      last = late.server;
    }

    @Override
    boolean isOver() {
      return !isNeeded.getAsBoolean();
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
      return subscribe(server, Role.FIRST, Subscription.FIRST_MARK_MS);
    }

    @Override
    Frame read(Subscription attempt) throws IOException, InterruptedException {
      return attempt.readAheadToMark();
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

package com.github.hoistflags;

import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Value;
import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The backend that subscribes to servers. It wires the components together and owns all background
 * work.
 */
final class Upstream implements Backend {
  /** How long a slow disk may delay the start. */
  private static final int FIRST_SAVE_WAIT_MS = 1000;

  /** How long closing waits for a server's first response after a start from the cache file. */
  private static final int RENEW_WAIT_MS = 2000;

  /** The timeout for the final reports. */
  private static final int CLOSE_TIMEOUT_MS = 2000;

  /** How long closing waits for the cache file. With {@link Workers#stop}, that makes 5 s. */
  private static final int SAVE_TIMEOUT_MS = 4500;

  private final Replica replica;
  private final Events events;
  private final Workers workers;
  private final Http http;
  private final Follower follower;
  private final Tracker tracker;

  // These three are null if reporting is turned off.
  private final StatusReporter status;
  private final UsageReporter usage;
  private final RequestReporter requests;

  /** Null without a cache file. */
  private final CacheFile cache;

  /** Whether the replica began with the cache file. */
  private final boolean restored;

  private final boolean reportAtExit;
  private final Thread exitHook = Workers.daemon(this::finishAtExit, "hoist-exit");
  private volatile boolean closed;
  private volatile boolean allSent;

  /** The counter is null if reporting is turned off. */
  Upstream(Options options, Replica replica, Events events, Counter counter) {
    this.replica = replica;
    this.events = events;
    reportAtExit = options.shutdownHook;
    workers = new Workers(events);
    status =
        counter == null
            ? null
            : new StatusReporter(Identity.of(options), replica, workers, this::server);
    http = new Http(options.sslContext);
    follower = new Follower(Server.all(options, http), http, replica, events, workers, status);
    usage = counter == null ? null : new UsageReporter(counter, status, follower, events);
    requests = counter == null ? null : new RequestReporter(replica, status, this::server, events);
    tracker = new Tracker(replica, events, this::server, options);
    cache = options.cacheFile == null ? null : new CacheFile(options, replica, events);
    replica.beginStart();
    restored = cache != null && cache.restore();
    if (cache == null) {
      follower.synced.thenRun(replica::completeStart);
    }

    workers.keepRunning(follower::run);
    workers.keepRunning(replica::watchAge);
    workers.keepRunning(tracker::run);
    if (usage != null) {
      workers.keepRunning(usage::run);
      workers.keepRunning(requests::run);
    }
    if (cache != null) {
      Duration cacheWait =
          cache.otherToken && options.cacheWait.isZero()
              ? Options.DEFAULT_CACHE_WAIT
              : options.cacheWait;
      if (restored && cacheWait.isZero()) {
        fallBack("cacheWait is 0");
      }
      workers.start(() -> startWithCache(Clock.millis(cacheWait)));
    }
    try {
      Runtime.getRuntime().addShutdownHook(exitHook);
    } catch (IllegalStateException exiting) {
      events.exiting = true;
      events.log(
          "the JVM is shutting down, so this client sends its last reports only if it is closed");
    }
  }

  @Override
  public void record(Flag flag, Result result, Value context) {
    if (result.exposure != null && !closed) {
      tracker.expose(flag, result, context);
    }
    if (requests != null) {
      requests.counter.assign(flag, result, context);
    }
  }

  @Override
  public RequestCounter requestCounter() {
    return requests == null ? null : requests.counter;
  }

  @Override
  public void track(String event, Context context, double value) {
    if (closed) {
      throw new IllegalStateException("the client is closed");
    }
    tracker.track(event, context, value);
  }

  @Override
  public void fallBack(String reason) {
    synchronized (replica) { // The log line must precede the end of the start.
      if (restored && replica.isStarting() && !replica.synced) {
        events.log(
            "serving revision "
                + replica.copy.revision()
                + " ("
                + String.format(Locale.ROOT, "%.0f", replica.ageMs() / 1000)
                + " s old) from the cache file "
                + cache.path
                + " until a server responds: "
                + reason);
      }
      replica.completeStart();
    }
  }

  @Override
  public boolean waitCurrent(double timeoutMs) throws InterruptedException {
    return follower.waitCurrent(timeoutMs);
  }

  @Override
  public boolean flush(double timeoutMs) throws InterruptedException {
    if (closed) {
      return allSent;
    }
    boolean idle = status != null && status.activity.markIdle();
    AtomicBoolean accepted = new AtomicBoolean();
    runAll(
        timeoutMs,
        () -> accepted.set(tracker.send()),
        usage == null ? null : () -> usage.send(server(), idle),
        requests == null ? null : requests::send);
    return accepted.get();
  }

  @Override
  public synchronized void close() {
    if (closed) {
      return;
    }
    closed = true;
    finish();
    follower.stop();
    replica.close();
    workers.stop();
    http.close();
    try {
      Runtime.getRuntime().removeShutdownHook(exitHook);
    } catch (IllegalStateException exiting) {
      // The hook is running, and finds the client closed.
    }
  }

  /**
   * The client keeps running, because other shutdown hooks may still be serving requests. If one of
   * them closes the client, this hook only redirects the log.
   */
  private void finishAtExit() {
    events.exiting = true;
    synchronized (this) {
      if (!closed && reportAtExit) {
        finish();
      }
    }
  }

  /**
   * Sends the last reports and saves the cache file, even if the calling thread was interrupted
   * before.
   */
  private void finish() {
    boolean interrupted = Thread.interrupted();
    double saveDeadline = Clock.now() + SAVE_TIMEOUT_MS;
    try {
      if (restored) { // Otherwise a process that starts from the file and exits at once would never
        // renew it.
        Clock.await(CompletableFuture.anyOf(follower.synced, follower.allFailed), RENEW_WAIT_MS);
      }
      if (status != null) {
        status.close();
      }
      Future<?> saving = cache == null ? null : workers.start(() -> cache.save(1000));
      runAll(
          CLOSE_TIMEOUT_MS,
          tracker::send,
          usage == null ? null : usage::sendLast,
          requests == null ? null : requests::send);
      if (saving != null && !Clock.await(saving, saveDeadline - Clock.now())) {
        events.warn(
            "cache close",
            "the cache file "
                + cache.path
                + " was not saved in time; it may lack the last changes, including kills");
      }
    } catch (InterruptedException e) {
      interrupted = true;
    }
    allSent = tracker.reportUnsent();
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Prefers a server's flags to the file, and saves them before the start ends, because a
   * short-lived process may be killed.
   */
  private void startWithCache(double waitMs) throws InterruptedException {
    if (!restored) {
      Clock.await(follower.synced, Double.POSITIVE_INFINITY);
    } else if (!Clock.await(
        CompletableFuture.anyOf(follower.synced, follower.allRefused), waitMs)) {
      fallBack("no server responded within " + (long) waitMs + " ms");
    }
    if (replica.synced) {
      runAll(FIRST_SAVE_WAIT_MS, () -> cache.save(1000));
    }
    fallBack("every address refused the connection");
    cache.run();
  }

  /**
   * Runs the jobs that are not null in parallel, and waits for them. They continue after the
   * timeout.
   */
  private void runAll(double timeoutMs, Workers.Job... jobs) throws InterruptedException {
    double deadline = Clock.now() + timeoutMs;
    for (Future<?> job :
        Arrays.stream(jobs).filter(Objects::nonNull).map(workers::start).toList()) {
      Clock.await(job, deadline - Clock.now());
    }
  }

  private Server server() {
    return follower.server();
  }
}

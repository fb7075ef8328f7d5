package com.github.hoistflags;

import com.github.hoistflags.internal.Exposures;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Text;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * Subscribes to one environment and evaluates its flags in memory. It is thread-safe; keep one for
 * the life of the process.
 *
 * <pre>{@code
 * HoistClient flags = HoistClient.open(Options.builder().addr(addr).token(token).build());
 * boolean on = flags.getBoolean("new-checkout", false, Context.of("user-1"));
 * }</pre>
 *
 * <p>An evaluation never throws and never waits for the network. It returns {@code otherwise} after
 * an error, or if the flag serves no value. A null context counts as an empty one.
 */
public final class HoistClient implements AutoCloseable {
  private static final Result NOT_READY =
      Result.failure(ErrorCode.PROVIDER_NOT_READY, "no flags have arrived yet");
  private static final Result UNREADABLE =
      Result.failure(ErrorCode.FLAG_NOT_FOUND, "this release of the SDK cannot read it; upgrade");
  private static final Result INVALID_KEY =
      Result.failure(
          ErrorCode.INVALID_CONTEXT, "targetingKey must be a string, an integer or a UUID");
  private static final Exposures NO_EXPOSURES = (flag, result, context) -> {};

  private final Options options;
  private final Events events;
  private final Replica replica;
  private final Backend backend;

  /** Null if usage is not reported. */
  private final Counter counter;

  /** Null if stale flags are served, so that evaluations need not read the clock. */
  private final Result whenStale;

  private final boolean hasHooks;

  /**
   * Whether a subscription has ended. It is not volatile, because every evaluation reads it right
   * after the volatile flags, and the warning is due only seconds later.
   */
  private boolean closed;

  private final AtomicBoolean warnedOfClose = new AtomicBoolean();

  HoistClient(Options options, Events events, Replica replica, Backend backend, Counter counter) {
    this.options = options;
    this.events = events;
    this.replica = replica;
    this.backend = backend;
    this.counter = counter;
    hasHooks = !options.hooks.isEmpty();
    whenStale =
        switch (options.whenStale) {
          case SERVE -> null;
          case DEFAULT -> Result.of(Reason.DEFAULT, null);
          case ERROR -> Result.failure(ErrorCode.GENERAL, "the flags are older than staleAfter");
        };
  }

  /**
   * Starts a client and waits until it has flags.
   *
   * @throws HoistException if none arrive within the start timeout; the client is then closed
   */
  public static HoistClient open(Options options) {
    HoistClient client = start(options);
    try {
      client.waitReady();
    } catch (HoistException e) {
      client.close();
      throw e;
    }
    return client;
  }

  /**
   * Starts a client without waiting for a server. It retries indefinitely, and serves the cache
   * file or your defaults meanwhile.
   *
   * @throws HoistException if the offline file is unusable
   */
  public static HoistClient start(Options options) {
    Events events = new Events(options.logger);
    Replica replica = new Replica(events, options);
    if (options.offlineFile != null) {
      return new HoistClient(options, events, replica, new Offline(options, replica, events), null);
    }
    Counter counter = options.reportUse ? new Counter(options.sampleContexts) : null;
    return new HoistClient(
        options, events, replica, new Upstream(options, replica, events, counter), counter);
  }

  /**
   * Waits for a server's flags, or falls back to the cache file.
   *
   * @throws HoistException if there are no flags after the start timeout, or the thread is
   *     interrupted; the client keeps trying
   */
  public void waitReady() {
    try {
      if (!Clock.await(replica.started, Clock.millis(options.startTimeout))) {
        backend.fallBack("startTimeout ended before a server responded");
      }
    } catch (InterruptedException e) {
      throw interrupted(e);
    }
    Throwable error = replica.error;
    if (replica.copy.isEmpty()) {
      throw new HoistException("no flags yet: " + error.getMessage(), error);
    }
  }

  /**
   * Waits until a server has confirmed, after this call, that the client has all its changes. Call
   * it in a process that may have been frozen, such as at the start of a serverless invocation. It
   * opens a new stream.
   *
   * @throws HoistException after the timeout, or if the thread is interrupted; the last known flags
   *     are still served
   */
  public void waitCurrent(Duration timeout) {
    try {
      if (!backend.waitCurrent(Clock.millis(timeout))) {
        Throwable error = replica.error;
        throw new HoistException(
            "flags are not current: "
                + (error == null ? "no current server has responded" : error.getMessage()),
            error);
      }
    } catch (InterruptedException e) {
      throw interrupted(e);
    }
  }

  /** Returns the value of a boolean flag. */
  public boolean getBoolean(String key, boolean otherwise, Context context) {
    return value(key, ValueType.BOOLEAN, otherwise, context) instanceof Boolean value
        ? value
        : otherwise;
  }

  /** Returns the value of a string flag. */
  public String getString(String key, String otherwise, Context context) {
    return value(key, ValueType.STRING, otherwise, context) instanceof String value
        ? value
        : otherwise;
  }

  /** Returns the value of a number flag. A fraction or a value out of range is a type mismatch. */
  public int getInt(String key, int otherwise, Context context) {
    return value(key, ValueType.INT, hasHooks ? (Object) otherwise : null, context)
            instanceof Number value
        ? value.intValue()
        : otherwise;
  }

  /** Returns the value of a number flag. A fraction or a value out of range is a type mismatch. */
  public long getLong(String key, long otherwise, Context context) {
    return value(key, ValueType.LONG, hasHooks ? (Object) otherwise : null, context)
            instanceof Number value
        ? value.longValue()
        : otherwise;
  }

  /** Returns the value of a number flag. */
  public double getDouble(String key, double otherwise, Context context) {
    return value(key, ValueType.DOUBLE, hasHooks ? (Object) otherwise : null, context)
            instanceof Number value
        ? value.doubleValue()
        : otherwise;
  }

  /**
   * Returns the value of an object flag: an unmodifiable tree of Map, List, String, Boolean, Long,
   * Double and null.
   */
  public Map<String, Object> getObject(String key, Map<String, Object> otherwise, Context context) {
    Object value = value(key, ValueType.OBJECT, otherwise, context);
    return value == null ? otherwise : asMap(value);
  }

  /** Like {@link #getBoolean}, with the variant and the reason. */
  public Details<Boolean> getBooleanDetails(String key, boolean otherwise, Context context) {
    return details(key, ValueType.BOOLEAN, otherwise, context, Boolean.class::cast);
  }

  /** Like {@link #getString}, with the variant and the reason. */
  public Details<String> getStringDetails(String key, String otherwise, Context context) {
    return details(key, ValueType.STRING, otherwise, context, String.class::cast);
  }

  /** Like {@link #getInt}, with the variant and the reason. */
  public Details<Integer> getIntDetails(String key, int otherwise, Context context) {
    return details(key, ValueType.INT, otherwise, context, value -> ((Number) value).intValue());
  }

  /** Like {@link #getLong}, with the variant and the reason. */
  public Details<Long> getLongDetails(String key, long otherwise, Context context) {
    return details(key, ValueType.LONG, otherwise, context, value -> ((Number) value).longValue());
  }

  /** Like {@link #getDouble}, with the variant and the reason. */
  public Details<Double> getDoubleDetails(String key, double otherwise, Context context) {
    return details(
        key, ValueType.DOUBLE, otherwise, context, value -> ((Number) value).doubleValue());
  }

  /** Like {@link #getObject}, with the variant and the reason. */
  public Details<Map<String, Object>> getObjectDetails(
      String key, Map<String, Object> otherwise, Context context) {
    return details(key, ValueType.OBJECT, otherwise, context, HoistClient::asMap);
  }

  /**
   * Evaluates all client-visible flags for server-side rendering. It records no exposures and calls
   * no hooks.
   *
   * @return JSON for the browser SDK's bootstrap option, which is safe inside a script element. It
   *     is empty if there are no flags yet, if stale flags must not be served, or if the context is
   *     invalid; the browser then fetches its flags.
   */
  public Optional<String> clientFlags(Context context) {
    Context checked = check(context);
    Copy copy = replica.evaluated;
    if (closed) {
      warnIfStale();
    }
    if (checked.invalid) {
      events.warnOfInput(
          "clientFlags", "clientFlags returns nothing: " + INVALID_KEY.errorMessage, List.of());
    }
    if (copy.isEmpty() || checked.invalid || (whenStale != null && replica.stale())) {
      return Optional.empty();
    }
    return Optional.of(
        ClientFlags.encode(
            copy,
            flag -> {
              Result result = decide(copy, flag, checked, value -> true, NO_EXPOSURES);
              count(flag, result, checked);
              return result;
            }));
  }

  /** Reports an outcome without a value; see {@link #track(String, Context, double)}. */
  public void track(String event, Context context) {
    track(event, context, 0);
  }

  /**
   * Reports an outcome for experiments, dated now. It is sent within a second. Invalid arguments
   * are logged, never thrown.
   */
  public void track(String event, Context context, double value) {
    try {
      if (event == null || event.isEmpty()) {
        throw new IllegalArgumentException("the event name must not be empty");
      } else if (!Double.isFinite(value)) {
        throw new IllegalArgumentException("the value must be a finite number");
      } else if (context == null || context.invalid) {
        throw new IllegalArgumentException(
            context == null ? "the user's context is required" : INVALID_KEY.errorMessage);
      }
      backend.track(event, check(context), value);
    } catch (RuntimeException e) {
      String message = "the event " + Text.quote(event) + " is not reported: " + Events.describe(e);
      events.warnOfInput(message, message, List.of());
    }
  }

  /** A job with a result, for {@link #countRequest(Job)}. */
  @FunctionalInterface
  public interface Job<T, E extends Throwable> {
    T run() throws E;
  }

  /** A job without a result, for {@link #countRequest(VoidJob)}. */
  @FunctionalInterface
  public interface VoidJob<E extends Throwable> {
    void run() throws E;
  }

  /**
   * Runs a job on this thread as one request, and returns its result. If the job throws, it has
   * failed, or is abandoned if it was interrupted or cancelled. If it returns a {@link
   * CompletionStage}, the request ends with that stage. Commit inside the job, because a later
   * failure is not counted.
   */
  public <T, E extends Throwable> T countRequest(Job<T, E> job) throws E {
    Request request = Request.beginJob(announceRequestCounting());
    RequestScope outer = RequestScope.swap(request);
    try {
      T result = job.run();
      if (result instanceof CompletionStage<?> stage) {
        stage.whenComplete((value, thrown) -> endJob(request, thrown));
      } else {
        request.end();
      }
      return result;
    } catch (Throwable e) {
      endJob(request, e);
      throw e;
    } finally {
      RequestScope.swap(outer);
    }
  }

  /** Like {@link #countRequest(Job)}, for a job without a result. */
  public <E extends Throwable> void countRequest(VoidJob<E> job) throws E {
    this.<Void, E>countRequest(
        () -> {
          job.run();
          return null;
        });
  }

  /**
   * Marks this thread's request as failed, such as one that reports an error with status 200.
   * Outside a request it does nothing.
   */
  public void failRequest() {
    RequestScope scope = RequestScope.current();
    if (scope != null) {
      scope.request().fail();
    }
  }

  /**
   * Returns a task that belongs to this thread's request, on whichever thread it runs. It does not
   * see the task's failure, and ignores the evaluations of a task that outlives a successful
   * request. For work that the response does not wait for, call {@link #countRequest(Job)} inside
   * the task.
   */
  public Runnable bindRequest(Runnable task) {
    RequestScope scope = RequestScope.current();
    return scope == null ? task : new BoundTask(scope, task);
  }

  /** Returns the counter for requests, or null if they are not reported. */
  RequestCounter announceRequestCounting() {
    RequestCounter requests = backend.requestCounter();
    if (requests != null) {
      requests.activity.announce();
    }
    return requests;
  }

  private static void endJob(Request request, Throwable thrown) {
    Throwable cause = thrown instanceof CompletionException ? thrown.getCause() : thrown;
    if (cause instanceof InterruptedException || cause instanceof CancellationException) {
      request.abandon();
    } else if (thrown != null) {
      request.fail();
    }
    request.end();
  }

  /**
   * Adds a listener. It first receives recent warnings and the current state. Listeners run in
   * order on one background thread.
   */
  public void addListener(Consumer<? super Event> listener) {
    events.addListener(listener);
  }

  /** Removes a listener. */
  public void removeListener(Consumer<? super Event> listener) {
    events.removeListener(listener);
  }

  /** Returns the served revision, its age, and the connection state. */
  public Status status() {
    return new Status(replica);
  }

  /**
   * Sends pending events, usage and request counts now, and reports whether a server accepted the
   * events within the timeout.
   */
  public boolean flush(Duration timeout) {
    try {
      return backend.flush(Clock.millis(timeout));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }

  /**
   * Sends pending events and usage, saves the cache file, unsubscribes, and ends the client's
   * threads. It waits at most 5 s. Evaluations keep working.
   */
  @Override
  public void close() {
    closed = backend instanceof Upstream;
    backend.close();
    events.close();
  }

  /**
   * Warns once that the closed client is in use. Requests that finish during a shutdown get no
   * warning.
   */
  private void warnIfStale() {
    if (!warnedOfClose.get() && replica.stale() && !warnedOfClose.getAndSet(true)) {
      events.warn(
          "closed",
          "the client is closed but still in use, so its flags are stale and no kill reaches it;"
              + " close it only when the process ends");
    }
  }

  /**
   * Returns the flag's value, or null for the caller's default. Only hooks see {@code otherwise},
   * so callers box it only for them.
   */
  private Object value(String key, ValueType type, Object otherwise, Context context) {
    Copy copy = replica.evaluated;
    Result result = evaluate(copy, key, type, context);
    if (hasHooks) {
      callHooks(
          new Details<>(
              key,
              context,
              result.value == null ? otherwise : result.value,
              result,
              copy,
              replica));
    }
    return result.value;
  }

  private <T> Details<T> details(
      String key, ValueType type, T otherwise, Context context, Function<Object, T> convert) {
    Copy copy = replica.evaluated;
    Result result = evaluate(copy, key, type, context);
    Details<T> details =
        new Details<>(
            key,
            context,
            result.value == null ? otherwise : convert.apply(result.value),
            result,
            copy,
            replica);
    callHooks(details);
    return details;
  }

  private void callHooks(Details<?> details) {
    for (Consumer<? super Details<?>> hook : options.hooks) {
      events.call("a hook", hook, details);
    }
  }

  private Result evaluate(Copy copy, String key, ValueType type, Context given) {
    if (closed) {
      warnIfStale();
    }
    Context context = check(given);
    Flag flag = copy.flag(key);
    if (whenStale != null && !copy.isEmpty() && replica.stale()) {
      return fail(flag, key, whenStale, context);
    }
    if (flag == null) {
      return missing(copy, key, context);
    }
    Result result = context.invalid ? INVALID_KEY : decide(copy, flag, context, type, backend);
    if (result.errorCode != null) {
      return fail(flag, key, result, context);
    }
    if (result.value != null && !type.test(result.value)) {
      return fail(flag, key, type.mismatch(result.value), context);
    }
    if (result.recorded) {
      backend.record(flag, result, context.root);
    }
    if (counter != null) {
      counter.countOwn(flag, result, context);
    }
    return result;
  }

  private static Result decide(
      Copy copy, Flag flag, Context context, Predicate<Object> usable, Exposures exposures) {
    try {
      Result listed = flag.decideByKey(context.keyHead, context.keyTail);
      return listed != null
          ? listed
          : copy.environment().evaluate(flag, context.root, usable, exposures);
    } catch (RuntimeException
        | StackOverflowError
        | LinkageError e) { // For example, a JVM in FIPS mode has no MD5.
      return Result.failure(ErrorCode.GENERAL, e.toString());
    }
  }

  private Context check(Context context) {
    if (context == null) {
      return Context.empty();
    }
    for (int i = 0; i < context.problems.size(); i++) { // An iterator would allocate.
      events.warnOfInput(context.problems.get(i), context.problems.get(i), List.of());
    }
    return context;
  }

  private Result missing(Copy copy, String key, Context context) {
    if (copy.isEmpty()) {
      return NOT_READY;
    }
    return fail(
        null,
        key,
        key != null && copy.environment().unreadable().containsKey(key)
            ? UNREADABLE
            : Result.NOT_FOUND,
        context);
  }

  /**
   * Counts and reports an evaluation that serves the caller's default. The flag is null if the key
   * is unknown.
   */
  private Result fail(Flag flag, String key, Result result, Context context) {
    if (counter != null && flag == null) {
      counter.countUnknown(key, context);
    } else if (counter != null) {
      counter.countFailure(flag, context);
    }
    if (result != whenStale && result != UNREADABLE) { // These causes have their own events.
      String topic = result.errorCode + " " + (key == null ? null : Text.clip(key, 128));
      if (events.acceptsInputWarning(topic)) {
        String message =
            "flag "
                + Text.quote(key)
                + ": "
                + result.errorCode
                + ": "
                + result.errorMessage
                + "; your default is served";
        events.warnOfInput(topic, message, key == null ? List.of() : List.of(Text.clip(key, 128)));
      }
    }
    return result;
  }

  private void count(Flag flag, Result result, Context context) {
    if (counter != null && result.errorCode != null) {
      counter.countFailure(flag, context);
    } else if (counter != null) {
      counter.countOwn(flag, result, context);
    }
  }

  @SuppressWarnings("unchecked") // Json creates only maps with string keys.
  private static Map<String, Object> asMap(Object value) {
    return (Map<String, Object>) value;
  }

  private static HoistException interrupted(InterruptedException e) {
    Thread.currentThread().interrupt();
    return new HoistException("interrupted while waiting for flags", e);
  }
}

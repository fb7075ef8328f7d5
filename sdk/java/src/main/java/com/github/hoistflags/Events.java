package com.github.hoistflags;

import com.github.hoistflags.Event.Kind;
import com.github.hoistflags.internal.Text;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * Delivers events to listeners and warnings to the logger. Their exceptions never reach the client
 * or an evaluation.
 */
final class Events {
  /** Caps the warnings about caller input, because flag keys may come from requests. */
  private static final int MAX_WARNINGS = 1000;

  private static final double REPEAT_AFTER_MS = 3_600_000;

  /**
   * Set once the JVM shuts down. java.util.logging then discards messages, so the default log is
   * standard error.
   */
  volatile boolean exiting;

  private final System.Logger logger;
  private final boolean defaultLogger;

  /**
   * One thread, so listeners see events in order and never run inside an evaluation. It ends when
   * idle.
   */
  private final ThreadPoolExecutor delivery =
      new ThreadPoolExecutor(
          0,
          1,
          1,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(),
          task -> Workers.daemon(task, "hoist-events"));

  private final List<Consumer<? super Event>> listeners = new CopyOnWriteArrayList<>();

  /** The READY, STALE and ERROR events that still apply, oldest first. Guarded by this. */
  private final Map<Kind, Event> current = new LinkedHashMap<>();

  /** The warnings of the current hour, by topic. Written under the lock. */
  private final Map<String, Event> warnings = new ConcurrentHashMap<>();

  private volatile double warningsSince = Clock.now();

  /** The logger is null for the default. */
  Events(System.Logger logger) {
    defaultLogger = logger == null;
    this.logger = defaultLogger ? System.getLogger("com.github.hoistflags") : logger;
  }

  /** Returns the first message in a chain of causes. Many exceptions of java.net.http have none. */
  static String describe(Throwable error) {
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause.getMessage() != null) {
        return cause.getMessage();
      }
    }
    return error.getClass().getSimpleName();
  }

  /**
   * Adds a listener and replays the current state, because the first events precede the end of the
   * start.
   */
  synchronized void addListener(Consumer<? super Event> listener) {
    listeners.add(Objects.requireNonNull(listener, "listener"));
    warnings.values().forEach(event -> deliver(listener, event));
    current.values().forEach(event -> deliver(listener, event));
  }

  /** Ends the delivery thread as soon as it is idle. Later warnings are still delivered. */
  void close() {
    delivery.setKeepAliveTime(1, TimeUnit.NANOSECONDS);
  }

  void removeListener(Consumer<? super Event> listener) {
    listeners.remove(listener);
  }

  synchronized void emit(Event event) {
    if (event.kind() != Kind.CHANGED && event.kind() != Kind.WARNING) {
      current.remove(event.kind() == Kind.READY ? Kind.STALE : Kind.READY);
      current.put(event.kind(), event);
    }
    listeners.forEach(listener -> deliver(listener, event));
  }

  void disconnected(String message) {
    emit(new Event(Kind.ERROR, List.of(), message));
  }

  synchronized void connected() {
    current.remove(Kind.ERROR);
  }

  void warn(String topic, String message) {
    warn(topic, message, List.of(), Integer.MAX_VALUE);
  }

  /**
   * Logs and emits a warning at most once an hour for each topic, unless there are already {@code
   * limit} warnings.
   */
  void warn(String topic, String message, List<String> flags, int limit) {
    if (!accepts(topic, limit)) {
      return;
    }
    Event event = new Event(Kind.WARNING, flags, message);
    synchronized (this) {
      if (warnings.putIfAbsent(topic, event) != null) {
        return;
      }
      emit(event);
    }
    log(message);
  }

  /**
   * Warns about the caller's input. Such warnings are capped, so that they cannot displace others.
   */
  void warnOfInput(String topic, String message, List<String> flags) {
    warn(topic, message, flags, MAX_WARNINGS);
  }

  /**
   * Reports whether {@link #warnOfInput} would log, so that a repeated error need not build its
   * message.
   */
  boolean acceptsInputWarning(String topic) {
    return accepts(topic, MAX_WARNINGS);
  }

  private boolean accepts(String topic, int limit) {
    if (Clock.now() - warningsSince > REPEAT_AFTER_MS) {
      warningsSince = Clock.now();
      warnings.clear();
    }
    return !warnings.containsKey(topic) && warnings.size() < limit;
  }

  /**
   * Logs one line without control characters, because the message may contain text from a server or
   * caller.
   */
  void log(String message) {
    String line = "hoist: " + Text.clip(message, 1000).replaceAll("[\\p{Cc}\\p{Zl}\\p{Zp}]+", " ");
    if (exiting && defaultLogger) {
      System.err.println(line);
      return;
    }
    try {
      logger.log(System.Logger.Level.WARNING, line);
    } catch (RuntimeException | Error e) {
      System.err.println(line);
    }
  }

  /** Calls application code, and reports its failure as a warning. */
  <T> void call(String what, Consumer<? super T> callback, T argument) {
    try {
      callback.accept(argument);
    } catch (Exception e) { // Kotlin and Lombok throw checked exceptions undeclared.
      warn(what, what + " failed: " + e);
    }
  }

  private void deliver(Consumer<? super Event> listener, Event event) {
    delivery.execute(
        () -> {
          if (listeners.contains(listener)) {
            call("a listener of " + event.kind(), listener, event);
          }
        });
  }
}

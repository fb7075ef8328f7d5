package com.github.hoistflags;

import com.github.hoistflags.Event.Kind;
import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Text;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Decides which copy to serve, tracks its age, and emits events. It does no I/O. Evaluations read
 * its volatile fields without the lock.
 */
final class Replica {
  /** Limits the warnings about the kills that one change of history drops. */
  private static final int MAX_NAMED_KILLS = 1000;

  /**
   * An older progress mark causes a warning. A first mark of at most this age ends an outage of the
   * start.
   */
  private static final int MAX_MARK_AGE_MS = 15_000;

  /**
   * While the flags are newer than this, a broken stream causes no warning. A silent stream takes
   * longer to fail, so it does.
   */
  private static final int HARMLESS_AGE_MS = 10_000;

  volatile Copy copy = Copy.NONE;

  /** What evaluations and the cache file read: the copy, and the early kills. */
  volatile Copy evaluated = Copy.NONE;

  /** A kill that has overtaken a large change, and a revision that includes it. */
  private record EarlyKill(Flag flag, long revision) {}

  private final Map<String, EarlyKill> earlyKills = new HashMap<>();

  /** Why the client is disconnected; null while a stream delivers frames. */
  volatile Throwable error = new HoistException("no server has responded yet", null);

  /** Whether a server has delivered a progress mark. */
  volatile boolean synced;

  /** When a server last replaced the copy with that of another history. */
  volatile double resetAt = Clock.NEVER;

  /** Completes at the first READY or STALE event, or when the replica is closed. */
  final CompletableFuture<Void> started = new CompletableFuture<>();

  final double staleAfterMs;
  private final Events events;

  /**
   * Held while a frame is applied to the served copy, so that two streams do not compile the same
   * change. Early kills do not wait for it.
   */
  private final Object applying = new Object();

  /** When the copy was last confirmed current. */
  private volatile double knownAt = Clock.NEVER;

  /**
   * Whether a stream can resume from the copy. Another release may have omitted definitions from
   * the cache file.
   */
  private boolean resumable;

  /** READY and STALE are withheld, although evaluations may use the cache file. */
  private boolean starting;

  /**
   * The kinds of failure in this outage, if there is one. Only the first stream's thread uses it,
   * or the follower's while there is no stream.
   */
  private final Set<String> outageCauses = new HashSet<>();

  /**
   * Whether a warning has reported a failure or old flags, and no server has confirmed the flags
   * since. The same threads use it.
   */
  private boolean warned;

  private double outageBegan;
  private boolean closed;
  private Kind announced;

  Replica(Events events, Options options) {
    this.events = events;
    staleAfterMs = options.staleAfterMs;
  }

  double ageMs() {
    return Clock.now() - knownAt;
  }

  boolean stale() {
    return ageMs() > staleAfterMs;
  }

  /** Serves a copy that did not come from a stream. */
  synchronized void restore(Copy next, double ageMs, boolean canResume) {
    resumable = canResume;
    serve(next, Clock.now() - ageMs, error);
  }

  /** Withholds READY and STALE until {@link #completeStart}. */
  synchronized void beginStart() {
    starting = true;
  }

  synchronized boolean isStarting() {
    return starting;
  }

  /** Emits the withheld READY or STALE, if there are flags. */
  synchronized void completeStart() {
    if (starting && !copy.isEmpty()) {
      starting = false;
      announceAge();
    }
  }

  /** Returns the epoch to request for a new stream, which is empty if it needs a snapshot. */
  synchronized String resumableEpoch() {
    return resumable ? copy.epoch() : "";
  }

  /** Returns the assembly for a new stream. */
  synchronized Assembly begin() {
    return new Assembly(resumable ? copy : Copy.NONE);
  }

  /**
   * Handles a frame that the server sent at {@code sentAt}, and reports whether its result is
   * served. Throws if the stream is unusable.
   */
  boolean take(Assembly assembly, Frame frame, double sentAt, boolean isFirst) throws IOException {
    // A snapshot does not build on the served copy, so it need not delay the other stream.
    if (assembly.hasOwnSnapshot || frame instanceof Frame.Snapshot) {
      return apply(assembly, frame, sentAt, isFirst);
    }
    synchronized (applying) {
      assembly.catchUp(copy);
      return apply(assembly, frame, sentAt, isFirst);
    }
  }

  private boolean apply(Assembly assembly, Frame frame, double sentAt, boolean isFirst)
      throws IOException {
    try {
      if (!assembly.add(frame, copy.environment())) {
        return false;
      }
    } catch (Assembly.Gap gap) {
      synchronized (this) {
        resumable = false;
      }
      throw gap;
    }
    return publish(
        assembly,
        sentAt,
        frame instanceof Frame.Progress mark ? sentAt - Math.max(0, mark.ageMs()) : Clock.NEVER,
        isFirst);
  }

  /**
   * Serves the kills of a difference that is not applied yet, until the copy reaches its revision.
   */
  synchronized void killEarly(String epoch, long revision, List<Flag> flags) {
    if (closed || flags.isEmpty() || !epoch.equals(copy.epoch()) || revision <= copy.revision()) {
      return;
    }
    for (Flag flag : flags) {
      earlyKills.merge(
          flag.key, new EarlyKill(flag, revision), (a, b) -> a.revision > b.revision ? a : b);
    }
    Copy before = evaluated;
    evaluated = withEarlyKills(copy);
    emitChanged(before);
  }

  /** Records why the client is disconnected. */
  synchronized void lose(Throwable cause) {
    error = closed ? error : cause;
  }

  /**
   * Records a failed stream, and reports it unless this outage has already had a failure of the
   * same kind. The kind is empty except for a rejection.
   */
  void reportFailure(String kind, HoistException failure) {
    boolean isHarmless = outageCauses.isEmpty() && error == null && ageMs() < HARMLESS_AGE_MS;
    lose(failure);
    if (outageCauses.isEmpty()) {
      outageBegan = Clock.now();
    }
    boolean isNew = outageCauses.add(kind);
    if ((isNew && !kind.isEmpty()) || (!warned && !isHarmless)) {
      warned = true;
      events.log(failure.getMessage());
    }
    if (isNew) {
      events.disconnected(failure.getMessage());
    }
  }

  /** Returns how long the outage has lasted, or 0 if there is none. */
  double outageMs() {
    return outageCauses.isEmpty() ? 0 : Clock.now() - outageBegan;
  }

  /** Logs the first progress mark that shows old flags. */
  private void logMark(double ageMs) {
    if (ageMs <= MAX_MARK_AGE_MS) {
      warned &= !outageCauses.isEmpty();
    } else if (!warned) {
      warned = true;
      events.log("the upstream has lost contact with its cluster; serving the last known flags");
    }
  }

  /**
   * Ends the outage if a mark confirms the flags, so that READY is emitted again. See "Outages" in
   * sdk/spec/stream.md.
   */
  private void recover(double sentAt, double ageMs) {
    if (sentAt - outageBegan >= 2 * ageMs || (!synced && ageMs <= MAX_MARK_AGE_MS)) {
      outageCauses.clear();
      events.connected();
      announced = announced == Kind.READY ? null : announced;
    }
  }

  synchronized void close() {
    closed = true;
    error = new HoistException("the client is closed", null);
    started.complete(null);
    notifyAll();
  }

  /** Emits STALE whenever the copy becomes stale, until the replica is closed. */
  synchronized void watchAge() throws InterruptedException {
    while (!closed) {
      double left = staleAfterMs - ageMs();
      if (left < 0 && !starting && !copy.isEmpty()) {
        announce(Kind.STALE);
      }
      wait(left < 0 ? 0 : (long) (left + 1));
    }
  }

  /**
   * Serves the assembled copy, unless it is older. Histories have no order: a server with another
   * epoch, or one that sent a reset, may belong to a cluster that was restored, or may have missed
   * that. Its next progress mark decides: the side that was confirmed current more recently wins. A
   * second stream never wins.
   */
  private synchronized boolean publish(
      Assembly assembly, double sentAt, double confirmedAt, boolean isFirst) throws IOException {
    Copy next = assembly.copy;
    boolean sameHistory = next.epoch().equals(copy.epoch()) && !assembly.reset;
    if (closed || (sameHistory ? next.revision() < copy.revision() : confirmedAt == Clock.NEVER)) {
      return false;
    }
    if (!sameHistory && (confirmedAt < knownAt || !isFirst)) {
      throw new IOException(
          "it serves another history (epoch "
              + next.epoch()
              + ") and is less up to date than epoch "
              + copy.epoch()
              + ", which is served here");
    }
    if (assembly.reset) {
      events.log(
          "the server could not verify that revision "
              + copy.revision()
              + " is from its history; it was replaced by a snapshot");
      assembly.reset = false;
      resetAt = Clock.now();
    }
    if (!sameHistory) {
      warnOfDroppedKills(next);
    }
    earlyKills.values().removeIf(kill -> !sameHistory || kill.revision <= next.revision());
    assembly.hasOwnSnapshot = false;
    if (confirmedAt != Clock.NEVER && isFirst) {
      if (!outageCauses.isEmpty()) {
        recover(sentAt, sentAt - confirmedAt);
      }
      logMark(sentAt - confirmedAt);
    }
    synced |= confirmedAt != Clock.NEVER;
    resumable = true;
    serve(next, Math.max(knownAt, confirmedAt), null);
    return true;
  }

  /**
   * Names the flags whose kills end with a copy of another history. This client may hold the only
   * record of them.
   */
  private void warnOfDroppedKills(Copy next) {
    String remark = "no longer killed or disabled after a restore or recovery of the cluster";
    List<String> keys =
        evaluated.environment().flags().stream()
            .filter(flag -> dropsKill(flag, next.flag(flag.key)))
            .map(flag -> flag.key)
            .sorted()
            .toList();
    for (String key : keys.subList(0, Math.min(keys.size(), MAX_NAMED_KILLS))) {
      events.log("flag \"" + key + "\" is " + remark + "; kill it again if necessary");
    }
    if (keys.size() > MAX_NAMED_KILLS) {
      events.log((keys.size() - MAX_NAMED_KILLS) + " more flags are " + remark);
    }
  }

  /**
   * A kill of a flag without an off variant arrives as a disable, so disables count too, unless the
   * flag is gone.
   */
  private static boolean dropsKill(Flag before, Flag after) {
    if (after == null) {
      return before.isKilled();
    }
    return (before.isKilled() || before.isDisabled()) && !after.isKilled() && !after.isDisabled();
  }

  private void serve(Copy next, double confirmedAt, Throwable disconnection) {
    Copy before = copy;
    Copy evaluatedBefore = evaluated;
    evaluated = withEarlyKills(next); // First, so that a status is never ahead of evaluations.
    copy = next;
    knownAt = confirmedAt;
    error = disconnection;
    // CHANGED comes first, so that a listener has received all missed changes when it gets READY.
    emitChanged(evaluatedBefore);
    reportUnreadable(before.environment().unreadable(), next.environment().unreadable());
    announceAge();
  }

  private Copy withEarlyKills(Copy base) {
    if (earlyKills.isEmpty()) {
      return base;
    }
    Environment.Builder builder = base.environment().edit();
    earlyKills.values().forEach(kill -> builder.put(kill.flag));
    return new Copy(
        builder.build(), base.epoch(), base.revision(), base.changed(), base.changedAt());
  }

  private void emitChanged(Copy before) {
    List<String> changed = changedFlags(before, evaluated);
    if (!changed.isEmpty()) {
      events.emit(new Event(Kind.CHANGED, changed, ""));
    }
  }

  private static List<String> changedFlags(Copy before, Copy next) {
    if (before.isEmpty()) {
      return List.of();
    }
    if (before.epoch().equals(next.epoch())) {
      return next.environment().changedSince(before.environment());
    }
    return Stream.of(before, next)
        .flatMap(each -> each.environment().flags().stream())
        .map(flag -> flag.key)
        .distinct()
        .sorted()
        .toList();
  }

  private void reportUnreadable(Map<String, String> before, Map<String, String> now) {
    List<String> names = now.keySet().stream().filter(name -> !before.containsKey(name)).toList();
    if (!names.isEmpty()) {
      String reasons =
          names.stream()
              .limit(5)
              .map(name -> Text.quote(name) + ": " + now.get(name))
              .collect(Collectors.joining("; "));
      events.warn(
          "unreadable " + names,
          "cannot read "
              + names.size()
              + " of the definitions ("
              + reasons
              + "): their last known state is served, or your default; upgrade this SDK",
          names,
          Integer.MAX_VALUE);
    }
  }

  private void announceAge() {
    if (!starting) {
      announce(stale() ? Kind.STALE : Kind.READY);
      started.complete(null);
      notifyAll();
    }
  }

  private void announce(Kind kind) {
    if (kind != announced) {
      events.emit(new Event(kind, List.of(), ""));
    }
    announced = kind;
  }
}

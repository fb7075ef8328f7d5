package com.github.hoistflags;

import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Splitter;
import com.github.hoistflags.internal.Value;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Counts the requests of one client by rollout, variant and group. It is thread-safe. */
final class RequestCounter {
  private static final int BUCKETS = 12;
  private static final int FIRST_BUCKET_MS = 25;
  private static final int MAX_AGE_MS = 30_000;

  record Key(String flag, String label, String variant) {}

  static final class Group {
    final int[] durations = new int[BUCKETS];
    int hanging;
    int failed;
  }

  static final class Counts {
    /** A group without counts is null. */
    final Group[] groups = new Group[Splitter.GROUPS];

    int withoutKey;

    private Group group(int index) {
      if (groups[index] == null) {
        groups[index] = new Group();
      }
      return groups[index];
    }
  }

  /** The requests that have a variant, and are not counted yet. */
  final Set<Request> running = ConcurrentHashMap.newKeySet();

  // The remaining fields are guarded by this.
  private Map<Key, Counts> counts = new HashMap<>();
  private double oldestAt;

  /**
   * Assigns this thread's request, if there is one, to the variant of a result with a counted
   * label.
   */
  void assign(Flag flag, Result result, Value context) {
    Request request = Request.current();
    if (request == null) {
      return;
    }
    for (Splitter split : flag.countedSplits) {
      if (split.label.equals(result.label)) {
        Key key = new Key(flag.key, result.label, result.variant);
        request.assign(new Request.Assignment(this, key, split.groupOf(context, result.variant)));
        return;
      }
    }
  }

  synchronized void addRequest(Request.Assignment assignment, double tookMs, boolean failed) {
    Counts ofVariant = countsOf(assignment.key());
    if (assignment.group() == Splitter.NO_GROUP) {
      ofVariant.withoutKey++;
      return;
    }
    Group group = ofVariant.group(assignment.group());
    group.failed += failed ? 1 : 0;
    if (tookMs >= Request.HANGING_AFTER_MS) {
      group.hanging++;
      return;
    }
    int bucket = 0;
    while (tookMs > FIRST_BUCKET_MS << bucket) {
      bucket++;
    }
    group.durations[bucket]++;
  }

  /** Counts the failure of a request that was counted before. */
  synchronized void addFailure(Request.Assignment assignment) {
    if (assignment.group() != Splitter.NO_GROUP) {
      countsOf(assignment.key()).group(assignment.group()).failed++;
    }
  }

  /** Counts the requests that have been running for 30 s at the given time. */
  void countOverdue(double now) {
    running.forEach(request -> request.countIfOverdue(now));
  }

  /**
   * Returns the counts since its last call. It drops them if they are too old, as in a process that
   * was frozen.
   */
  synchronized Map<Key, Counts> take() {
    Map<Key, Counts> taken = counts;
    counts = new HashMap<>();
    return Clock.now() - oldestAt > MAX_AGE_MS ? Map.of() : taken;
  }

  private Counts countsOf(Key key) {
    if (counts.isEmpty()) {
      oldestAt = Clock.now();
    }
    return counts.computeIfAbsent(key, absent -> new Counts());
  }
}

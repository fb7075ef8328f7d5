package com.github.hoistflags;

import com.github.hoistflags.RequestResult.Kind;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Splitter;
import com.github.hoistflags.internal.Value;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;

/** Counts the requests of one client by rollout, variant and group. It is thread-safe. */
final class RequestCounter {
  private static final int BUCKETS = 12;
  private static final int MAX_AGE_MS = 30_000;

  static final class Group {
    final int[] durations = new int[BUCKETS];
    int hanging;
    int failed;
    int clientErrors;
    int redirects;
    int abandoned;

    private void add(RequestResult result) {
      if (result.tookMs() >= Request.HANGING_AFTER_MS) {
        hanging++;
      } else {
        durations[result.durationBucket()]++;
      }
      switch (result.kind()) {
        case FAILED -> failed++;
        case CLIENT_ERROR -> clientErrors++;
        case REDIRECT -> redirects++;
        case ABANDONED -> abandoned++;
        default -> {}
      }
    }
  }

  /** The counts of a variant. A group without counts is null. */
  static final class Counts {
    final Group[] groups = new Group[Splitter.GROUPS];
    final Group[] keyless = new Group[Splitter.GROUPS];
    int withoutKey;
  }

  static final class LabelCounts {
    final Map<String, Counts> byVariant = new HashMap<>();
    int otherRequests;
    int otherFailed;
  }

  private record LabelIndex(List<Flag> of, List<CountedLabel> labels) {}

  /** The requests that have a variant, and are not counted yet. */
  final Set<Request> running = ConcurrentHashMap.newKeySet();

  final RequestActivity activity;
  final Events events;

  private final Replica replica;

  /** The keys of flags that were evaluated during a rollout. Only these appear in the log. */
  private final Set<String> evaluatedFlags = ConcurrentHashMap.newKeySet();

  /** The keys of flags that were evaluated outside a request. */
  private final Set<String> warnedFlags = ConcurrentHashMap.newKeySet();

  /** Written under the lock. */
  private volatile LabelIndex index = new LabelIndex(List.of(), List.of());

  // The remaining fields are guarded by this.
  private Map<CountedLabel, LabelCounts> counts = new HashMap<>();
  private double oldestAt;

  RequestCounter(Replica replica, Events events, RequestActivity activity) {
    this.replica = replica;
    this.events = events;
    this.activity = activity;
  }

  /** Returns the counted labels of the served flags. */
  List<CountedLabel> currentLabels() {
    LabelIndex known = index;
    return known.of == replica.evaluated.environment().countedFlags ? known.labels : indexLabels();
  }

  private synchronized List<CountedLabel> indexLabels() {
    List<Flag> flags = replica.evaluated.environment().countedFlags;
    List<CountedLabel> labels = new ArrayList<>();
    for (Flag flag : flags) {
      for (Splitter split : flag.countedSplits) {
        if (findLabel(labels, flag, split) == null) {
          CountedLabel known = findLabel(index.labels, flag, split);
          labels.add(known != null ? known : new CountedLabel(this, flag.key, split));
        }
      }
    }
    index = new LabelIndex(flags, labels);
    return labels;
  }

  private static CountedLabel findLabel(List<CountedLabel> labels, Flag flag, Splitter split) {
    for (CountedLabel label : labels) {
      if (label.flag.equals(flag.key) && label.name.equals(split.label)) {
        return label;
      }
    }
    return null;
  }

  /** Assigns this thread's request to the variant of a result, if that has a counted label. */
  void assign(Flag flag, Result result, Value context) {
    if (!flag.countedSplits.isEmpty() && !evaluatedFlags.contains(flag.key)) {
      evaluatedFlags.add(flag.key); // Unlike contains, it can take a lock.
    }
    RequestScope scope = RequestScope.current();
    if (scope == null && !mayWarnOf(flag)) {
      return;
    }
    for (int i = 0; i < flag.countedSplits.size(); i++) { // An iterator would allocate.
      Splitter split = flag.countedSplits.get(i);
      if (split.label.equals(result.label)) {
        assign(scope, flag, split, result.variant, context);
        return;
      }
    }
  }

  private void assign(
      RequestScope scope, Flag flag, Splitter split, String variant, Value context) {
    CountedLabel label = findLabel(currentLabels(), flag, split);
    if (label == null) {
      return; // The flag has just changed.
    }
    if (scope == null) {
      // The evaluation may belong to a request that began before the rollout.
      if (!activity.hasUnobserved() || Clock.now() - label.firstSeen >= Request.HANGING_AFTER_MS) {
        warnOutsideRequest(flag.key);
      }
      return;
    }
    int group = split.groupOf(context);
    boolean keyless = group == Splitter.NO_GROUP;
    if (keyless) {
      group = ThreadLocalRandom.current().nextInt(Splitter.GROUPS);
    }
    if (!scope.assign(new Request.Assignment(label, variant, group, keyless, null))) {
      warnOutsideRequest(flag.key);
    }
  }

  private boolean mayWarnOf(Flag flag) {
    if (flag.warnedOutsideRequest || !activity.isAnnounced()) {
      return false;
    }
    flag.warnedOutsideRequest = warnedFlags.contains(flag.key);
    return !flag.warnedOutsideRequest;
  }

  void warnOutsideRequest(String flag) {
    if (warnedFlags.add(flag)) {
      events.log(
          "flag "
              + flag
              + " was evaluated outside a request, or by a task that outlived its request, so its"
              + " rollout cannot check that code; use bindRequest for tasks that the response"
              + " waits for, and countRequest inside all others, such as void @Async methods");
    }
  }

  void addRequest(Request.Assignment assignment, RequestResult result) {
    synchronized (this) {
      Counts ofVariant = countsOf(assignment);
      if (assignment.compared()) {
        groupAt(ofVariant.groups, assignment.group()).add(result);
      } else {
        ofVariant.withoutKey++;
      }
      if (assignment.keyless()) {
        groupAt(ofVariant.keyless, assignment.group()).add(result);
      }
    }
    assignment.label().logIfUnhealthy(result, assignment.variant());
  }

  /** Counts the failure of a request that was counted before. */
  void addFailure(Request.Assignment assignment, RequestResult result) {
    synchronized (this) {
      if (assignment.compared()) {
        groupAt(countsOf(assignment).groups, assignment.group()).failed++;
      }
      if (assignment.keyless()) {
        groupAt(countsOf(assignment).keyless, assignment.group()).failed++;
      }
    }
    assignment.label().logIfUnhealthy(result, assignment.variant());
  }

  /** Counts a request that is in no group of the label. */
  void addOther(CountedLabel label, RequestResult result) {
    boolean failed = result.kind() == Kind.FAILED && result.status() != 503;
    synchronized (this) {
      LabelCounts ofLabel = countsOf(label);
      ofLabel.otherRequests++;
      ofLabel.otherFailed += failed ? 1 : 0;
    }
    if (failed && evaluatedFlags.contains(label.flag)) {
      label.logOtherFailure(result);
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
  synchronized Map<CountedLabel, LabelCounts> take() {
    Map<CountedLabel, LabelCounts> taken = counts;
    counts = new HashMap<>();
    return Clock.now() - oldestAt > MAX_AGE_MS ? Map.of() : taken;
  }

  private LabelCounts countsOf(CountedLabel label) {
    if (counts.isEmpty()) {
      oldestAt = Clock.now();
    }
    return counts.computeIfAbsent(label, absent -> new LabelCounts());
  }

  private Counts countsOf(Request.Assignment assignment) {
    return countsOf(assignment.label())
        .byVariant
        .computeIfAbsent(assignment.variant(), absent -> new Counts());
  }

  private static Group groupAt(Group[] groups, int index) {
    if (groups[index] == null) {
      groups[index] = new Group();
    }
    return groups[index];
  }
}

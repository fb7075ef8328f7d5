package com.github.hoistflags.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * The state of one evaluation across the flags and segments that it names. Each thread reuses one
 * instance.
 */
final class Scope {
  // Servers reject cycles and deep chains. Beyond these limits, a prerequisite is not met and a
  // context is not a segment member.
  private static final int MAX_FLAG_DEPTH = 8;
  private static final int MAX_SEGMENT_DEPTH = 4;
  private static final int MAX_VISITS = 20_000;

  private static final ThreadLocal<Scope> CURRENT = ThreadLocal.withInitial(Scope::new);

  private final List<Result> exposed = new ArrayList<>();
  private Environment environment;
  private int flagDepth;
  private int segmentDepth;
  private int visits;

  private Scope() {}

  /** Implements {@link Environment#evaluate}. */
  static Result evaluate(
      Environment environment,
      Flag flag,
      Value context,
      Predicate<Object> usable,
      Exposures exposures) {
    Scope scope = CURRENT.get();
    scope.environment = environment;
    scope.flagDepth = 0;
    scope.segmentDepth = 0;
    scope.visits = 0;
    try {
      Result result = flag.decide(context, scope);
      boolean served =
          result.errorCode == null && (result.value == null || usable.test(result.value));
      for (int i = 0; served && i < scope.exposed.size(); i++) {
        exposures.record(scope.exposed.get(i).flag, scope.exposed.get(i), context);
      }
      return result;
    } finally {
      scope.environment = null;
      scope.exposed.clear();
    }
  }

  /** Returns null if the flag is unknown, not enabled, or nested too deeply. */
  Result evaluatePrerequisite(String key, Value context) {
    Flag flag = environment.flag(key);
    if (flag == null || !flag.enabled || flagDepth >= MAX_FLAG_DEPTH || ++visits > MAX_VISITS) {
      return null;
    }
    int outerSegmentDepth = segmentDepth;
    segmentDepth = 0;
    flagDepth++;
    Result result = flag.constant != null ? flag.constant : flag.decide(context, this);
    flagDepth--;
    segmentDepth = outerSegmentDepth;
    if (result.recorded) {
      exposed.add(result);
    }
    return result;
  }

  /** An unknown segment has no members. */
  boolean inSegment(String key, Value context) {
    Segment segment = environment.segment(key);
    if (segment == null || segmentDepth >= MAX_SEGMENT_DEPTH || ++visits > MAX_VISITS) {
      return false;
    }
    segmentDepth++;
    boolean member = segment.contains(context, this);
    segmentDepth--;
    return member;
  }
}

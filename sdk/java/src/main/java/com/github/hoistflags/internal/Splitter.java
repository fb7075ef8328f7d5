package com.github.hoistflags.internal;

import com.github.hoistflags.ErrorCode;
import com.github.hoistflags.Reason;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.function.BiFunction;

/** A compiled split. */
public final class Splitter {
  /** Requests are counted in this many groups of users. */
  public static final int GROUPS = 16;

  public static final int NO_GROUP = -1;

  private static final Bucketing GROUPING = Bucketing.compile("", "requests");
  private static final Set<String> FIELDS =
      Set.of("by", "salt", "hash", "missing", "weights", "ranges");
  private static final Result NO_KEY =
      Result.failure(
          ErrorCode.TARGETING_KEY_MISSING,
          "a split decides this flag and the context has no targetingKey");

  /** The attribute used for bucketing. */
  public final String by;

  /** The label of the rollout or experiment that owns the split, or null. */
  public final String label;

  private final Selector selector;
  private final Bucketing bucketing;

  /** The ascending, exclusive ends of the ranges in the hash space. */
  private final long[] ends;

  private final Result[] results;
  private final Result withoutKey;

  /** The variant of the first weight, which is the candidate of a rollout. */
  public final String candidate;

  private record Range(long end, String variant) {}

  /** {@code ruleId} is null for the default of the flag. */
  Splitter(
      Fields split,
      String flag,
      String ruleId,
      String label,
      BiFunction<Reason, String, Result> resultOf) {
    split.only(FIELDS);
    this.label = label;
    by = split.text("by", Selector.TARGETING_KEY);
    selector = new Selector(by);
    bucketing =
        Bucketing.compile(
            split.text("hash"),
            split.text("salt", flag + "/" + (ruleId == null ? "default" : ruleId)));
    List<Fields> weights = split.objects("weights");
    candidate = weights.isEmpty() ? "" : weights.get(0).text("variant");
    List<Range> ranges = layout(split);
    ends = ranges.stream().mapToLong(Range::end).toArray();
    results =
        ranges.stream()
            .map(
                range ->
                    range.variant.isEmpty() ? null : resultOf.apply(Reason.SPLIT, range.variant))
            .toArray(Result[]::new);
    if (ruleId == null && Arrays.asList(results).contains(null)) {
      throw new IllegalArgumentException("every weight of the default needs a variant");
    }
    if (!split.text("missing").isEmpty()) {
      withoutKey =
          resultOf.apply(
              ruleId == null ? Reason.DEFAULT : Reason.TARGETING_MATCH, split.text("missing"));
    } else if (ruleId != null) {
      withoutKey = null;
    } else if (by.equals(Selector.TARGETING_KEY) || by.equals("/" + Selector.TARGETING_KEY)) {
      withoutKey = NO_KEY;
    } else {
      withoutKey =
          Result.failure(
              ErrorCode.INVALID_CONTEXT,
              "a split decides this flag and the context lacks " + Text.quote(by));
    }
  }

  /**
   * Returns the ranges in hash order. Without stored ranges, uses the layout that a server would
   * first assign.
   */
  private static List<Range> layout(Fields split) {
    List<Range> ranges = new ArrayList<>();
    split
        .objects("ranges")
        .forEach(range -> ranges.add(new Range(range.integer("to"), range.text("variant"))));
    ranges.sort(Comparator.comparingLong(Range::end));
    if (ranges.isEmpty()) {
      long units = 0;
      for (Fields weight : split.objects("weights")) {
        units += weight.integer("weight");
        ranges.add(new Range(Bucketing.unitStart(units), weight.text("variant")));
      }
    }
    if (ranges.isEmpty() || ranges.get(ranges.size() - 1).end != 1L << 32) {
      throw new IllegalArgumentException(
          "the weights of a split must add up to " + Bucketing.UNITS);
    }
    return ranges;
  }

  /** Returns the ID under which experiments count a context, or null. */
  public String keyOf(Value context) {
    return selector.findKey(context);
  }

  /** Returns the group for the requests of a context, or NO_GROUP if it has no key. */
  public int groupOf(Value context) {
    Value value = selector.find(context);
    long position = value == null ? Bucketing.NO_KEY : GROUPING.position(value);
    if (position != Bucketing.NO_KEY) {
      return (int) (position >>> 28);
    }
    return NO_GROUP;
  }

  /**
   * Returns the result for a context. Only a rule's split returns null, which continues with the
   * next rule.
   */
  Result choose(Value context) {
    Value value = selector.find(context);
    long position = value == null ? Bucketing.NO_KEY : bucketing.position(value);
    if (position == Bucketing.NO_KEY) {
      return withoutKey;
    }
    // Counts the ranges that end at or before the position. A branch on a hash would be
    // unpredictable.
    int index = 0;
    for (long end : ends) {
      index += (int) ((end - 1 - position) >>> 63);
    }
    return results[index];
  }
}

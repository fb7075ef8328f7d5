package com.github.hoistflags;

import com.github.hoistflags.Tallies.Tally;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Text;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;

/**
 * Counts evaluations in bounded memory. Counting a known flag for a context that was seen before
 * takes no lock and allocates nothing.
 */
final class Counter {
  // The limits are those of ApplicationUsage in sync.proto.
  private static final int MAX_VARIANTS = 100_000;
  private static final int COUNTS_PER_BATCH = 2000;
  private static final int MAX_UNKNOWN_KEYS = 100;
  private static final int MAX_KEY_BYTES = 256;
  private static final int MAX_ATTRIBUTES = 200;
  private static final int MAX_ATTRIBUTE_BYTES = 128;
  private static final int MAX_CONTEXTS = 100;
  private static final int MAX_CONTEXT_BYTES = 2048;

  /**
   * The contexts per report that may pay for sampling. One that is too large counts as a hundred.
   */
  private static final int SAMPLE_ATTEMPTS = 2000;

  private static final int SHAPE_SLOTS = 61;

  private final boolean sampleContexts;

  /** By flag and variant. Entries are never removed, because results refer to them. */
  private final Map<String, Map<String, Tally>> counts = new ConcurrentHashMap<>();

  private final Tallies tallies = new Tallies();
  private final Map<String, Long> unknown = new ConcurrentHashMap<>();
  private final Tally dropped = tallies.create();
  private volatile Interval interval;

  record Count(String flag, String variant, long count) {}

  /** The content of one ApplicationUsage. Only the first part of a report has more than counts. */
  record Part(
      List<Count> counts,
      Map<String, Long> unknown,
      long dropped,
      Map<String, List<String>> attributes,
      boolean truncated,
      List<String> contexts) {
    Wire.Writer encode(String application, boolean withContexts) {
      Wire.Writer usage = new Wire.Writer().text(1, application);
      counts.forEach(
          each ->
              usage.message(
                  3,
                  new Wire.Writer()
                      .text(1, each.flag)
                      .text(2, each.variant)
                      .number(3, each.count)));
      unknown.forEach(
          (key, count) -> usage.message(4, new Wire.Writer().text(1, key).number(2, count)));
      attributes.forEach(
          (name, types) -> usage.message(5, new Wire.Writer().text(1, name).texts(2, types)));
      return usage
          .number(6, dropped)
          .bool(7, truncated)
          .texts(8, withContexts ? contexts : List.of());
    }
  }

  Counter(boolean sampleContexts) {
    this.sampleContexts = sampleContexts;
    interval = new Interval(sampleContexts);
  }

  /** Counts a result that belongs to this flag alone, which any result without an error does. */
  void countOwn(Flag flag, Result result, Context context) {
    int index = result.usesIndex;
    if (index == 0 || !tallies.incrementShard(index)) {
      tallies.increment(tallyOf(flag, result));
    }
    inspect(context);
  }

  private Tally tallyOf(Flag flag, Result result) {
    Tally uses = (Tally) result.uses;
    if (uses == null) {
      uses = lookUp(flag.key, result.variant == null ? "" : result.variant);
      result.uses = uses;
      result.usesIndex = uses.index;
    }
    return uses;
  }

  /** Counts an evaluation of a flag that served no variant. */
  void countFailure(Flag flag, Context context) {
    tallies.increment(lookUp(flag.key, ""));
    inspect(context);
  }

  void countUnknown(String key, Context context) {
    String name = key == null ? "(not a string)" : Text.clip(key, MAX_KEY_BYTES);
    if (unknown.size() < MAX_UNKNOWN_KEYS || unknown.containsKey(name)) {
      unknown.merge(name, 1L, Long::sum);
    } else {
      tallies.increment(dropped);
    }
    inspect(context);
  }

  /**
   * Returns and resets everything that was counted, in parts that each fit into a report.
   * Concurrent evaluations are not lost.
   */
  List<Part> take() {
    List<Count> all = new ArrayList<>();
    counts.forEach(
        (flag, byVariant) ->
            byVariant.forEach(
                (variant, uses) -> all.add(new Count(flag, variant, tallies.take(uses)))));
    all.removeIf(each -> each.count == 0);
    Map<String, Long> keys = new HashMap<>();
    for (String key : unknown.keySet().stream().limit(MAX_UNKNOWN_KEYS).toList()) {
      keys.put(key, unknown.remove(key));
    }
    long lost = tallies.take(dropped);
    tallies.releaseShards();
    if (all.isEmpty() && keys.isEmpty() && lost == 0) {
      return List.of();
    }
    Interval ended = interval;
    interval = new Interval(sampleContexts);
    List<Part> parts = new ArrayList<>();
    parts.add(
        new Part(
            all.subList(0, Math.min(all.size(), COUNTS_PER_BATCH)),
            keys,
            lost,
            ended.attributes(),
            ended.truncated,
            ended.contexts()));
    for (int i = COUNTS_PER_BATCH; i < all.size(); i += COUNTS_PER_BATCH) {
      parts.add(
          new Part(
              all.subList(i, Math.min(all.size(), i + COUNTS_PER_BATCH)),
              Map.of(),
              0,
              Map.of(),
              false,
              List.of()));
    }
    return parts;
  }

  private Tally lookUp(String flag, String variant) {
    Tally uses = counts.getOrDefault(flag, Map.of()).get(variant);
    if (uses != null || tallies.size() >= MAX_VARIANTS) {
      return uses != null ? uses : dropped;
    }
    return counts
        .computeIfAbsent(flag, absent -> new ConcurrentHashMap<>())
        .computeIfAbsent(variant, absent -> tallies.create());
  }

  private void inspect(Context context) {
    Interval current = interval;
    if (context.inspectedBy != current.token) {
      context.inspectedBy = current.token;
      current.inspect(context);
    }
  }

  /** What the contexts of one report have shown. */
  private static final class Interval {
    /** Contexts refer to this instead of the interval, so that they do not retain its samples. */
    final Object token = new Object();

    volatile boolean truncated;

    /**
     * The types of top-level attributes. The keys of nested objects are left out, because they can
     * be data.
     */
    private final Map<String, Set<String>> types = new ConcurrentHashMap<>();

    /**
     * The hashes of recent contexts' names and types. An application builds many contexts of few
     * shapes. A race only repeats an inspection.
     */
    private final int[] shapes = new int[SHAPE_SLOTS];

    /** The JSON of the first distinct users, by targeting key. Guarded by this. */
    private final Map<String, String> samples = new HashMap<>();

    private volatile int attempts;

    Interval(boolean sampleContexts) {
      attempts = sampleContexts ? SAMPLE_ATTEMPTS : 0;
    }

    void inspect(Context context) {
      if (context.invalid) {
        return;
      }
      int shape = context.root.shapeHash();
      int slot = Math.floorMod(shape, SHAPE_SLOTS);
      if (shapes[slot] != shape) {
        shapes[slot] = shape;
        for (int i = 0; i < context.root.size(); i++) {
          addType(context.root.nameAt(i), context.root.valueAt(i).type());
        }
      }
      if (attempts > 0 && context.root.size() > 0) {
        sample(context);
      }
    }

    Map<String, List<String>> attributes() {
      return types.entrySet().stream()
          .limit(MAX_ATTRIBUTES)
          .collect(Collectors.toMap(Map.Entry::getKey, entry -> List.copyOf(entry.getValue())));
    }

    synchronized List<String> contexts() {
      return List.copyOf(samples.values());
    }

    private void addType(String name, String type) {
      Set<String> known = types.get(name);
      if (known == null) {
        if (types.size() >= MAX_ATTRIBUTES || !Text.clip(name, MAX_ATTRIBUTE_BYTES).equals(name)) {
          truncated = true;
          return;
        }
        known = types.computeIfAbsent(name, absent -> ConcurrentHashMap.newKeySet());
      }
      if (!known.contains(type)) { // Adding would lock.
        known.add(type);
      }
    }

    private synchronized void sample(Context context) {
      String key = Objects.requireNonNullElse(context.targetingKey(), "");
      if (attempts-- <= 0 || samples.containsKey(key)) {
        return;
      }
      try {
        String json = Json.write(context.root.toJson());
        if (Text.clip(json, MAX_CONTEXT_BYTES).equals(json)) {
          samples.put(key.isEmpty() ? json : key, json);
        } else {
          attempts -= 100;
        }
      } catch (IllegalArgumentException notJson) {
        attempts -=
            100; // It holds a number that is not finite, so the preview could not evaluate it.
      }
      if (samples.size() == MAX_CONTEXTS) {
        attempts = 0;
      }
    }
  }
}

package com.github.hoistflags.internal;

import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import java.util.function.Predicate;

/**
 * The immutable flags and segments of one environment. A name is a flag's key, or "segment/" and a
 * segment's key.
 */
public final class Environment {
  /** The prefix of segment names. Keys cannot contain a slash. */
  public static final String SEGMENT = "segment/";

  /** The newest schema version of definitions that this release reads. */
  public static final int SCHEMA_VERSION = 13;

  /**
   * Beyond this many flags, a checked flag is kept in its deferred form. The garbage collector
   * pauses the application while it copies new objects, and a compiled flag has dozens.
   */
  private static final int MAX_COMPILED = 1000;

  public static final Environment EMPTY = new Builder(null).build();

  /** The slots of {@link FlagIndex}. Callers must not modify them. */
  public final Flag[] index;

  /** The flags that have a split for which requests are counted. */
  public final List<Flag> countedFlags;

  private final HashMap<String, Flag> flags;
  private final HashMap<String, Segment> segments;

  /**
   * The names whose newest definition this release cannot read, with the reason. Their last known
   * definitions are kept.
   */
  private final Map<String, String> unreadable;

  private Environment(Builder builder) {
    flags = builder.flags;
    index = FlagIndex.build(flags.values());
    countedFlags = flags.values().stream().filter(flag -> !flag.countedSplits.isEmpty()).toList();
    segments = builder.segments;
    unreadable = Collections.unmodifiableMap(builder.unreadable);
  }

  /** Returns a flag, or null. The key may be null. */
  public Flag flag(String key) {
    return FlagIndex.get(index, key);
  }

  /** Returns a segment, or null. */
  public Segment segment(String key) {
    return segments.get(key);
  }

  /** Some may be {@link Flag#deferred}; use {@link #flag} to evaluate those. */
  public Collection<Flag> flags() {
    return Collections.unmodifiableCollection(flags.values());
  }

  public Collection<Segment> segments() {
    return Collections.unmodifiableCollection(segments.values());
  }

  /** Returns why each unreadable definition is unreadable, sorted by name. */
  public Map<String, String> unreadable() {
    return unreadable;
  }

  /**
   * Evaluates a flag of this environment, and records the exposures of its prerequisites unless it
   * fails or the caller cannot use its value.
   */
  public Result evaluate(Flag flag, Value context, Predicate<Object> usable, Exposures exposures) {
    if (flag.constant != null) {
      return flag.constant;
    }
    return flag.selfContained
        ? flag.decide(context, null)
        : Scope.evaluate(this, flag, context, usable, exposures);
  }

  /** Returns the sorted keys of the flags that may evaluate differently than in {@code before}. */
  public List<String> changedSince(Environment before) {
    if (before == this) {
      return List.of();
    }
    Set<String> changed = new HashSet<>();
    addDifferences(changed, "", flags, before.flags, (a, b) -> a.record.equals(b.record));
    addDifferences(
        changed,
        SEGMENT,
        segments,
        before.segments,
        (a, b) -> a.included == b.included && a.record().equals(b.record()));
    for (int size = 0; size != changed.size(); ) {
      size = changed.size();
      for (Flag flag : flags.values()) {
        if (!flag.selfContained && !Collections.disjoint(changed, flag.references)) {
          changed.add(flag.key);
        }
      }
      for (Segment segment : segments.values()) {
        if (!Collections.disjoint(changed, segment.references)) {
          changed.add(SEGMENT + segment.key);
        }
      }
    }
    return changed.stream().filter(name -> !name.startsWith(SEGMENT)).sorted().toList();
  }

  private static <T> void addDifferences(
      Set<String> changed,
      String prefix,
      Map<String, T> now,
      Map<String, T> before,
      BiPredicate<T, T> same) {
    now.forEach(
        (key, item) -> {
          T old = before.get(key);
          if (old != item && (old == null || !same.test(old, item))) {
            changed.add(prefix + key);
          }
        });
    for (String key : before.keySet()) {
      if (!now.containsKey(key)) {
        changed.add(prefix + key);
      }
    }
  }

  /** Returns a builder that starts with this environment's definitions. */
  public Builder edit() {
    return new Builder(this);
  }

  /** Collects changes. It must not be used after {@link #build}. */
  public static final class Builder {
    private final HashMap<String, Flag> flags = new HashMap<>();
    private final HashMap<String, Segment> segments = new HashMap<>();
    private final Map<String, String> unreadable = new TreeMap<>();

    private Builder(Environment from) {
      if (from != null) {
        flags.putAll(from.flags);
        segments.putAll(from.segments);
        unreadable.putAll(from.unreadable);
      }
    }

    /**
     * Adds or replaces a definition. If it is invalid, throws IllegalArgumentException and changes
     * nothing.
     */
    public Builder put(String name, String record) {
      if (name.startsWith(SEGMENT)) {
        Segment segment = new Segment(record);
        checkKey(name, SEGMENT + segment.key);
        return put(segment);
      }
      Flag flag = new Flag(record);
      checkKey(name, flag.key);
      return put(flags.size() > MAX_COMPILED ? flag.deferred() : flag);
    }

    public Builder put(Flag flag) {
      flags.put(flag.key, flag);
      unreadable.remove(flag.key);
      return this;
    }

    public Builder put(Segment segment) {
      segments.put(segment.key, segment);
      unreadable.remove(SEGMENT + segment.key);
      return this;
    }

    /**
     * Stores a server's definition, which is null if the server withheld it. If it is unreadable,
     * it is marked so, and the version in {@code lastKnown} is kept.
     */
    public Builder update(String name, String record, Environment lastKnown) {
      Flag known = lastKnown.flags.get(name);
      if (known != null && known.record.equals(record)) {
        flags.put(known.key, known);
        unreadable.remove(name);
        return this;
      }
      try {
        return record == null
            ? markUnreadable(name, "unsupported schema version", lastKnown)
            : put(name, record);
      } catch (StackOverflowError e) {
        return markUnreadable(name, "it is nested too deeply", lastKnown);
      } catch (OutOfMemoryError e) {
        throw e; // It is not the definition's fault, so the next stream delivers it again.
      } catch (IllegalArgumentException | Error e) {
        return markUnreadable(
            name, Objects.requireNonNullElse(e.getMessage(), e.toString()), lastKnown);
      }
    }

    /**
     * Marks a definition as unreadable, and keeps its version from {@code lastKnown}, if there is
     * one.
     */
    public Builder markUnreadable(String name, String reason, Environment lastKnown) {
      unreadable.put(name, reason);
      if (name.startsWith(SEGMENT)) {
        segments.computeIfAbsent(name.substring(SEGMENT.length()), lastKnown::segment);
      } else {
        flags.computeIfAbsent(name.intern(), lastKnown::flag);
      }
      return this;
    }

    public Builder remove(String name) {
      unreadable.remove(name);
      if (name.startsWith(SEGMENT)) {
        segments.remove(name.substring(SEGMENT.length()));
      } else {
        flags.remove(name);
      }
      return this;
    }

    public Environment build() {
      return new Environment(this);
    }

    private static void checkKey(String expected, String actual) {
      if (!expected.equals(actual)) {
        throw new IllegalArgumentException("the definition has another key");
      }
    }
  }
}

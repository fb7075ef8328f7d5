package com.github.hoistflags;

import com.github.hoistflags.internal.Converter;
import com.github.hoistflags.internal.Selector;
import com.github.hoistflags.internal.Value;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;

/**
 * The user, or other unit, for which flags are evaluated: a targeting key and attributes. It is
 * immutable and thread-safe. Build one for each request and pass it to all evaluations, because it
 * caches parsed versions, times and addresses.
 *
 * <p>An attribute is a string, number or boolean, or a collection, array, map or record of those.
 * Enums, UUIDs, URIs, locales, IP addresses, {@code LocalDate}, {@code LocalDateTime} (as UTC),
 * {@code Instant}, {@code Date}, {@code OffsetDateTime} and {@code ZonedDateTime} become strings.
 * Null and an empty {@code Optional} count as absent. So does a value of any other type, at any
 * depth, and the client logs a warning with its path.
 */
public final class Context {
  private static final Context EMPTY = new Builder().build();

  final Value root;

  /** The warnings about values that were omitted. */
  final List<String> problems;

  /** The targeting key is not a string, an integer or a UUID, so every evaluation fails. */
  final boolean invalid;

  /** Copies from {@link #root}, which save two dependent loads in a lookup of the targeting key. */
  final long keyHead;

  final long keyTail;

  /** The reporting interval that last inspected this context. A race only repeats an inspection. */
  Object inspectedBy;

  private Context(Builder builder) {
    // For a few elements, a loop is faster than Arrays.copyOf.
    String[] names = new String[builder.size];
    Value[] values = new Value[builder.size];
    for (int i = 0; i < names.length; i++) {
      names[i] = builder.names[i];
      values[i] = builder.values[i];
    }
    root = Value.object(names, values);
    keyHead = root.keyHead();
    keyTail = root.keyTail();
    problems = builder.converter.problems();
    invalid = root.hasInvalidKey();
  }

  /** Returns the context without a targeting key or attributes. */
  public static Context empty() {
    return EMPTY;
  }

  /** Returns a context with only a targeting key, which is the user's ID. */
  public static Context of(String targetingKey) {
    return builder(targetingKey).build();
  }

  /**
   * Returns a context with a copy of these attributes. The entry "targetingKey", if present, must
   * be a string, or an integer or UUID, which is read as its text.
   */
  public static Context from(Map<String, ?> attributes) {
    return new Builder().setAll(attributes).build();
  }

  /** Starts a context. The targeting key is the user's ID, or null if there is none. */
  public static Builder builder(String targetingKey) {
    return new Builder().set(Selector.TARGETING_KEY, targetingKey);
  }

  /** Returns the targeting key, or null. */
  public String targetingKey() {
    Value key = root.get(Selector.TARGETING_KEY);
    return key == null || invalid ? null : key.scalarText();
  }

  /**
   * Returns an attribute as evaluations see it, or null: a String, Boolean, Long, BigInteger,
   * Double, List or Map.
   */
  public Object get(String name) {
    Value value = root.get(name);
    return value == null ? null : value.toJson();
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Context context && root.toJson().equals(context.root.toJson());
  }

  @Override
  public int hashCode() {
    return root.toJson().hashCode();
  }

  /** Lists the attribute names. It omits the values, which may be personal data. */
  @Override
  public String toString() {
    return "Context" + IntStream.range(0, root.size()).mapToObj(root::nameAt).toList();
  }

  /** Collects attributes. It is not thread-safe. */
  public static final class Builder {
    private String[] names = new String[8];
    private Value[] values = new Value[8];
    private int size;

    /** One bit for the hash of each name so far, so that a new name rarely needs a search. */
    private long nameBits;

    private final Converter converter = new Converter();

    private Builder() {}

    /**
     * Sets an attribute to a copy of the value, or removes it if the value is null. It never
     * throws.
     */
    public Builder set(String name, Object value) {
      Value converted = name == null ? null : converter.convert(name, value);
      if (converted != null && name.equals(Selector.TARGETING_KEY)) {
        converted = converted.asTargetingKey();
      }
      int index = findSlot(name);
      if (converted != null) {
        if (index == names.length) {
          names = Arrays.copyOf(names, 2 * size);
          values = Arrays.copyOf(values, 2 * size);
        }
        names[index] = name;
        values[index] = converted;
        size = Math.max(size, index + 1);
      } else if (index < size) {
        size--;
        names[index] = names[size];
        values[index] = values[size];
      }
      return this;
    }

    /** Returns the index of an attribute, or the size if it is new. */
    private int findSlot(String name) {
      long bit = 1L << Objects.hashCode(name);
      int index = (nameBits & bit) == 0 ? size : 0;
      nameBits |= bit;
      while (index < size && !names[index].equals(name)) {
        index++;
      }
      return index;
    }

    /** Calls {@link #set} for every entry. Null counts as an empty map. */
    public Builder setAll(Map<String, ?> attributes) {
      if (attributes != null) {
        attributes.forEach(this::set);
      }
      return this;
    }

    /** Returns the context. */
    public Context build() {
      return new Context(this);
    }
  }
}

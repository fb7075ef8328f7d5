package com.github.hoistflags.internal;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A context, or one of its attributes, converted for evaluation. It is immutable except for its
 * cache of conversions.
 */
public final class Value {
  /** The largest integer below which a double holds all integers. */
  static final long MAX_SAFE_INTEGER = (1L << 53) - 1;

  static final Value TRUE = new Value(Kind.BOOLEAN, "true", 1);
  static final Value FALSE = new Value(Kind.BOOLEAN, "false", 0);
  private static final int MAX_INTEGER_DIGITS = 20;
  private static final Object UNUSABLE = new Object();

  enum Kind {
    STRING,
    NUMBER,
    BOOLEAN,
    /** An integer that a double cannot hold. It is a key, and a string for clauses with coerce. */
    LONG_INTEGER,
    /** A number that is not finite, or an integer of more than 20 digits. */
    UNUSABLE_NUMBER,
    LIST,
    OBJECT
  }

  final Kind kind;

  /** Set for a string, a boolean and a long integer. */
  final String text;

  final double number;

  /** The elements of a list, which may be null, or the values of an object. */
  final Value[] items;

  /**
   * An ASCII string of up to 15 characters in 16 bytes, of which the last is its length plus 1.
   * Both are 0 for any other value.
   */
  final long head;

  final long tail;

  /** The field targetingKey of an object, which most evaluations read; or null. */
  final Value targetingKey;

  private final String[] names;
  private final boolean ascii;

  /**
   * Indexed by Reading. Threads may race to fill it, which is safe because every entry is
   * immutable.
   */
  private Object[] readings;

  private Value(Kind kind, String text, double number) {
    // One pass checks and packs the text. For short strings, starting a loop costs more than its
    // body.
    int length = text == null ? 0 : text.length();
    int seen = 0;
    long first = 0;
    long second = 0;
    for (int i = length - 1; i >= 0; i--) {
      char c = text.charAt(i);
      seen |= c;
      second = second << 8 | first >>> 56;
      first = first << 8 | c;
    }
    this.kind = kind;
    this.ascii = text != null && seen < 0x80;
    this.text = text == null || ascii ? text : Text.wellFormed(text);
    this.number = number;
    this.items = null;
    this.names = null;
    this.targetingKey = null;
    boolean packed = ascii && length < 16;
    this.head = packed ? first : 0;
    this.tail = packed ? second | (length + 1L) << 56 : 0;
  }

  private Value(String[] names, Value[] items) {
    this.kind = names == null ? Kind.LIST : Kind.OBJECT;
    this.ascii = false;
    this.text = null;
    this.number = 0;
    this.items = items;
    this.names = names;
    this.head = 0;
    this.tail = 0;
    this.targetingKey = get(Selector.TARGETING_KEY);
  }

  /** Returns an object. It takes ownership of the arrays, which must not contain null. */
  public static Value object(String[] names, Value[] values) {
    return new Value(names, values);
  }

  static Value string(String text) {
    return new Value(Kind.STRING, text, 0);
  }

  static Value number(double number) {
    // Adding zero turns -0.0 into 0.0.
    return new Value(
        Double.isFinite(number) ? Kind.NUMBER : Kind.UNUSABLE_NUMBER, null, number + 0.0);
  }

  /** Returns a list. It takes ownership of the array, which may contain null. */
  static Value list(Value[] items) {
    return new Value(null, items);
  }

  /** Returns a string such as 2024-02-29, which time operators read as midnight UTC. */
  static Value date(String text) {
    Value date = string(text);
    date.readings = new Object[Reading.count()];
    date.readings[Reading.INSTANT.slot] = Instants.parse(date, true);
    return date;
  }

  /**
   * Converts parsed JSON. Returns null for null, and throws IllegalArgumentException if it is too
   * deep.
   */
  public static Value of(Object json) {
    Converter converter = new Converter();
    Value value = converter.convert("value", json);
    if (!converter.problems().isEmpty()) {
      throw new IllegalArgumentException(converter.problems().get(0));
    }
    return value;
  }

  static Value fromNumber(Number number) {
    if (number instanceof Float) {
      return number(
          Double.parseDouble(number.toString())); // Widening 0.1f would give 0.10000000149.
    }
    double approximate = number.doubleValue();
    boolean integer =
        number instanceof Long
            || number instanceof BigInteger
            || number instanceof AtomicLong
            || number instanceof BigDecimal decimal && decimal.scale() == 0;
    if (!integer || Math.abs(approximate) <= MAX_SAFE_INTEGER) {
      return number(approximate);
    }
    String digits = number.toString();
    boolean fits = digits.length() - (approximate < 0 ? 1 : 0) <= MAX_INTEGER_DIGITS;
    return fits ? new Value(Kind.LONG_INTEGER, digits, 0) : number(Double.NaN);
  }

  /**
   * Returns a field of an object, or null. Contexts are small, so a scan is faster than a table.
   */
  public Value get(String name) {
    if (names != null) {
      int hash = name.hashCode();
      for (int i = 0; i < names.length; i++) {
        if (names[i] == name || (names[i].hashCode() == hash && names[i].equals(name))) {
          return items[i];
        }
      }
    }
    return null;
  }

  /** Returns the {@link #head} of a context's targeting key. */
  public long keyHead() {
    return targetingKey == null ? 0 : targetingKey.head;
  }

  /** Returns the {@link #tail} of a context's targeting key, or 0 if that is not a short string. */
  public long keyTail() {
    return targetingKey == null || targetingKey.kind != Kind.STRING ? 0 : targetingKey.tail;
  }

  /** Reports whether a context has a targeting key that is not a string. */
  public boolean hasInvalidKey() {
    return targetingKey != null && targetingKey.kind != Kind.STRING;
  }

  /** Returns the number of an object's fields. */
  public int size() {
    return names.length;
  }

  /** Returns the name of an object's field. */
  public String nameAt(int index) {
    return names[index];
  }

  /** Returns the value of an object's field. */
  public Value valueAt(int index) {
    return items[index];
  }

  /** Returns a hash of the names and kinds of an object's fields. */
  public int shapeHash() {
    int hash = 1;
    for (int i = 0; i < names.length; i++) {
      // Another multiplier than String's, so that a name and a kind do not cancel each other out.
      hash = ((hash + names[i].hashCode()) * 0x9e3779b1 + items[i].kind.ordinal()) * 0x9e3779b1;
    }
    return hash;
  }

  /** Returns the name that the operator {@code type} and usage reports use. */
  public String type() {
    return switch (kind) {
      case STRING -> "string";
      case BOOLEAN -> "boolean";
      case LIST -> "list";
      case OBJECT -> "object";
      default -> "number";
    };
  }

  /**
   * Returns the value as a key of splits and segments, or null. Integers, booleans and non-empty
   * strings are keys.
   */
  public String key() {
    if (text != null) {
      return text.isEmpty() ? null : text;
    }
    return isSafeInteger() ? asString().text : null;
  }

  /** Returns an integer as the string of its digits, and any other value as it is. */
  public Value asTargetingKey() {
    return kind == Kind.LONG_INTEGER || isSafeInteger() ? string(key()) : this;
  }

  /** Returns a scalar as a string, or null for any other value. */
  public String scalarText() {
    return text != null || kind == Kind.NUMBER ? asString().text : null;
  }

  /** Returns the value as a tree for {@link Json#write}. An unusable number is not finite. */
  public Object toJson() {
    return switch (kind) {
      case STRING -> text;
      case BOOLEAN -> this == TRUE;
      case LONG_INTEGER -> new BigInteger(text);
      case NUMBER, UNUSABLE_NUMBER -> isSafeInteger() ? (Object) (long) number : (Object) number;
      case LIST -> Arrays.stream(items).map(item -> item == null ? null : item.toJson()).toList();
      case OBJECT -> {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (int i = 0; i < names.length; i++) {
          fields.put(names[i], items[i].toJson());
        }
        yield fields;
      }
    };
  }

  boolean isScalar() {
    return kind == Kind.STRING || kind == Kind.NUMBER || kind == Kind.BOOLEAN;
  }

  boolean isSafeInteger() {
    return kind == Kind.NUMBER
        && Math.abs(number) <= MAX_SAFE_INTEGER
        && number == Math.rint(number);
  }

  /** Returns the string that coerce compares. The value must be a scalar or a long integer. */
  Value asString() {
    return kind == Kind.STRING ? this : read(Reading.STRING);
  }

  /** Returns the UTF-8 encoding of {@link #asString}, one byte in each character. */
  String utf8() {
    return ascii ? text : read(Reading.UTF8);
  }

  /** Returns a cached conversion, or null if the value is unusable for it. */
  @SuppressWarnings("unchecked") // Each slot is filled by its own Reading.
  <T> T read(Reading<T> reading) {
    Object[] cache = readings;
    if (cache == null) {
      cache = new Object[Reading.count()];
      readings = cache;
    }
    Object result = cache[reading.slot];
    if (result == null) {
      result = Objects.requireNonNullElse(reading.convert.apply(this), UNUSABLE);
      cache[reading.slot] = result;
    }
    return result == UNUSABLE ? null : (T) result;
  }
}

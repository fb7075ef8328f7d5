package com.github.hoistflags.internal;

import com.github.hoistflags.internal.Value.Kind;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;

/**
 * A conversion of a value. {@link Value#read} caches its result, so a context that is reused is
 * parsed once and causes no further allocation. Results must be immutable; null means unusable.
 */
final class Reading<T> {
  private static int count;

  static final Reading<Value> STRING =
      new Reading<>(v -> Value.string(v.text != null ? v.text : Text.formatNumber(v.number)));
  static final Reading<String> UTF8 = new Reading<>(v -> Text.utf8(v.asString().text));
  static final Reading<Value> LOWER_CASE = new Reading<>(v -> Value.string(Text.toLower(v.text)));
  static final Reading<String> REVERSED =
      new Reading<>(v -> new StringBuilder(v.text).reverse().toString());
  static final Reading<Double> NUMBER = new Reading<>(v -> v.kind == Kind.NUMBER ? v.number : null);
  static final Reading<Double> LOOSE_NUMBER =
      new Reading<>(v -> v.kind == Kind.STRING ? Text.parseNumber(v.text) : v.read(NUMBER));
  static final Reading<Instant> INSTANT = new Reading<>(v -> Instants.parse(v, false));
  static final Reading<Instant> LOOSE_INSTANT = new Reading<>(v -> Instants.parse(v, true));
  static final Reading<Version> VERSION = new Reading<>(v -> Version.parse(v, false));
  static final Reading<Version> LOOSE_VERSION = new Reading<>(v -> Version.parse(v, true));
  static final Reading<String> ADDRESS =
      new Reading<>(v -> v.kind == Kind.STRING ? Addresses.parse(v.text, false) : null);
  static final Reading<String> LOOSE_ADDRESS =
      new Reading<>(v -> v.kind == Kind.STRING ? Addresses.parse(v.text, true) : null);

  /** The context in which the clauses of {@code some} see an element. */
  static final Reading<Value> ITEM =
      new Reading<>(v -> Value.object(new String[] {"item"}, new Value[] {v}));

  // The conversions of a clause's "as" field, which reproduce how other systems read an attribute.
  static final Reading<Value> AS_SIZE =
      new Reading<>(v -> v.kind == Kind.LIST ? Value.number(v.items.length) : null);
  static final Reading<Value> AS_NUMBER = new Reading<>(Reading::asNumber);
  static final Reading<Value> AS_FULL_VERSION = new Reading<>(Reading::asFullVersion);
  static final Reading<Value> AS_TAGGED_VERSION = new Reading<>(Reading::asTaggedVersion);
  static final Reading<String> AS_TEXT =
      new Reading<>(v -> v.kind == Kind.STRING ? v.utf8() : null);
  static final Reading<String> AS_PADDED_VERSION = new Reading<>(Reading::asPaddedVersion);

  private static final Pattern DECIMAL =
      Pattern.compile("[+-]?(?:\\d++(?:\\.\\d*+)?|\\.\\d++)(?:[eE][+-]?\\d++)?");
  private static final Pattern THREE_NUMBERS = Pattern.compile("\\d++\\.\\d++\\.\\d");

  final int slot = count++;
  final Function<Value, T> convert;

  private Reading(Function<Value, T> convert) {
    this.convert = convert;
  }

  static int count() {
    return count;
  }

  /** Accepts decimal strings such as " 05", the empty string as 0, and booleans as 0 and 1. */
  private static Value asNumber(Value value) {
    if (value.kind != Kind.STRING) {
      return Value.number(value.number);
    }
    String text = Text.trimSpaces(value.text);
    double number =
        text.isEmpty()
            ? 0
            : DECIMAL.matcher(text).matches() ? Double.parseDouble(text) : Double.NaN;
    return Double.isFinite(number) ? Value.number(number) : null;
  }

  private static Value asFullVersion(Value value) {
    return value.kind == Kind.STRING && THREE_NUMBERS.matcher(value.text).lookingAt()
        ? value
        : null;
  }

  /** Accepts numbers and a leading v. A version with a suffix needs all three numbers. */
  private static Value asTaggedVersion(Value value) {
    Value version = Value.string(Version.stripTag(value.asString().text));
    return version.text.contains("-") || version.text.contains("+")
        ? asFullVersion(version)
        : version;
  }

  /**
   * Formats a version so that string order equals version order. The ~ sorts a release after its
   * pre-releases.
   */
  private static String asPaddedVersion(Value value) {
    if (value.kind == Kind.BOOLEAN) {
      return null;
    }
    String text = value.utf8().isEmpty() ? "0" : value.utf8();
    List<String> parts =
        new ArrayList<>(List.of(text.replaceAll("(?s)^v|\\+.*", "").split("[.-]", -1)));
    if (parts.size() == 3) {
      parts.add("~");
    }
    parts.replaceAll(
        part -> Text.isDigits(part) ? " ".repeat(Math.max(0, 5 - part.length())) + part : part);
    return String.join("-", parts);
  }
}

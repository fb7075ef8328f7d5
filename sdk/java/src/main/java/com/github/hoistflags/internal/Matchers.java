package com.github.hoistflags.internal;

import com.github.hoistflags.internal.Value.Kind;
import com.google.re2j.Pattern;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.function.Function;
import java.util.function.IntPredicate;
import java.util.function.Predicate;

/** Compiles the operators that compare one scalar of a context with the values of a clause. */
final class Matchers {
  /**
   * A longer string is unusable for patterns. Truncating it would change the result of an anchored
   * pattern.
   */
  private static final int MAX_PATTERN_INPUT_BYTES = 512;

  private static final java.util.regex.Pattern SHARE =
      java.util.regex.Pattern.compile(
          "(?:(\\d{1,3}(?:\\.\\d{1,3})?)-)?(\\d{1,3}(?:\\.\\d{1,3})?)%");

  /** A compiled operator with its values. */
  interface Matcher {
    Match test(Value scalar);
  }

  private final Fields clause;
  private final String operator;
  private final boolean coerce;
  private final boolean ignoreCase;

  private Matchers(Fields clause) {
    this.clause = clause;
    operator = clause.text("operator");
    coerce = clause.bool("coerce");
    ignoreCase = clause.bool("ignoreCase");
  }

  static Matcher compile(Fields clause) {
    Matchers matchers = new Matchers(clause);
    return switch (clause.text("as")) {
      case "" -> matchers.compileOperator();
      case "size" -> converting(Reading.AS_SIZE, matchers.compileOperator());
      case "number" -> converting(Reading.AS_NUMBER, matchers.compileOperator());
      case "full-version" -> converting(Reading.AS_FULL_VERSION, matchers.compileOperator());
      case "tagged-version" -> converting(Reading.AS_TAGGED_VERSION, matchers.compileOperator());
      case "text" -> matchers.ordered(Reading.AS_TEXT);
      case "padded-version" -> matchers.ordered(Reading.AS_PADDED_VERSION);
      default ->
          throw new IllegalArgumentException("unknown conversion " + Text.quote(clause.text("as")));
    };
  }

  private Matcher compileOperator() {
    return switch (operator) {
      case "in" -> oneOf();
      case "starts-with" -> startsWith();
      case "ends-with" -> endsWith();
      case "contains" -> contains();
      case "matches" -> matches();
      case "lt", "lte", "gt", "gte" -> ordered(coerce ? Reading.LOOSE_NUMBER : Reading.NUMBER);
      case "before", "after" -> ordered(coerce ? Reading.LOOSE_INSTANT : Reading.INSTANT);
      case "semver-eq", "semver-lt", "semver-lte", "semver-gt", "semver-gte" ->
          ordered(coerce ? Reading.LOOSE_VERSION : Reading.VERSION);
      case "cidr" -> inNetwork();
      case "modulo" -> modulo();
      case "share" -> inShare();
      default -> throw new IllegalArgumentException("unknown operator " + Text.quote(operator));
    };
  }

  private static Matcher converting(Reading<Value> reading, Matcher matcher) {
    return value -> {
      Value converted = value.read(reading);
      return converted == null ? Match.UNUSABLE : matcher.test(converted);
    };
  }

  /** Converts every value of the clause, and rejects the clause if a conversion returns null. */
  private <T> List<T> values(Function<Value, T> convert) {
    List<T> all = new ArrayList<>();
    for (Object json : clause.list("values")) {
      Value value = Value.of(json);
      T converted = value != null && value.isScalar() ? convert.apply(value) : null;
      if (converted == null) {
        throw new IllegalArgumentException(
            operator + " cannot compare with " + Text.clip(Json.write(json), 128));
      }
      all.add(converted);
    }
    return all;
  }

  private Matcher oneOf() {
    List<Value> strings = new ArrayList<>();
    List<Value> others = new ArrayList<>();
    for (Value value : values(value -> value)) {
      if (value.kind == Kind.STRING || coerce) {
        strings.add(fold(value.asString(), ignoreCase));
      } else {
        others.add(value);
      }
    }
    double[] numbers =
        others.stream()
            .filter(v -> v.kind == Kind.NUMBER)
            .mapToDouble(v -> v.number)
            .sorted()
            .toArray();
    return new OneOf(
        new StringLists(List.of(strings)),
        numbers,
        others.contains(Value.TRUE),
        others.contains(Value.FALSE),
        coerce,
        ignoreCase);
  }

  private record OneOf(
      StringLists strings,
      double[] numbers,
      boolean hasTrue,
      boolean hasFalse,
      boolean coerce,
      boolean ignoreCase)
      implements Matcher {
    @Override
    public Match test(Value value) {
      if (value.kind == Kind.STRING || coerce) {
        return Match.hitIf(
            strings.firstContaining(fold(value.asString(), ignoreCase)) != StringLists.NONE);
      }
      if (value.kind == Kind.NUMBER) {
        return Match.hitIf(Arrays.binarySearch(numbers, value.number) >= 0);
      }
      return Match.hitIf(value == Value.TRUE ? hasTrue : hasFalse);
    }
  }

  private static Value fold(Value string, boolean ignoreCase) {
    return ignoreCase ? string.read(Reading.LOWER_CASE) : string;
  }

  private <T> List<T> foldedStrings(Function<Value, T> convert) {
    return values(
        value -> value.kind == Kind.STRING ? convert.apply(fold(value, ignoreCase)) : null);
  }

  private Matcher onFoldedString(Predicate<Value> test) {
    // Lambdas use copies of the options, so that they do not retain the parsed definition.
    boolean anyScalar = coerce;
    boolean lower = ignoreCase;
    return value ->
        value.kind == Kind.STRING || anyScalar
            ? Match.hitIf(test.test(fold(value.asString(), lower)))
            : Match.UNUSABLE;
  }

  private Matcher startsWith() {
    PrefixSet prefixes = new PrefixSet(foldedStrings(value -> value.text));
    return onFoldedString(value -> prefixes.matches(value.text));
  }

  private Matcher endsWith() {
    PrefixSet reversed = new PrefixSet(foldedStrings(value -> value.read(Reading.REVERSED)));
    return onFoldedString(value -> reversed.matches(value.read(Reading.REVERSED)));
  }

  private Matcher contains() {
    String[] parts = foldedStrings(value -> value.text).toArray(String[]::new);
    return onFoldedString(
        value -> {
          for (String part : parts) {
            if (value.text.contains(part)) {
              return true;
            }
          }
          return false;
        });
  }

  private Matcher matches() {
    Pattern[] patterns =
        clause.texts("values").stream()
            .map(text -> PatternTranslator.compile(text, ignoreCase))
            .toArray(Pattern[]::new);
    boolean anyScalar = coerce;
    return value -> {
      if ((value.kind != Kind.STRING && !anyScalar)
          || value.utf8().length() > MAX_PATTERN_INPUT_BYTES) {
        return Match.UNUSABLE;
      }
      for (Pattern pattern : patterns) {
        if (pattern.matcher(value.asString().text).find()) {
          return Match.HIT;
        }
      }
      return Match.MISS;
    };
  }

  private <T extends Comparable<T>> Matcher ordered(Reading<T> reading) {
    IntPredicate holds =
        switch (operator) {
          case "semver-eq" -> order -> order == 0;
          case "lt", "semver-lt", "before" -> order -> order < 0;
          case "lte", "semver-lte" -> order -> order <= 0;
          case "gt", "semver-gt", "after" -> order -> order > 0;
          case "gte", "semver-gte" -> order -> order >= 0;
          default ->
              throw new IllegalArgumentException(
                  Text.quote(operator) + " is not an ordering operator");
        };
    List<T> all = values(value -> value.read(reading));
    // Of several bounds, only the weakest needs to be checked.
    List<T> bounds =
        all.isEmpty() || operator.equals("semver-eq")
            ? all
            : List.of(holds.test(-1) ? Collections.max(all) : Collections.min(all));
    return value -> {
      T seen = value.read(reading);
      if (seen == null) {
        return Match.UNUSABLE;
      }
      for (int i = 0; i < bounds.size(); i++) {
        if (holds.test(seen.compareTo(bounds.get(i)))) {
          return Match.HIT;
        }
      }
      return Match.MISS;
    };
  }

  private Matcher inNetwork() {
    PrefixSet networks =
        new PrefixSet(values(value -> Addresses.parseNetwork(value.asString().text)));
    Reading<String> reading = coerce ? Reading.LOOSE_ADDRESS : Reading.ADDRESS;
    return value -> {
      String address = value.read(reading);
      return address == null ? Match.UNUSABLE : Match.hitIf(networks.matches(address));
    };
  }

  /** The remainder of a negative number is not negative: -1 modulo 3 is 2. */
  private Matcher modulo() {
    List<Double> values = values(value -> value.read(Reading.NUMBER));
    if (values.size() != 2 || values.get(0) == 0) {
      throw new IllegalArgumentException("modulo needs a divisor and a remainder");
    }
    double divisor = values.get(0);
    double remainder = values.get(1);
    return value -> {
      double rest = value.number % divisor;
      return value.kind == Kind.NUMBER
          ? Match.hitIf((rest < 0 ? rest + divisor : rest) == remainder)
          : Match.UNUSABLE;
    };
  }

  private Matcher inShare() {
    Bucketing bucketing = Bucketing.compile(clause.text("hash"), clause.requiredText("salt"));
    long[][] ranges = values(Matchers::parseShare).toArray(long[][]::new);
    return value -> {
      long position = bucketing.position(value);
      for (long[] range : ranges) {
        if (range[0] <= position && position < range[1]) {
          return Match.HIT;
        }
      }
      return position == Bucketing.NO_KEY ? Match.UNUSABLE : Match.MISS;
    };
  }

  /** Parses 20% or 20-45.5% as a half-open range of positions. */
  private static long[] parseShare(Value value) {
    var parts = SHARE.matcher(value.asString().text);
    return parts.matches()
        ? new long[] {percentStart(parts.group(1)), percentStart(parts.group(2))}
        : null;
  }

  private static long percentStart(String percent) {
    return percent == null
        ? 0
        : Bucketing.unitStart(Math.round(Double.parseDouble(percent) * 1000));
  }
}

package com.github.hoistflags.internal;

import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses times. The formatters of java.time accept other forms than Go. */
final class Instants {
  // Both have the same groups: year, month, day, hour, minute, second, fraction, and the sign,
  // hours and minutes of the offset.
  private static final Pattern STRICT =
      Pattern.compile(
          "(\\d{4})-(\\d\\d)-(\\d\\d)T(\\d\\d):(\\d\\d):(\\d\\d)(?:\\.(\\d++))?(?:Z|([+-])(\\d\\d):(\\d\\d))");
  private static final Pattern LOOSE =
      Pattern.compile(
          "(\\d{4})-(\\d\\d)-(\\d\\d)(?:[Tt ](\\d\\d):(\\d\\d)(?::(\\d\\d)(?:\\.(\\d++))?)?"
              + "(?!\\[) ?(?:[Zz]|UTC|GMT|([+-])(\\d\\d)(?::?(\\d\\d))?)?(?:\\[.*\\])?)?",
          Pattern.DOTALL);

  private Instants() {}

  /**
   * Parses RFC 3339 or milliseconds since 1970; if loose, also digits and other forms of ISO 8601.
   * Returns null otherwise.
   */
  static Instant parse(Value value, boolean loose) {
    if (value.kind != Value.Kind.STRING) {
      return value.kind == Value.Kind.NUMBER ? fromMilliseconds(value.number) : null;
    }
    Matcher parts = (loose ? LOOSE : STRICT).matcher(value.text);
    if (!parts.matches()) {
      boolean digits = loose && value.text.length() <= 16 && Text.isDigits(value.text);
      return digits ? fromMilliseconds(Double.parseDouble(value.text)) : null;
    }
    if (group(parts, 9) > 23 || group(parts, 10) > 59) {
      return null;
    }
    long offset =
        ("-".equals(parts.group(8)) ? -60 : 60) * (group(parts, 9) * 60L + group(parts, 10));
    int nanos =
        Integer.parseInt(Objects.requireNonNullElse(parts.group(7), "") + "000000000", 0, 9, 10);
    try {
      return LocalDate.of(group(parts, 1), group(parts, 2), group(parts, 3))
          .atTime(group(parts, 4), group(parts, 5), group(parts, 6), nanos)
          .toInstant(ZoneOffset.UTC)
          .minusSeconds(offset);
    } catch (DateTimeException nonexistent) {
      return null;
    }
  }

  private static int group(Matcher parts, int index) {
    return parts.group(index) == null ? 0 : Integer.parseInt(parts.group(index));
  }

  private static Instant fromMilliseconds(double milliseconds) {
    if (Math.abs(milliseconds) > Value.MAX_SAFE_INTEGER) {
      return null;
    }
    double seconds = Math.floor(milliseconds / 1000);
    return Instant.ofEpochSecond((long) seconds, (long) ((milliseconds - seconds * 1000) * 1e6));
  }
}

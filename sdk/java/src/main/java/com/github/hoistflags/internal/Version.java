package com.github.hoistflags.internal;

import java.math.BigInteger;
import java.util.Arrays;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A semantic version without its build metadata. The order is 1.0.0-2, 1.0.0-rc, 1.0.0-rc.1, 1.0.0,
 * 1.0.0.1, 1.0.1.
 *
 * @param numbers major, minor, patch, and 1 if a later number is not 0; all unsigned
 * @param preRelease the identifiers after the hyphen
 */
record Version(long[] numbers, Identifier[] preRelease) implements Comparable<Version> {
  private static final int MAX_LENGTH = 256;
  private static final Pattern SEMANTIC =
      Pattern.compile(
          "(\\d+(?:\\.\\d+){0,2})(?:-([0-9A-Za-z-]+(?:\\.[0-9A-Za-z-]+)*))?(?:\\+[0-9A-Za-z-]+(?:\\.[0-9A-Za-z-]+)*)?");

  /** A part of a pre-release. Its number is null unless it is an integer of at most 64 bits. */
  record Identifier(String text, Long number) {
    int compareTo(Identifier other) {
      if (number != null && other.number != null) {
        return Long.compareUnsigned(number, other.number);
      }
      return number != null ? -1 : other.number != null ? 1 : text.compareTo(other.text);
    }
  }

  /**
   * Parses one to three numbers; if loose, also spaces, a leading v, leading zeros, more numbers,
   * and an integer. Returns null otherwise.
   */
  static Version parse(Value value, boolean loose) {
    if (value.kind != Value.Kind.STRING) {
      return loose && value.isSafeInteger() ? parseSemantic(value.asString().text, true) : null;
    }
    if (!loose) {
      return parseSemantic(value.text, false);
    }
    String text = stripTag(Text.trimSpaces(value.text));
    Version version = parseSemantic(text, true);
    return version != null ? version : parseLong(text.split("\\+", 2)[0]);
  }

  static String stripTag(String text) {
    return text.startsWith("v") || text.startsWith("V") ? text.substring(1) : text;
  }

  private static Version parseSemantic(String text, boolean loose) {
    Matcher parts = SEMANTIC.matcher(text);
    if (text.length() > MAX_LENGTH || !parts.matches()) {
      return null;
    }
    String[] core = parts.group(1).split("\\.");
    long[] numbers = new long[4];
    for (int i = 0; i < core.length; i++) {
      Long number = parseUnsigned(core[i]);
      if (number == null || (!loose && hasLeadingZero(core[i]))) {
        return null;
      }
      numbers[i] = number;
    }
    String[] words = parts.group(2) == null ? new String[0] : parts.group(2).split("\\.");
    int paddedLength = text.length() + 2 * (3 - core.length);
    if (Arrays.stream(words).anyMatch(Version::hasLeadingZero)
        || (!loose && paddedLength > MAX_LENGTH)) {
      return null;
    }
    return new Version(
        numbers,
        Arrays.stream(words)
            .map(word -> new Identifier(word, parseUnsigned(word)))
            .toArray(Identifier[]::new));
  }

  /** Parses more than three numbers, as Windows and .NET write them. */
  private static Version parseLong(String text) {
    String[] parts = text.split("\\.", -1);
    if (text.length() > MAX_LENGTH || parts.length < 4 || !Text.isDigits(parts[0])) {
      return null;
    }
    Version head = parseSemantic(Text.trimSpaces(String.join(".", Arrays.copyOf(parts, 3))), true);
    if (head == null || head.preRelease.length > 0) {
      return null;
    }
    long[] numbers = head.numbers.clone();
    for (int i = 3; i < parts.length; i++) {
      Long number = parseUnsigned(parts[i]);
      if (number == null) {
        return null;
      }
      numbers[3] |= number == 0 ? 0 : 1;
    }
    return new Version(numbers, head.preRelease);
  }

  private static boolean hasLeadingZero(String text) {
    return text.length() > 1 && text.charAt(0) == '0' && Text.isDigits(text);
  }

  private static Long parseUnsigned(String text) {
    BigInteger number = Text.isDigits(text) ? new BigInteger(text) : null;
    return number != null && number.bitLength() <= 64 ? number.longValue() : null;
  }

  @Override
  public int compareTo(Version other) {
    int order = Arrays.compareUnsigned(numbers, other.numbers);
    if (order == 0) {
      order = Boolean.compare(preRelease.length == 0, other.preRelease.length == 0);
    }
    return order != 0 ? order : Arrays.compare(preRelease, other.preRelease, Identifier::compareTo);
  }
}

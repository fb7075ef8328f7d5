package com.github.hoistflags.internal;

import com.fasterxml.jackson.core.io.NumberOutput;
import java.math.BigDecimal;
import java.math.MathContext;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** String and number conversions that match Go where Java differs. */
public final class Text {
  private static final Pattern JSON_NUMBER =
      Pattern.compile("-?(?:0|[1-9]\\d*+)(\\.\\d++)?([eE][+-]?\\d++)?");

  private Text() {}

  /** Quotes a name for a message, and truncates it, because it may come from a request. */
  public static String quote(String name) {
    return Json.write(name == null ? null : clip(name, 128));
  }

  /** Truncates a string to whole characters of at most {@code limit} bytes of UTF-8. */
  public static String clip(String text, int limit) {
    int end = 0;
    for (int bytes = 0; end < text.length(); ) {
      int c = text.codePointAt(end);
      bytes += c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
      if (bytes > limit) {
        break;
      }
      end += Character.charCount(c);
    }
    return text.substring(0, end);
  }

  static boolean isAscii(String text) {
    int seen = 0;
    for (int i = 0; i < text.length(); i++) {
      seen |= text.charAt(i);
    }
    return seen < 0x80;
  }

  static boolean isDigits(String text) {
    return !text.isEmpty() && text.chars().allMatch(c -> c >= '0' && c <= '9');
  }

  /** Replaces unpaired surrogates with U+FFFD, as servers do. Java would encode them as "?". */
  static String wellFormed(String text) {
    StringBuilder result = new StringBuilder(text.length());
    text.codePoints()
        .forEach(
            c ->
                result.appendCodePoint(
                    c >= Character.MIN_SURROGATE && c <= Character.MAX_SURROGATE ? 0xfffd : c));
    return result.toString();
  }

  /**
   * Returns the UTF-8 encoding, one byte in each character. Unlike an array, the result is
   * immutable.
   */
  static String utf8(String text) {
    return new String(text.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
  }

  /**
   * Lowercases by Go's table. String.toLowerCase is context-sensitive, can expand a character, and
   * varies with the JDK.
   */
  static String toLower(String text) {
    if (isAscii(text)) {
      return text.toLowerCase(Locale.ROOT);
    }
    StringBuilder lower = new StringBuilder(text.length());
    text.codePoints().forEach(c -> lower.appendCodePoint(Unicode.toLower(c)));
    return lower.toString();
  }

  /** Trims ASCII whitespace only. */
  static String trimSpaces(String text) {
    int start = 0;
    int end = text.length();
    while (start < end && isSpace(text.charAt(start))) {
      start++;
    }
    while (start < end && isSpace(text.charAt(end - 1))) {
      end--;
    }
    return text.substring(start, end);
  }

  private static boolean isSpace(char c) {
    return c == ' ' || (c >= '\t' && c <= '\r');
  }

  /**
   * Parses a string that is exactly one JSON number. Returns null if an integer would lose
   * precision.
   */
  static Double parseNumber(String text) {
    Matcher parts = JSON_NUMBER.matcher(text);
    if (!parts.matches()) {
      return null;
    }
    double number = Double.parseDouble(text) + 0.0;
    boolean integer = parts.group(1) == null && parts.group(2) == null;
    return Math.abs(number) <= (integer ? Value.MAX_SAFE_INTEGER : Double.MAX_VALUE)
        ? number
        : null;
  }

  /**
   * Formats a number as coerce compares it: an integer in digits, otherwise like Go's shortest %g.
   */
  static String formatNumber(double number) {
    double size = Math.abs(number);
    if (size <= Value.MAX_SAFE_INTEGER && number == Math.rint(number)) {
      return Long.toString((long) number);
    }
    // Double.toString is not always the shortest form before JDK 19. Both print at least two
    // digits.
    BigDecimal shortest = new BigDecimal(NumberOutput.toString(size, true)).stripTrailingZeros();
    BigDecimal oneDigit = shortest.round(new MathContext(1));
    if (oneDigit.doubleValue() == size) {
      shortest = oneDigit;
    }
    String sign = number < 0 ? "-" : "";
    if (size >= 1e-4 && size < 1e6) {
      return sign + shortest.toPlainString();
    }
    int exponent = shortest.precision() - shortest.scale() - 1;
    return sign
        + shortest.scaleByPowerOfTen(-exponent).toPlainString()
        + String.format(Locale.ROOT, "e%+03d", exponent);
  }
}

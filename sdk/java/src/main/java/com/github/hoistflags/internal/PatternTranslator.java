package com.github.hoistflags.internal;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.util.ArrayDeque;
import java.util.BitSet;
import java.util.Deque;
import java.util.Map;

/**
 * Compiles a Go pattern for RE2/J, which matches in linear time, unlike java.util.regex. RE2/J has
 * the tables of Unicode 6, so every character class and case-insensitive letter is first replaced
 * by explicit ranges from Go's tables.
 */
final class PatternTranslator {
  /** Each value is a sequence of ranges, given by their first and last character. */
  private static final Map<String, String> ASCII_CLASSES =
      Map.ofEntries(
          Map.entry("d", "09"),
          Map.entry("s", "\t\n\f\r  "),
          Map.entry("w", "09AZ__az"),
          Map.entry("alnum", "09AZaz"),
          Map.entry("alpha", "AZaz"),
          Map.entry("ascii", "\0\177"),
          Map.entry("blank", "\t\t  "),
          Map.entry("cntrl", "\0\37\177\177"),
          Map.entry("digit", "09"),
          Map.entry("graph", "!~"),
          Map.entry("lower", "az"),
          Map.entry("print", " ~"),
          Map.entry("punct", "!/:@[`{~"),
          Map.entry("space", "\t\r  "),
          Map.entry("upper", "AZ"),
          Map.entry("word", "09AZ__az"),
          Map.entry("xdigit", "09AFaf"));

  private final String pattern;
  private final StringBuilder out = new StringBuilder();
  private final Deque<Boolean> outerIgnoreCase = new ArrayDeque<>();
  private boolean ignoreCase;
  private int at;

  private PatternTranslator(String pattern, boolean ignoreCase) {
    this.pattern = pattern;
    this.ignoreCase = ignoreCase;
  }

  static Pattern compile(String pattern, boolean ignoreCase) {
    try {
      return Pattern.compile(new PatternTranslator(pattern, ignoreCase).translate());
    } catch (PatternSyntaxException | IndexOutOfBoundsException e) {
      throw new IllegalArgumentException("invalid pattern " + Text.quote(pattern), e);
    }
  }

  private String translate() {
    while (at < pattern.length()) {
      if (accept("\\Q")) {
        while (at < pattern.length() && !accept("\\E")) {
          writeLiteral(next());
        }
      } else if (accept("[")) {
        writeSet(readBrackets());
      } else if (accept("(")) {
        translateGroup();
      } else if (accept(")")) {
        ignoreCase = Boolean.TRUE.equals(outerIgnoreCase.poll());
        out.append(')');
      } else if (atEscape("AbBz")) {
        out.appendCodePoint(next()).appendCodePoint(next());
      } else if (atEscape("dDsSwWpP")) {
        writeSet(readClassEscape());
      } else if (pattern.charAt(at) < 'A' || "^{|}".indexOf(pattern.charAt(at)) >= 0) {
        out.appendCodePoint(next());
      } else {
        writeLiteral(readCharacter());
      }
    }
    return out.toString();
  }

  private void translateGroup() {
    outerIgnoreCase.push(ignoreCase);
    if (accept("?P<") || accept("?<")) {
      readUntil(">"); // Go allows two groups of one name, and RE2/J does not.
      out.append("(?:");
    } else if (accept("?")) {
      out.append("(?");
      boolean enable = true;
      int c;
      do {
        c = next();
        enable &= c != '-';
        ignoreCase = c == 'i' ? enable : ignoreCase;
        // U keeps the syntax valid, and greediness does not affect whether a pattern matches.
        out.appendCodePoint(c == 'i' ? 'U' : c);
      } while (c != ':' && c != ')');
      if (c == ')') {
        outerIgnoreCase.pop(); // The flags apply to the rest of the enclosing group.
      }
    } else {
      out.append("(?:");
    }
  }

  private BitSet readBrackets() {
    boolean negated = accept("^");
    BitSet set = new BitSet();
    do {
      if (pattern.startsWith("[:", at) && pattern.indexOf(":]", at + 2) >= 0) {
        at += 2;
        boolean not = accept("^");
        set.or(finish(asciiClass(readUntil(":]")), not));
      } else if (atEscape("dDsSwWpP")) {
        set.or(readClassEscape());
      } else {
        int first = readCharacter();
        set.set(
            first, (!pattern.startsWith("-]", at) && accept("-") ? readCharacter() : first) + 1);
      }
    } while (!accept("]"));
    return finish(set, negated);
  }

  private BitSet readClassEscape() {
    at++;
    int letter = next();
    boolean negated = letter < 'a';
    if (letter != 'p' && letter != 'P') {
      return finish(asciiClass(Character.toString(letter | 0x20)), negated);
    }
    if (!accept("{")) {
      return finish(Unicode.characterClass(Character.toString(next())), negated);
    }
    negated ^= accept("^");
    String name = readUntil("}");
    boolean assigned = name.replaceAll("[-_ ]", "").equalsIgnoreCase("assigned");
    return finish(Unicode.characterClass(assigned ? "Cn" : name), negated != assigned);
  }

  private static BitSet asciiClass(String name) {
    String ranges = ASCII_CLASSES.get(name);
    if (ranges == null) {
      throw new IllegalArgumentException("unknown character class " + Text.quote(name));
    }
    BitSet set = new BitSet();
    for (int i = 0; i < ranges.length(); i += 2) {
      set.set(ranges.charAt(i), ranges.charAt(i + 1) + 1);
    }
    return set;
  }

  /** Adds other cases if they are ignored, and negates afterwards, as Go does. */
  private BitSet finish(BitSet set, boolean negated) {
    if (ignoreCase) {
      Unicode.addOtherCases(set);
    }
    if (negated) {
      set.flip(0, Character.MAX_CODE_POINT + 1);
    }
    return set;
  }

  private int readCharacter() {
    if (!accept("\\")) {
      return next();
    }
    if (accept("x{")) {
      return Integer.parseInt(readUntil("}"), 16);
    }
    if (accept("x")) {
      at += 2;
      return Integer.parseInt(pattern, at - 2, at, 16);
    }
    int start = at;
    while (at < Math.min(start + 3, pattern.length())
        && pattern.charAt(at) >= '0'
        && pattern.charAt(at) <= '7') {
      at++;
    }
    if (at > start + 1 || (at > start && pattern.charAt(start) == '0')) {
      return Integer.parseInt(pattern, start, at, 8);
    }
    at = start;
    int c = next();
    int control = "afnrtv".indexOf(c);
    if (control < 0 && Character.isLetterOrDigit(c)) {
      throw new IllegalArgumentException("invalid escape in pattern " + Text.quote(pattern));
    }
    return control < 0 ? c : "\7\f\n\r\t\13".charAt(control);
  }

  private void writeLiteral(int codePoint) {
    BitSet set = new BitSet();
    set.set(codePoint);
    if (finish(set, false).cardinality() > 1) {
      writeSet(set);
    } else {
      writeCodePoint(codePoint);
    }
  }

  private void writeSet(BitSet set) {
    // No input contains a surrogate. It keeps the class from being empty, and keeps RE2/J from
    // turning [Aa] back into a case-insensitive letter.
    set.set(Character.MIN_SURROGATE);
    out.append('[');
    for (int first = set.nextSetBit(0); first >= 0; ) {
      int end = set.nextClearBit(first);
      writeCodePoint(first);
      out.append('-');
      writeCodePoint(end - 1);
      first = set.nextSetBit(end);
    }
    out.append(']');
  }

  private void writeCodePoint(int codePoint) {
    out.append("\\x{").append(Integer.toHexString(codePoint)).append('}');
  }

  private boolean atEscape(String letters) {
    return pattern.startsWith("\\", at) && letters.indexOf(pattern.charAt(at + 1)) >= 0;
  }

  private boolean accept(String text) {
    boolean found = pattern.startsWith(text, at);
    at += found ? text.length() : 0;
    return found;
  }

  private String readUntil(String end) {
    String text = pattern.substring(at, pattern.indexOf(end, at));
    at += text.length() + end.length();
    return text;
  }

  private int next() {
    int c = pattern.codePointAt(at);
    at += Character.charCount(c);
    return c;
  }
}

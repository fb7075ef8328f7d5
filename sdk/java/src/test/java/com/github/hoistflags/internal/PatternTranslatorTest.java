package com.github.hoistflags.internal;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

class PatternTranslatorTest {
  private static boolean matches(String pattern, String text) {
    return PatternTranslator.compile(pattern, false).matcher(text).find();
  }

  @Test
  void compile_usesTheUnicodeTablesOfGo() {
    assertTrue(matches("\\p{So}", "😀"));
    assertTrue(matches("\\p{kawi}", Character.toString(0x11f04)));
    assertTrue(matches("(?i)\\x{1c80}", "В"));
    assertFalse(matches("(?i)[\\P{Lu}]", "a"));
    assertTrue(matches("^(?:[Aa]b|Ac)$", "ab"));
    assertFalse(matches("^(?:[Aa]b|Ac)$", "ac"));
    assertFalse(matches("((?i)a)b", "AB"));
  }

  @Test
  void compile_rejectsInvalidPatterns() {
    for (String pattern :
        List.of("[a", "(a", "a)", "\\", "\\1", "\\p{Nothing}", "[z-a]", "(?=a)", "\\x{zz}")) {
      assertThrows(
          IllegalArgumentException.class, () -> PatternTranslator.compile(pattern, false), pattern);
    }
  }
}

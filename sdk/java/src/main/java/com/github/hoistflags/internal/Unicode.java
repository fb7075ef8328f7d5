package com.github.hoistflags.internal;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.stream.Collectors;

/**
 * Go's Unicode tables, loaded on first use. Those of the JDK and RE2/J are of other Unicode
 * versions.
 */
final class Unicode {
  /** The lines of the generated resource, by their first word. */
  private static final Map<String, String> TABLES = load();

  private static final Map<Integer, Integer> LOWER_CASE = mapping("=lower");

  /** Maps a letter to the next one in the cycle of letters that are equal when case is ignored. */
  private static final Map<Integer, Integer> FOLD = mapping("=fold");

  private Unicode() {}

  static int toLower(int codePoint) {
    return LOWER_CASE.getOrDefault(codePoint, codePoint);
  }

  /** Adds all other cases of the letters in a set. */
  static void addOtherCases(BitSet set) {
    for (int letter : FOLD.keySet()) {
      if (set.get(letter)) {
        for (int other = FOLD.get(letter); other != letter; other = FOLD.get(other)) {
          set.set(other);
        }
      }
    }
  }

  /** Returns the code points of a category or script, whose name may be in any case. */
  static BitSet characterClass(String name) {
    String table = TABLES.get(name.replaceAll("[-_ ]", "").toLowerCase(Locale.ROOT));
    if (table == null) {
      throw new IllegalArgumentException("unknown character class " + Text.quote(name));
    }
    if (table.startsWith("@")) {
      return characterClass(table.substring(1));
    }
    BitSet set = new BitSet();
    forEachPair(table, (first, last) -> set.set(first, last + 1));
    return set;
  }

  private static Map<Integer, Integer> mapping(String name) {
    Map<Integer, Integer> mapping = new HashMap<>();
    forEachPair(TABLES.get(name), mapping::put);
    return mapping;
  }

  private static void forEachPair(String table, BiConsumer<Integer, Integer> action) {
    for (String pair : table.split(" ")) {
      String[] parts = pair.split(":");
      action.accept(Integer.parseInt(parts[0], 16), Integer.parseInt(parts[parts.length - 1], 16));
    }
  }

  private static Map<String, String> load() {
    try (InputStream in = Unicode.class.getResourceAsStream("unicode.txt")) {
      if (in == null) {
        throw new LinkageError(
            "the resource com/github/hoistflags/internal/unicode.txt is missing; package it with the application");
      }
      return new String(in.readAllBytes(), StandardCharsets.US_ASCII)
          .lines()
          .filter(line -> !line.startsWith("#"))
          .map(line -> line.split(" ", 2))
          .collect(Collectors.toMap(parts -> parts[0], parts -> parts[1]));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

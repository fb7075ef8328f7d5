package com.github.hoistflags.internal;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;

/** Tests in logarithmic time whether a string starts with one of many prefixes. */
final class PrefixSet {
  /** Sorted, and none is a prefix of another, so only a string's predecessor can be its prefix. */
  private final String[] prefixes;

  PrefixSet(Collection<String> all) {
    List<String> kept = new ArrayList<>();
    for (String prefix : new TreeSet<>(all)) {
      if (kept.isEmpty() || !prefix.startsWith(kept.get(kept.size() - 1))) {
        kept.add(prefix);
      }
    }
    prefixes = kept.toArray(String[]::new);
  }

  boolean matches(String text) {
    int index = Arrays.binarySearch(prefixes, text);
    return index >= 0 || (index < -1 && text.startsWith(prefixes[-index - 2]));
  }
}

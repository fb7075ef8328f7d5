package com.github.hoistflags.internal;

import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * An immutable set of strings. Most listed values, such as IDs and codes, are short, and are stored
 * inline, so that a lookup in a large set reads one cache line.
 */
final class StringSet {
  /**
   * Pairs of {@link Value#head} and {@link Value#tail}, with open addressing. A free slot has no
   * tail.
   */
  private final long[] packed;

  private final int shift;
  private final Set<String> others = new HashSet<>();

  StringSet(List<Value> strings) {
    // At most half of the slots are used, so every probe sequence ends.
    int slots =
        4
            * Integer.highestOneBit(
                1 + (int) strings.stream().filter(string -> string.tail != 0).count());
    packed = new long[2 * slots];
    shift = Long.numberOfLeadingZeros(slots) + 1;
    for (Value string : strings) {
      if (string.tail == 0) {
        others.add(string.text);
      } else {
        int at = find(string);
        packed[at] = string.head;
        packed[at + 1] = string.tail;
      }
    }
  }

  boolean contains(Value string) {
    return string.tail == 0 ? others.contains(string.text) : packed[find(string) + 1] != 0;
  }

  /** Returns the position of a short string, or of the free slot where it belongs. */
  private int find(Value string) {
    long hash = string.head * 0x9e3779b97f4a7c15L + string.tail;
    int at = 2 * (int) ((hash ^ hash >>> 32) * 0xd6e8feb86659fd93L >>> shift);
    while (((packed[at] ^ string.head) | (packed[at + 1] ^ string.tail)) != 0
        && packed[at + 1] != 0) {
      at = at + 2 & packed.length - 1;
    }
    return at;
  }
}

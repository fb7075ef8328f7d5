package com.github.hoistflags.internal;

import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Finds the first of several lists that contains a string. Most listed values, such as IDs and
 * codes, are short, and are stored inline, so that a lookup in a long list reads one cache line.
 */
final class StringLists {
  static final int NONE = -1;

  /**
   * Pairs of {@link Value#head} and {@link Value#tail}, with open addressing. A free slot has no
   * tail.
   */
  private final long[] packed;

  /** The list of each pair; null if there is only one list. */
  private final int[] listOfPair;

  private final int shift;
  private final Map<String, Integer> others = new HashMap<>();

  StringLists(List<List<Value>> lists) {
    // At most half of the slots are used, so every probe sequence ends.
    int slots =
        4
            * Integer.highestOneBit(
                1
                    + (int)
                        lists.stream()
                            .flatMap(List::stream)
                            .filter(string -> string.tail != 0)
                            .count());
    packed = new long[2 * slots];
    listOfPair = lists.size() > 1 ? new int[slots] : null;
    shift = Long.numberOfLeadingZeros(slots) + 1;
    for (int list = lists.size() - 1; list >= 0; list--) {
      for (Value string : lists.get(list)) {
        put(string, list);
      }
    }
  }

  /** Returns the index of the first list that contains the string, or NONE. */
  int firstContaining(Value string) {
    return string.tail == 0
        ? others.getOrDefault(string.text, NONE)
        : firstContaining(string.head, string.tail);
  }

  /** Returns the index of the first list that contains a short string, or NONE. */
  int firstContaining(long head, long tail) {
    int at = find(head, tail);
    return packed[at + 1] == 0 ? NONE : listOfPair == null ? 0 : listOfPair[at >> 1];
  }

  private void put(Value string, int list) {
    if (string.tail == 0) {
      others.put(string.text, list);
      return;
    }
    int at = find(string.head, string.tail);
    packed[at] = string.head;
    packed[at + 1] = string.tail;
    if (listOfPair != null) {
      listOfPair[at >> 1] = list;
    }
  }

  /** Returns the position of a short string, or of the free slot where it belongs. */
  private int find(long head, long tail) {
    // Multiplicative hashing spreads consecutive IDs more evenly than a random function would.
    long hash = head * 0x9e3779b97f4a7c15L + tail * 0xd6e8feb86659fd93L;
    int at = 2 * (int) (hash >>> shift);
    while (((packed[at] ^ head) | (packed[at + 1] ^ tail)) != 0 && packed[at + 1] != 0) {
      at = at + 2 & packed.length - 1;
    }
    return at;
  }
}

package com.github.hoistflags.internal;

import java.util.Map;
import java.util.function.IntFunction;

/**
 * An immutable map with open addressing. A lookup follows fewer references than one in a HashMap.
 */
final class StringTable<V> {
  private final String[] keys;
  private final V[] values;
  private final int shift;

  StringTable(Map<String, V> entries, IntFunction<V[]> newArray) {
    // At most half of the slots are used, so every probe sequence ends.
    int slots = 4 * Integer.highestOneBit(1 + entries.size());
    shift = Integer.numberOfLeadingZeros(slots) + 1;
    keys = new String[slots];
    values = newArray.apply(slots);
    entries.forEach(
        (key, value) -> {
          int slot = find(key);
          keys[slot] = key;
          values[slot] = value;
        });
  }

  /** Returns the value of a key, or null. */
  V get(String key) {
    return values[find(key)];
  }

  /** Returns the slot of a key, or the free slot where it belongs. */
  private int find(String key) {
    int hash = key.hashCode();
    // The multiplication spreads the consecutive hash codes of numbered keys.
    for (int slot = hash * 0x9e3779b9 >>> shift; ; slot = slot + 1 & keys.length - 1) {
      String found = keys[slot];
      if (found == key || found == null || (found.hashCode() == hash && found.equals(key))) {
        return slot;
      }
    }
  }
}

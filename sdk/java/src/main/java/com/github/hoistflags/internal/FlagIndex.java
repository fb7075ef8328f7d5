package com.github.hoistflags.internal;

import java.util.Collection;

/**
 * Finds flags by key in a bare array with open addressing, so that a lookup follows as few
 * references as possible.
 */
public final class FlagIndex {
  private FlagIndex() {}

  static Flag[] build(Collection<Flag> flags) {
    // At most half of the slots are used, so every probe sequence ends.
    Flag[] slots = new Flag[4 * Integer.highestOneBit(1 + flags.size())];
    for (Flag flag : flags) {
      slots[find(slots, flag.key)] = flag;
    }
    return slots;
  }

  /**
   * Returns the compiled flag, or null. Keys are interned, so a literal usually matches by identity
   * at once.
   */
  public static Flag get(Flag[] slots, String key) {
    if (key == null) {
      return null;
    }
    Flag first = slots[spread(key) & slots.length - 1];
    return first != null && first.key == key && !first.isDeferred() ? first : load(slots, key);
  }

  /** Probes for a flag, and replaces a deferred one with its compiled form. */
  private static Flag load(Flag[] slots, String key) {
    int slot = find(slots, key);
    Flag flag = slots[slot];
    if (flag != null && flag.isDeferred()) {
      flag = flag.compiled();
      slots[slot] = flag;
    }
    return flag;
  }

  /** Separates the consecutive hash codes of numbered keys. */
  private static int spread(String key) {
    return key.hashCode() * 0x9e3779b9 >>> 10;
  }

  /** Returns the slot of a key, or the free slot where it belongs. */
  private static int find(Flag[] slots, String key) {
    int slot = spread(key) & slots.length - 1;
    while (slots[slot] != null && !slots[slot].key.equals(key)) {
      slot = slot + 1 & slots.length - 1;
    }
    return slot;
  }
}

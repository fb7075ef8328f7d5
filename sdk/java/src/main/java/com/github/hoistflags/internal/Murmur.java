package com.github.hoistflags.internal;

/**
 * Incremental MurmurHash3 (x86, 32 bit). Its state is one long, so a salt is hashed once and
 * hashing allocates nothing: 32 bits of hash, 24 bits of pending input, and 8 bits that count the
 * pending bits.
 */
final class Murmur {
  private Murmur() {}

  static long start(int seed) {
    return (long) seed << 32;
  }

  /** Adds a string that holds one byte in each character. */
  static long add(long state, String bytes) {
    int i = 0;
    for (; i + 4 <= bytes.length(); i += 4) {
      state =
          add(
              state,
              bytes.charAt(i)
                  | bytes.charAt(i + 1) << 8
                  | bytes.charAt(i + 2) << 16
                  | bytes.charAt(i + 3) << 24,
              32);
    }
    for (; i < bytes.length(); i++) {
      state = add(state, bytes.charAt(i), 8);
    }
    return state;
  }

  /** Adds a little-endian word of 8 to 32 bits. */
  static long add(long state, int word, int width) {
    int hash = (int) (state >>> 32);
    int bits = (int) state & 0xff;
    long pending = (int) state >>> 8 | Integer.toUnsignedLong(word) << bits;
    bits += width;
    if (bits >= 32) {
      hash = Integer.rotateLeft(hash ^ scramble((int) pending), 13) * 5 + 0xe6546b64;
      pending >>>= 32;
      bits -= 32;
    }
    return (long) hash << 32 | pending << 8 | bits;
  }

  /** Returns the unsigned hash. {@code length} is the number of bytes that were added. */
  static long sum(long state, int length) {
    int hash = (int) (state >>> 32) ^ scramble((int) state >>> 8) ^ length;
    hash = (hash ^ hash >>> 16) * 0x85ebca6b;
    hash = (hash ^ hash >>> 13) * 0xc2b2ae35;
    return Integer.toUnsignedLong(hash ^ hash >>> 16);
  }

  private static int scramble(int block) {
    return Integer.rotateLeft(block * 0xcc9e2d51, 15) * 0x1b873593;
  }
}

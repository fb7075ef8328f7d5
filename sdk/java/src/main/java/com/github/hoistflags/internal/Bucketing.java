package com.github.hoistflags.internal;

/** Hashes an attribute with the salt of a split or a {@code share} clause. */
interface Bucketing {
  /** The position of a value that is not a valid key. */
  long NO_KEY = -1;

  /** Weights count in these units, thousandths of a percent. */
  int UNITS = 100_000;

  /** Returns the position of a value in the 2^32 hash space, or NO_KEY. */
  long position(Value value);

  /** Returns the first position of a unit. */
  static long unitStart(long unit) {
    return ((unit << 32) + UNITS - 1) / UNITS;
  }

  static Bucketing compile(String hash, String salt) {
    if (!hash.isEmpty() && !hash.equals("murmur3-32")) {
      return new Profile(salt).compile(hash);
    }
    // Each string follows its length, which keeps ("ab", "c") and ("a", "bc") apart.
    String bytes = Text.utf8(salt);
    long salted = Murmur.add(Murmur.add(Murmur.start(0), bytes.length(), 32), bytes);
    int length = 8 + bytes.length();
    return value -> {
      if (value.key() == null) {
        return NO_KEY;
      }
      String key = value.utf8();
      return Murmur.sum(
          Murmur.add(Murmur.add(salted, key.length(), 32), key), length + key.length());
    };
  }
}

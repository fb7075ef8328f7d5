package com.github.hoistflags.internal;

/** The result of a comparison, before {@code ifMissing} and {@code negate} apply. */
enum Match {
  HIT,
  MISS,
  /** The attribute is missing, or its type or syntax does not suit the operator. */
  UNUSABLE;

  static Match hitIf(boolean hit) {
    return hit ? HIT : MISS;
  }
}

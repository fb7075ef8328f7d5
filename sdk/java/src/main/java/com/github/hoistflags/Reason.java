package com.github.hoistflags;

/** Why a variant was served: the reasons of OpenFeature, and {@link #PREREQUISITE_FAILED}. */
public enum Reason {
  /** The flag serves one value to all users. */
  STATIC,
  /** No rule matched. */
  DEFAULT,
  /** A rule matched. */
  TARGETING_MATCH,
  /** A split assigned the variant. */
  SPLIT,
  /** The flag is disabled. */
  DISABLED,
  /** A prerequisite is not met. */
  PREREQUISITE_FAILED,
  /** The evaluation failed, and the caller's default is served. */
  ERROR
}

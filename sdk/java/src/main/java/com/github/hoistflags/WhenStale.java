package com.github.hoistflags;

/** What evaluations return while the flags are older than {@link Options.Builder#staleAfter}. */
public enum WhenStale {
  /** The last known values. */
  SERVE,
  /** The caller's default. */
  DEFAULT,
  /** The caller's default, with the error {@link ErrorCode#GENERAL}. */
  ERROR
}

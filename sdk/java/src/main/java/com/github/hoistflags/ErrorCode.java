package com.github.hoistflags;

/** Why an evaluation failed. The names are those of OpenFeature. */
public enum ErrorCode {
  /** The flag does not exist, is archived, or needs a newer release of this SDK. */
  FLAG_NOT_FOUND,
  /** A split decides the flag, and the context has no targeting key. */
  TARGETING_KEY_MISSING,
  /** The targeting key is not a string, or the context lacks the attribute that a split uses. */
  INVALID_CONTEXT,
  /** The flag's value has another type than the caller requested. */
  TYPE_MISMATCH,
  /** No flags have arrived yet. */
  PROVIDER_NOT_READY,
  /** The flags are stale and the application chose to treat that as an error. */
  GENERAL
}

package com.github.hoistflags;

/**
 * Reports that a client has no flags, or could not confirm that they are current. Evaluations never
 * throw it.
 */
public final class HoistException extends RuntimeException {
  private static final long serialVersionUID = 1;

  HoistException(String message, Throwable cause) {
    super(message, cause);
  }
}

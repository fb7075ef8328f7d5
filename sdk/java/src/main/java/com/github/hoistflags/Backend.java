package com.github.hoistflags;

import com.github.hoistflags.internal.Exposures;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Value;

/**
 * Supplies a client's replica and receives its events: servers, an offline file or a test. The
 * defaults are for one without servers.
 */
interface Backend extends Exposures {
  @Override
  default void record(Flag flag, Result result, Value context) {}

  /** Records an outcome. Throws IllegalStateException if that is no longer possible. */
  default void track(String event, Context context, double value) {}

  /** Returns the counter for requests, or null if they are not reported. */
  default RequestCounter requestCounter() {
    return null;
  }

  /** Completes the start with the cache file, if there is one. */
  default void fallBack(String reason) {}

  default boolean waitCurrent(double timeoutMs) throws InterruptedException {
    return false;
  }

  /** Sends pending reports, and returns whether a server accepted the events. */
  default boolean flush(double timeoutMs) throws InterruptedException {
    return true;
  }

  void close();
}

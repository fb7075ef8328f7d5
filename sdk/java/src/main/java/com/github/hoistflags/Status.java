package com.github.hoistflags;

import java.time.Duration;
import java.util.List;

/** A client's served revision, its age, and the connection state, at one moment. */
public final class Status {
  private final Copy copy;
  private final Duration age;
  private final boolean stale;
  private final Throwable error;

  Status(Replica replica) {
    // The replica writes these in the opposite order, so the copy is at least as new as its age.
    error = replica.error;
    age = Duration.ofMillis((long) replica.ageMs());
    stale = replica.stale();
    copy = replica.copy;
  }

  /**
   * Returns the epoch, which changes when the cluster is restored from a backup. It is empty until
   * flags have arrived.
   */
  public String epoch() {
    return copy.epoch();
  }

  /** Returns the revision up to which all changes are served. */
  public long revision() {
    return copy.revision();
  }

  /**
   * Returns the time since the flags were last confirmed current, or {@code Long.MAX_VALUE}
   * milliseconds if they never were.
   */
  public Duration age() {
    return age;
  }

  /** Reports whether the age exceeds {@link Options.Builder#staleAfter}. */
  public boolean stale() {
    return stale;
  }

  /** Reports whether a server is delivering updates. */
  public boolean connected() {
    return error == null;
  }

  /** Returns why the client is not connected, or null. */
  public Throwable error() {
    return error;
  }

  /**
   * Returns the sorted keys of the flags that only a newer SDK can read. Their last known state is
   * served, or the caller's default.
   */
  public List<String> unreadable() {
    return List.copyOf(copy.environment().unreadable().keySet());
  }

  @Override
  public String toString() {
    return "revision "
        + revision()
        + (stale ? ", stale, " : ", ")
        + (connected() ? "connected" : error.getMessage());
  }
}

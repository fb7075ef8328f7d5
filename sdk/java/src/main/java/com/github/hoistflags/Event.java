package com.github.hoistflags;

import java.util.List;

/** A change in a client's state; see {@link HoistClient#addListener}. */
public final class Event {
  /** The kinds of events. */
  public enum Kind {
    /** The flags are current. It is emitted again after STALE and ERROR. */
    READY,
    /** The flags are older than {@link Options.Builder#staleAfter}. */
    STALE,
    /** Some flags may evaluate differently, including through a segment or prerequisite. */
    CHANGED,
    /** The client is not connected. It keeps retrying and serving. */
    ERROR,
    /** Something else failed, such as an evaluation, a report or the cache file. */
    WARNING
  }

  private final Kind kind;
  private final List<String> flags;
  private final String message;

  Event(Kind kind, List<String> flags, String message) {
    this.kind = kind;
    this.flags = flags;
    this.message = message;
  }

  /** Returns the kind. */
  public Kind kind() {
    return kind;
  }

  /** Returns the sorted keys of the flags that a CHANGED or WARNING event is about. */
  public List<String> flags() {
    return flags;
  }

  /** Returns the cause of an ERROR or WARNING event, and otherwise an empty string. */
  public String message() {
    return message;
  }

  @Override
  public String toString() {
    return kind + (flags.isEmpty() ? "" : " " + flags) + (message.isEmpty() ? "" : ": " + message);
  }
}

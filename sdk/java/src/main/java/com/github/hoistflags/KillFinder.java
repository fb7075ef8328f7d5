package com.github.hoistflags;

import com.github.hoistflags.internal.Flag;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;

/** Finds the kills in the parts of one difference. */
final class KillFinder {
  /** The maximum number of records that are compiled in search of kills. */
  private static final int MAX_SEARCHED = 1000;

  private record Candidate(Flag flag, long revision) {}

  /** Killed or disabled flags. */
  private final List<Candidate> candidates = new ArrayList<>();

  /** The revisions of all other records. */
  private final NavigableSet<Long> others = new TreeSet<>();

  private int searched;

  /**
   * Searches one part. A revision with any other record cannot be served ahead, so only the first
   * record of a large write is compiled.
   */
  void add(Frame.Difference part) {
    for (Frame.Definition record : part.upserts()) {
      if (others.contains(record.revision())) {
        continue;
      }
      Flag flag = ++searched <= MAX_SEARCHED ? switchedOff(record) : null;
      if (flag == null) {
        others.add(record.revision());
      } else {
        candidates.add(new Candidate(flag, record.revision()));
      }
    }
    part.edits().forEach(edit -> others.add(edit.revision()));
  }

  /**
   * Returns the flags that can be served ahead of a complete difference without splitting a change.
   *
   * <p>A kill of a flag without an off variant arrives as a disabled flag, which may also be part
   * of a larger change. The difference has only the newest version of that change's other
   * definitions, so a disabled flag is taken only if nothing else is as new.
   */
  List<Flag> kills(Frame.Difference last) {
    List<Flag> kills = new ArrayList<>();
    for (Candidate each : candidates) {
      if (each.flag.isKilled()
          ? !others.contains(each.revision)
          : others.ceiling(each.revision) == null && last.removals().isEmpty()) {
        kills.add(each.flag);
      }
    }
    return kills;
  }

  /** Returns the flag of a record if it is killed or disabled, and otherwise null. */
  private static Flag switchedOff(Frame.Definition record) {
    if (record.withheld() || record.name().contains("/")) {
      return null;
    }
    try {
      Flag flag = new Flag(new String(record.body(), StandardCharsets.UTF_8));
      return flag.key.equals(record.name()) && (flag.isKilled() || flag.isDisabled()) ? flag : null;
    } catch (IllegalArgumentException | Error unreadable) {
      return null; // It is reported when the difference is applied.
    }
  }
}

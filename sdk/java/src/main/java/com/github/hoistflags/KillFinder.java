package com.github.hoistflags;

import com.github.hoistflags.internal.Flag;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;

/** Finds the kills in a difference that has arrived. It has to see every difference of a stream. */
final class KillFinder {
  /** A larger difference is not searched, because that takes about as long as applying it. */
  private static final int MAX_RECORDS = 1000;

  /** The records of the newest difference, up to one part beyond the limit. */
  private final List<Frame.Definition> records = new ArrayList<>();

  /** The last part of that difference, once it has arrived. */
  private Frame.Difference last;

  private record Candidate(Flag flag, long revision) {}

  void add(Frame.Difference part) {
    if (last != null) {
      records.clear();
    }
    if (records.size() <= MAX_RECORDS) {
      records.addAll(part.upserts());
    }
    last = part.more() ? null : part;
  }

  /**
   * Returns the flags that can be served ahead of a complete difference without splitting a change.
   *
   * <p>A kill of a flag without an off variant arrives as a disabled flag, which may also be part
   * of a larger change. The difference has only the newest version of that change's other
   * definitions, so a disabled flag is taken only if nothing else is as new.
   */
  List<Flag> kills() {
    if (last == null || records.size() > MAX_RECORDS) {
      return List.of();
    }
    List<Candidate> candidates = new ArrayList<>();
    NavigableSet<Long> others = new TreeSet<>();
    for (Frame.Definition record : records) {
      Flag flag = switchedOff(record);
      if (flag == null) {
        others.add(record.revision());
      } else {
        candidates.add(new Candidate(flag, record.revision()));
      }
    }
    last.edits().forEach(edit -> others.add(edit.revision()));
    return candidates.stream()
        .filter(
            each ->
                each.flag.isKilled()
                    ? !others.contains(each.revision)
                    : others.ceiling(each.revision) == null && last.removals().isEmpty())
        .map(Candidate::flag)
        .toList();
  }

  /** Returns the flag of a record if it is killed or disabled, and otherwise null. */
  private static Flag switchedOff(Frame.Definition record) {
    if (record.withheld() || record.name().contains("/")) {
      return null;
    }
    try {
      Flag flag = new Flag(new String(record.body(), StandardCharsets.UTF_8));
      return flag.key.equals(record.name()) && (flag.isKilled() || flag.isDisabled()) ? flag : null;
    } catch (IllegalArgumentException | StackOverflowError unreadable) {
      return null; // It is reported when the difference is applied.
    }
  }
}

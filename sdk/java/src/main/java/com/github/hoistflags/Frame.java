package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import java.util.List;

/** A FollowResponse of sync.proto, which documents every field. */
interface Frame {
  record Snapshot(
      String epoch,
      long revision,
      long changedAt,
      long index,
      boolean last,
      List<Definition> records)
      implements Frame {}

  record Difference(
      String epoch,
      long from,
      long to,
      long changedAt,
      List<Definition> upserts,
      List<String> removals,
      boolean more,
      List<MemberEdit> edits)
      implements Frame {}

  record Progress(
      String epoch,
      long revision,
      long ageMs,
      boolean acceptsContexts,
      long lateAfterMs,
      long retryWithinMs,
      long upstream,
      long secondWithinMs)
      implements Frame {
    private static final long DEFAULT_LATE_AFTER_MS = 10_000;

    public Progress {
      lateAfterMs = lateAfterMs == 0 ? DEFAULT_LATE_AFTER_MS : lateAfterMs;
    }

    /**
     * Returns the time from the mark's arrival until its stream is late. It is not positive for an
     * old mark.
     */
    long leadMs() {
      return lateAfterMs - ageMs;
    }
  }

  record GoAway(long retryWithinMs, long secondWithinMs) implements Frame {}

  record Reset() implements Frame {}

  record Confirm(long revision) implements Frame {}

  /** A frame of a later release, which is safe to ignore. */
  record Unknown() implements Frame {}

  /** A Record: a definition, or a piece of one. */
  record Definition(String name, long revision, byte[] body, boolean more, boolean withheld) {}

  record MemberEdit(
      String segment, long revision, List<String> remove, List<String> append, long included) {}

  static Frame decode(Wire.Message response) {
    if (response.hasMessage(1)) {
      Wire.Message m = response.message(1);
      return new Snapshot(
          m.text(1),
          m.number(2),
          m.number(3),
          m.number(4),
          m.bool(5),
          m.messages(6, Frame::decodeRecord));
    } else if (response.hasMessage(2)) {
      Wire.Message m = response.message(2);
      return new Difference(
          m.text(1),
          m.number(2),
          m.number(3),
          m.number(4),
          m.messages(5, Frame::decodeRecord),
          m.messages(6, Frame::decodeName),
          m.bool(7),
          m.messages(
              11,
              edit ->
                  new MemberEdit(
                      edit.text(1), edit.number(2), edit.texts(3), edit.texts(4), edit.number(5))));
    } else if (response.hasMessage(3)) {
      Wire.Message m = response.message(3);
      return new Progress(
          m.text(1),
          m.number(2),
          m.number(3),
          m.bool(5),
          m.number(7),
          m.number(8),
          m.number(9),
          m.number(10));
    } else if (response.hasMessage(4)) {
      Wire.Message m = response.message(4);
      return new GoAway(m.number(2), m.number(3));
    } else if (response.hasMessage(5)) {
      return new Reset();
    }
    return response.hasMessage(6) ? new Confirm(response.message(6).number(1)) : new Unknown();
  }

  private static Definition decodeRecord(Wire.Message record) {
    return new Definition(
        decodeName(record), record.number(3), record.bytes(4), record.bool(5), record.bool(6));
  }

  private static String decodeName(Wire.Message record) {
    long kind = record.number(1);
    return (kind == 1 ? "" : kind == 2 ? Environment.SEGMENT : "unknown/") + record.text(2);
  }
}

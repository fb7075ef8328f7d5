package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Segment;
import com.github.hoistflags.internal.Text;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Assembles the frames of one stream into copies. A snapshot's copy may be older than the served
 * one.
 */
final class Assembly {
  /** The state from which the stream resumes, or that it has delivered. */
  Copy copy;

  /**
   * The server cannot resume from the served state. The replica clears it when it serves the
   * result.
   */
  boolean reset;

  /** The copy comes from a snapshot that is not served yet. The replica clears it like reset. */
  boolean hasOwnSnapshot;

  /** The buffered parts of an incomplete snapshot or difference. */
  private final List<List<Frame.Definition>> parts = new ArrayList<>();

  /** A frame does not connect to the local state, so the next stream must begin with a snapshot. */
  static final class Gap extends IOException {
    private static final long serialVersionUID = 1;

    Gap(String message) {
      super("gap in the stream: " + message);
    }
  }

  Assembly(Copy from) {
    copy = from;
  }

  /** Continues from the served copy, if the other stream has brought that at least as far. */
  void catchUp(Copy served) {
    if (continues(served.epoch()) && copy.revision() <= served.revision()) {
      copy = served;
    }
  }

  /**
   * Applies a frame, and reports whether it completed a state. Unreadable definitions of a snapshot
   * keep their version in {@code served}.
   */
  boolean add(Frame frame, Environment served) throws IOException {
    if (frame instanceof Frame.Snapshot part) {
      return addSnapshot(part, served);
    } else if (frame instanceof Frame.Difference part) {
      return addDifference(part);
    } else if (frame instanceof Frame.Progress mark) {
      if (!continues(mark.epoch()) || !parts.isEmpty()) {
        throw new Gap("unexpected progress mark");
      }
      copy =
          new Copy(
              copy.environment(),
              copy.epoch(),
              Math.max(copy.revision(), mark.revision()),
              copy.changed(),
              copy.changedAt());
      return true;
    } else if (frame instanceof Frame.Reset) {
      copy = Copy.NONE;
      reset = true;
    }
    return false;
  }

  private boolean addSnapshot(Frame.Snapshot part, Environment served) throws IOException {
    if (part.epoch().isEmpty()) {
      throw new IOException("a snapshot has no epoch");
    }
    if (part.index() != parts.size()) {
      throw new IOException(
          "received snapshot part " + part.index() + ", expected part " + parts.size());
    }
    parts.add(part.records());
    if (part.last()) {
      Environment.Builder builder = Environment.EMPTY.edit();
      takeRecords().forEach((name, record) -> builder.update(name, record, served));
      copy =
          new Copy(
              builder.build(), part.epoch(), part.revision(), part.revision(), part.changedAt());
      hasOwnSnapshot = true;
    }
    return part.last();
  }

  private boolean addDifference(Frame.Difference part) throws IOException {
    // An overlap is harmless, because records carry whole definitions. Changes in a gap would be
    // lost.
    if (!continues(part.epoch()) || part.from() > copy.revision()) {
      throw new Gap(
          "received a difference from revision " + part.from() + " at revision " + copy.revision());
    }
    parts.add(part.upserts());
    if (part.more()) {
      return false;
    }
    if (part.to() <= copy.revision()) {
      parts.clear();
      return true;
    }
    Environment before = copy.environment();
    Environment.Builder builder = before.edit();
    for (Frame.MemberEdit edit : part.edits()) {
      if (edit.revision() > copy.revision()) {
        builder.put(applyEdit(before, edit));
      }
    }
    takeRecords().forEach((name, record) -> builder.update(name, record, before));
    part.removals().forEach(builder::remove);
    copy = new Copy(builder.build(), copy.epoch(), part.to(), part.to(), part.changedAt());
    return true;
  }

  private static Segment applyEdit(Environment environment, Frame.MemberEdit edit) throws Gap {
    Segment segment = environment.segment(edit.segment());
    if (segment != null
        && !environment.unreadable().containsKey(Environment.SEGMENT + segment.key)) {
      Segment edited = new Segment(segment, edit.remove(), edit.append());
      if (edited.included == edit.included()) {
        return edited;
      }
    }
    throw new Gap("an edit does not match segment " + Text.quote(edit.segment()));
  }

  private boolean continues(String epoch) {
    return !epoch.isEmpty() && epoch.equals(copy.epoch());
  }

  /**
   * Removes and decodes the buffered records; a withheld one is null. The pieces of a large body
   * may split a character.
   */
  private Map<String, String> takeRecords() throws IOException {
    List<Frame.Definition> all = parts.stream().flatMap(List::stream).toList();
    parts.clear();
    Map<String, String> records = new LinkedHashMap<>();
    ByteArrayOutputStream body = new ByteArrayOutputStream();
    for (int i = 0; i < all.size(); i++) {
      Frame.Definition piece = all.get(i);
      body.writeBytes(piece.body());
      if (!piece.more()) {
        records.put(piece.name(), piece.withheld() ? null : body.toString(StandardCharsets.UTF_8));
        body.reset();
      } else if (i + 1 == all.size() || !all.get(i + 1).name().equals(piece.name())) {
        throw new IOException("the record " + Text.quote(piece.name()) + " is truncated");
      }
    }
    return records;
  }
}

package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.internal.Environment;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Feeds a replica the frames of two streams, which both start at revision 5. */
class ReplicaTest {
  private final Replica replica =
      new Replica(new Events(new Log()), Options.builder().addr("127.0.0.1:1").build());
  private Assembly first;
  private Assembly second;

  @BeforeEach
  void openStreams() throws IOException {
    first = replica.begin();
    take(first, snapshot("e", 5));
    take(first, mark("e", 5));
    second = replica.begin();
  }

  private boolean take(Assembly stream, Frame frame) throws IOException {
    return replica.take(stream, frame, Clock.now(), stream == first);
  }

  private static Frame snapshot(String epoch, long revision) {
    byte[] body = "{\"key\": \"testers\", \"include\": [\"ann\"]}".getBytes(UTF_8);
    Frame.Definition segment =
        new Frame.Definition(Environment.SEGMENT + "testers", revision, body, false, false);
    return new Frame.Snapshot(epoch, revision, 0, 0, true, List.of(segment));
  }

  private static Frame mark(String epoch, long revision) {
    return new Frame.Progress(epoch, revision, 0, false, 0, 0, 0, 0);
  }

  /** Returns a difference whose only edit leaves the segment with this many keys. */
  private static Frame append(long from, long to, long revision, String key, int included) {
    Frame.MemberEdit edit =
        new Frame.MemberEdit("testers", revision, List.of(), List.of(key), included);
    return new Frame.Difference("e", from, to, 0, List.of(), List.of(), false, List.of(edit));
  }

  @Test
  void difference_ofTheSlowerStreamIsNotCompiledAgain() throws IOException {
    take(second, append(5, 6, 6, "bob", 2));
    take(second, append(6, 7, 7, "eve", 3));
    Environment served = replica.copy.environment();
    take(first, append(5, 6, 6, "bob", 2));
    take(first, append(6, 7, 7, "eve", 3));
    assertSame(served, replica.copy.environment());
    assertEquals(7, replica.copy.revision());
  }

  @Test
  void difference_thatOverlapsSkipsTheServedEdits() throws IOException {
    take(first, append(5, 6, 6, "bob", 2));
    Object served = replica.copy.environment().segment("testers");
    assertTrue(take(second, append(5, 8, 6, "bob", 2)));
    assertSame(served, replica.copy.environment().segment("testers"));
    assertEquals(8, replica.copy.revision());
  }

  @Test
  void snapshot_thatIsBehindIsKeptUntilItHasCaughtUp() throws IOException {
    assertFalse(take(second, snapshot("e", 3)));
    Environment own = second.copy.environment();
    assertFalse(take(second, mark("e", 4)));
    assertEquals(5, replica.copy.revision());
    assertTrue(take(second, mark("e", 5)));
    assertSame(own, replica.copy.environment());
  }

  @Test
  void secondStream_cannotChangeTheHistory() throws IOException {
    take(second, snapshot("other", 9));
    assertThrows(IOException.class, () -> take(second, mark("other", 9)));
    assertEquals("e", replica.copy.epoch());
  }
}

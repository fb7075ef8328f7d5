package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.github.hoistflags.internal.Flag;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReadAheadTest {
  private static final String ON = "\"enabled\":true,\"default\":{\"variant\":\"on\"}";
  private static final String KILLED =
      "\"enabled\":true,\"default\":{\"variant\":\"off\",\"label\":\"kill\"}";
  private static final String DISABLED = "\"enabled\":false,\"default\":{\"variant\":\"on\"}";

  private static Frame.Definition flag(String key, String state, long revision) {
    String variants = "[{\"key\":\"on\",\"value\":true},{\"key\":\"off\",\"value\":false}]";
    String body =
        "{\"key\":\"%s\",\"type\":\"boolean\",\"off\":\"off\",\"variants\":%s,%s}"
            .formatted(key, variants, state);
    return new Frame.Definition(key, revision, body.getBytes(UTF_8), false, false);
  }

  private static Frame change(long from, long to, Frame.Definition... records) {
    return new Frame.Difference("e", from, to, 0, List.of(records), List.of(), false, List.of());
  }

  private static Frame snapshot(long revision) {
    return new Frame.Snapshot("e", revision, 0, 0, true, List.of(flag("checkout", ON, revision)));
  }

  private static String state(Replica replica) {
    Flag flag = replica.evaluated.flag("checkout");
    return (flag.isKilled() || flag.isDisabled() ? "off" : "on") + "@" + replica.copy.revision();
  }

  /**
   * Lets the frames arrive behind a change that rewrites "checkout" at revision 6. Returns the
   * state of that flag before any of them is applied, and after each.
   */
  private static String states(Frame... behind) throws IOException, InterruptedException {
    Events events = new Events(new Log());
    Replica replica = new Replica(events, Options.builder().addr("127.0.0.1:1").build());
    Assembly assembly = replica.begin();
    replica.take(assembly, snapshot(5), Clock.now(), true);
    replica.take(assembly, new Frame.Progress("e", 5, 0, false, 0, 0, 0, 0), Clock.now(), true);
    List<Frame> all = new ArrayList<>(List.of(change(5, 6, flag("checkout", ON, 6))));
    all.addAll(List.of(behind));
    Iterator<Frame> remaining = all.iterator();
    CountDownLatch arrived = new CountDownLatch(1);
    ReadAhead.Source source =
        () -> {
          if (remaining.hasNext()) {
            return new ReadAhead.Arrival(remaining.next(), Clock.now());
          }
          arrived.countDown();
          throw new IOException("ended");
        };
    Workers workers = new Workers(events);
    try (ReadAhead frames = new ReadAhead(source, replica, workers)) {
      arrived.await();
      List<String> states = new ArrayList<>(List.of(state(replica)));
      for (int i = 0; i < all.size(); i++) {
        ReadAhead.Arrival arrival = frames.next();
        frames.applied(replica.take(assembly, arrival.frame(), arrival.sentAt(), true));
        states.add(state(replica));
      }
      assertEquals("ended", assertThrows(IOException.class, () -> frames.next()).getMessage());
      return String.join(" ", states);
    } finally {
      workers.stop();
    }
  }

  @Test
  void kill_overtakesAndOutlastsEarlierChanges() throws Exception {
    assertEquals(
        "off@5 off@6 off@7 on@8",
        states(change(6, 7, flag("checkout", KILLED, 7)), change(7, 8, flag("checkout", ON, 8))));
    assertEquals(
        "off@5 off@6 off@8",
        states(change(6, 8, flag("checkout", KILLED, 7), flag("other", ON, 8))));
  }

  @Test
  void kill_overtakesALargeChangeInTheSameDifference() throws Exception {
    List<Frame.Definition> many =
        IntStream.range(0, 2000).mapToObj(i -> flag("other" + i, ON, 7)).toList();
    Frame first = new Frame.Difference("e", 6, 8, 0, many, List.of(), true, List.of());
    assertEquals(
        "off@5 off@6 off@6 off@8", states(first, change(6, 8, flag("checkout", KILLED, 8))));
    assertEquals("on@5 on@6 on@6 off@8", states(first, change(6, 8, flag("checkout", KILLED, 7))));
  }

  @Test
  void disable_overtakesOnlyIfItSplitsNoChange() throws Exception {
    assertEquals("off@5 off@6 off@7", states(change(6, 7, flag("checkout", DISABLED, 7))));
    assertEquals(
        "on@5 on@6 off@7",
        states(change(6, 7, flag("checkout", DISABLED, 7), flag("other", ON, 7))));
  }

  @Test
  void kill_ofAnotherHistoryOrAnIncludedRevisionIsNotServed() throws Exception {
    assertEquals("on@5 on@6 on@6", states(change(2, 3, flag("checkout", KILLED, 3))));
    assertEquals(
        "on@5 on@6 on@6 on@6 on@6",
        states(new Frame.Reset(), snapshot(8), change(8, 9, flag("checkout", KILLED, 9))));
  }
}

package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Value;
import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Tests what is specific to Java. The contract tests cover the behaviour that all SDKs share. */
class HoistClientTest {
  private static final String EXPERIMENT =
      """
      {"key": "button", "enabled": true, "clientVisible": true, "variants": [{"key": "a", "value": "</script>"}],
       "default": {"label": "experiment/colour", "split": {"weights": [{"variant": "a", "weight": 100000}]}}}""";
  private static final String DEPENDENT =
      """
      {"key": "limit", "enabled": true, "variants": [{"key": "high", "value": 1000}],
       "prerequisites": [{"flag": "button", "variants": ["a"]}], "default": {"variant": "high"}}""";

  private final Log log = new Log();
  private final Counter counter = new Counter(true);
  private final Context user = Context.builder("user-1").set("plan", "pro").build();
  private Tracker tracker;

  /** Returns a client that counts and queues exposures, but has no server. */
  private HoistClient client(Options.Builder builder) {
    Options options = new Options(builder.logger(log));
    Events events = new Events(log);
    Replica replica = new Replica(events, options);
    Environment environment =
        Environment.EMPTY.edit().put("button", EXPERIMENT).put("limit", DEPENDENT).build();
    replica.restore(new Copy(environment, "epoch", 1, 1, 0), 0, true);
    tracker = new Tracker(replica, events, null, options);
    Backend backend =
        new Backend() {
          @Override
          public void record(Flag flag, Result result, Value context) {
            tracker.expose(flag, result, context);
          }

          @Override
          public void close() {}
        };
    return new HoistClient(options, events, replica, backend, counter);
  }

  @Test
  void getters_allocateNothingWhileCountingAndExposing() {
    HoistClient client = client(Options.builder());
    ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    long least = Long.MAX_VALUE;
    for (int i = 0; i < 10; i++) {
      long before = threads.getCurrentThreadAllocatedBytes();
      client.getString("button", "", user);
      client.getInt("limit", 5000, user);
      client.getLong("limit", 5000, user);
      client.getDouble("limit", 0.5, user);
      least = Math.min(least, threads.getCurrentThreadAllocatedBytes() - before);
    }
    assertEquals(0, least);
    assertEquals(
        Set.of(new Counter.Count("button", "a", 10), new Counter.Count("limit", "high", 30)),
        Set.copyOf(counter.take().get(0).counts()));
    tracker.reportUnsent();
    assertEquals(
        List.of("hoist: 1 experiment events were not sent before the client was closed"),
        log.lines);
  }

  @Test
  void getters_exposeNoPrerequisiteAfterATypeMismatch() {
    HoistClient client = client(Options.builder());
    client.getString("limit", "", user);
    assertTrue(tracker.reportUnsent());
    client.getInt("limit", 0, user);
    assertFalse(tracker.reportUnsent());
  }

  @Test
  void counter_losesNothingWhileReportsAreTaken() {
    HoistClient client = client(Options.builder());
    CompletableFuture<?>[] threads = new CompletableFuture<?>[4];
    Arrays.setAll(
        threads,
        i ->
            CompletableFuture.runAsync(
                () -> {
                  for (int n = 0; n < 20_000; n++) {
                    client.getInt("limit", 0, user);
                    client.getInt("unknown-" + n % 150, 0, user);
                  }
                },
                task -> new Thread(task).start()));
    long known = 0;
    long unknown = 0;
    for (boolean done = false; !done; ) {
      done = CompletableFuture.allOf(threads).isDone();
      for (Counter.Part part : counter.take()) {
        known += part.counts().stream().mapToLong(Counter.Count::count).sum();
        unknown +=
            part.dropped() + part.unknown().values().stream().mapToLong(count -> count).sum();
        assertTrue(part.unknown().size() <= 100);
      }
    }
    assertEquals(80_000, known);
    assertEquals(
        80_000,
        unknown
            + counter.take().stream()
                .flatMap(part -> part.unknown().values().stream())
                .mapToLong(count -> count)
                .sum());
  }

  @Test
  void counter_inspectsAReusedContextForEveryReport() {
    HoistClient client = client(Options.builder());
    for (int report = 0; report < 2; report++) {
      client.getInt("limit", 0, user);
      Counter.Part part = counter.take().get(0);
      assertEquals(
          Map.of("targetingKey", List.of("string"), "plan", List.of("string")), part.attributes());
      assertEquals(List.of("{\"targetingKey\":\"user-1\",\"plan\":\"pro\"}"), part.contexts());
    }
  }

  @Test
  void getters_surviveNullsAndFailingHooks() {
    List<Object> seen = new ArrayList<>();
    HoistClient client =
        client(
            Options.builder()
                .addHook(
                    details -> {
                      throw new IllegalStateException("broken");
                    })
                .addHook(details -> seen.add(details.value())));
    assertEquals(7, client.getInt(null, 7, null));
    assertNull(client.getString("button", null, null));
    assertEquals(
        ErrorCode.INVALID_CONTEXT,
        client.getIntDetails("limit", 8, Context.from(Map.of("targetingKey", 1.5))).errorCode());
    client.track(null, null, Double.NaN);
    assertEquals(Arrays.asList(7, null, 8), seen);
    assertEquals(1, log.lines.stream().filter(line -> line.contains("a hook failed")).count());
  }

  @Test
  void getters_warnOnceOfAnUnsupportedAttribute() {
    HoistClient client = client(Options.builder());
    Context context = Context.builder("user-1").set("cart", new Object()).build();
    assertEquals(1000, client.getInt("limit", 0, context));
    assertEquals(1000, client.getInt("limit", 0, context));
    assertEquals(1, log.lines.size());
    assertTrue(
        log.lines.get(0).contains("\"cart\" is ignored: the type java.lang.Object"),
        log.lines::toString);
  }

  @Test
  void getters_convertNumbersOnlyWithoutLoss() {
    HoistClient client =
        new TestFlags()
            .set("whole", 3.0)
            .set("half", 0.5)
            .set("large", 1L << 40)
            .set("huge", 1e19)
            .client();
    assertEquals(3, client.getInt("whole", -1, user));
    assertEquals(-1, client.getInt("half", -1, user));
    assertEquals(-1, client.getInt("large", -1, user));
    assertEquals(1L << 40, client.getLong("large", -1, user));
    assertEquals(ErrorCode.TYPE_MISMATCH, client.getLongDetails("huge", -1, user).errorCode());
    assertEquals(0x1p40, client.getDouble("large", -1, user));
    assertEquals("none", client.getString("whole", "none", user));
  }

  @Test
  void clientFlags_cannotEndAScriptElement() {
    String json = client(Options.builder()).clientFlags(user).orElseThrow();
    assertFalse(json.contains("<"), json);
    assertEquals(
        "</script>",
        Fields.of("the result", Json.parse(json)).objects("flags").get(0).text("value"));
  }
}

package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class TestFlagsTest {
  @Test
  void define_appliesRulesAndAnnouncesDependentFlags() throws InterruptedException {
    TestFlags flags =
        new TestFlags()
            .set("other", true)
            .define(
                """
        {"key": "beta", "enabled": true, "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
         "rules": [{"id": "staff", "if": [{"operator": "segment", "values": ["staff"]}], "then": {"variant": "on"}}],
         "default": {"variant": "off"}}""");
    BlockingQueue<Event> events = new LinkedBlockingQueue<>();
    flags.client().addListener(events::add);
    Context ann = Context.of("ann");
    assertFalse(flags.client().getBoolean("beta", true, ann));
    flags.defineSegment("{\"key\": \"staff\", \"include\": [\"ann\"]}");
    assertTrue(flags.client().getBoolean("beta", false, ann));
    flags.remove("other").client().track("purchase", ann, 20);

    for (String expected : List.of("READY", "CHANGED [beta]", "CHANGED [other]")) {
      assertEquals(expected, String.valueOf(events.poll(1, TimeUnit.MINUTES)));
    }
    assertEquals(List.of("off", "on"), flags.evaluations().stream().map(Details::variant).toList());
    assertEquals(
        List.of(new TestFlags.Tracked("purchase", Context.of("ann"), 20)), flags.tracked());
  }

  @Test
  void define_rejectsMistakes() {
    TestFlags flags = new TestFlags();
    assertThrows(
        IllegalArgumentException.class,
        () -> flags.define("{\"key\": \"a\", \"enable\": true, \"variants\": []}"));
    assertThrows(IllegalArgumentException.class, () -> flags.set("a", List.of()));
    assertThrows(IllegalArgumentException.class, () -> flags.set("a", Map.of("b", new Object())));
  }
}

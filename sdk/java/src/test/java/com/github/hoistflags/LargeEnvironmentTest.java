package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;

import com.github.hoistflags.internal.Environment;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** In a large environment, flags are checked on arrival and compiled again on first use. */
class LargeEnvironmentTest {
  private static final Context USER = Context.builder("user-1").build();

  private final Environment before = largeEnvironment();

  private static String flag(String key, String variant, String fields) {
    return """
        {"key": "%s", "enabled": true, "off": "off", "default": {"variant": "%s"}%s,
         "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}]}"""
        .formatted(key, variant, fields);
  }

  private static Environment largeEnvironment() {
    Environment.Builder builder = Environment.EMPTY.edit();
    for (int i = 0; i < 2000; i++) {
      builder.put("other-" + i, flag("other-" + i, "on", ""));
    }
    return builder
        .put("base", flag("base", "on", ", \"metadata\": {\"team\": \"payments\"}"))
        .put(
            "checkout",
            flag(
                "checkout",
                "on",
                ", \"prerequisites\": [{\"flag\": \"base\", \"variants\": [\"on\"]}]"))
        .build();
  }

  private static HoistClient client(Environment environment) {
    Options options = new Options(Options.builder());
    Events events = new Events(new Log());
    Replica replica = new Replica(events, options);
    replica.restore(new Copy(environment, "epoch", 1, 1, 0), 0, true);
    return new HoistClient(options, events, replica, () -> {}, null);
  }

  @Test
  void getters_compileAFlagAndItsPrerequisiteOnce() {
    assertEquals(true, client(before).getBoolean("checkout", false, USER));
    assertEquals("payments", before.flag("base").metadata.get("team"));
    assertSame(before.flag("base"), before.edit().build().flag("base"));
  }

  @Test
  void change_reachesUnusedDependents() {
    Environment after = before.edit().update("base", flag("base", "off", ""), before).build();
    assertEquals(List.of("base", "checkout"), after.changedSince(before));
    assertEquals(false, client(after).getBoolean("checkout", true, USER));
  }

  @Test
  void unreadableFlag_isKnownBeforeUseAndKeepsItsLastDefinition() {
    Environment after = before.edit().update("base", flag("base", "absent", ""), before).build();
    assertEquals(Set.of("base"), after.unreadable().keySet());
    assertEquals(true, client(after).getBoolean("base", false, USER));
  }
}

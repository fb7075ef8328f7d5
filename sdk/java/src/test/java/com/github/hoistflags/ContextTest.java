package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ContextTest {
  @Test
  void set_convertsCommonTypes() {
    Map<Object, Object> expected = new HashMap<>();
    expected.put(0.1f, 0.1);
    expected.put((short) 7, 7L);
    expected.put(new BigDecimal("19.90"), 19.9);
    expected.put(Long.MIN_VALUE, BigInteger.valueOf(Long.MIN_VALUE));
    expected.put(TimeUnit.DAYS, "DAYS");
    expected.put(OffsetDateTime.parse("2024-02-29T10:00+01:00"), "2024-02-29T10:00:00+01:00");
    expected.put(
        ZonedDateTime.parse("2024-02-29T10:00+01:00[Europe/Paris]"), "2024-02-29T10:00:00+01:00");
    expected.put(new Date(0), "1970-01-01T00:00:00Z");
    expected.put(Locale.CANADA_FRENCH, "fr-CA");
    expected.put(new int[] {1, 2}, List.of(1L, 2L));
    expected.put(Optional.of(Set.of('a')), List.of("a"));
    expected.put(Optional.empty(), null);
    expected.put(Map.of(1, true), Map.of("1", true));
    expected.put("half \ud83d", "half \ufffd");
    expected.forEach(
        (given, want) -> {
          Context context = Context.builder(null).set("a", given).build();
          assertEquals(want, context.get("a"));
          assertNull(context.problem);
        });
  }

  @Test
  void set_replacesRemovesAndCopies() {
    List<String> roles = new ArrayList<>(List.of("admin"));
    Context.Builder builder = Context.builder("user-1");
    IntStream.range(0, 20).forEach(i -> builder.set("a" + i, i));
    builder.set("roles", roles);
    IntStream.range(0, 20).forEach(i -> builder.set("a" + i, null));
    Context context = builder.set("targetingKey", "user-2").build();
    roles.clear();
    builder.set("roles", 1);
    assertEquals(
        Context.from(Map.of("targetingKey", "user-2", "roles", List.of("admin"))), context);
  }

  @Test
  void set_leavesOutACyclicValue() {
    List<Object> cycle = new ArrayList<>();
    cycle.addAll(List.of(cycle, cycle));
    Context context = Context.builder("user-1").set("cycle", cycle).build();
    assertEquals("Context[targetingKey]", context.toString());
    assertTrue(context.problem.contains("cyclic"), context.problem);
  }
}

package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class CounterTest {
  @Test
  void take_reportsTheAttributesOfEveryShapeInEveryInterval() {
    Counter counter = new Counter(false);
    for (int interval = 0; interval < 2; interval++) {
      for (int i = 0; i < 100; i++) {
        counter.countUnknown("flag", Context.from(Map.of("age", i)));
      }
      counter.countUnknown("flag", Context.from(Map.of("age", "30")));
      counter.countUnknown("flag", Context.from(Map.of("beta", true)));
      var attributes = counter.take().get(0).attributes();
      assertEquals(Set.of("age", "beta"), attributes.keySet());
      assertEquals(Set.of("number", "string"), Set.copyOf(attributes.get("age")));
    }
  }
}

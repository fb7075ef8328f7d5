package com.github.hoistflags.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;

class RuleTableTest {
  /** These are on both sides of the limits of StringLists' inline form. */
  private static final List<String> WORDS =
      List.of(
          "",
          "\0",
          "a",
          "a\0",
          "é",
          "12345678",
          "123456789",
          "123456789012345",
          "123456789012346",
          "1234567890123456");

  @Test
  void evaluate_servesTheFirstMatchingRuleThatDoesNotFallThrough() {
    Random random = new Random(1);
    Map<String, Object> fallThrough =
        Map.of("split", Map.of("by", "id", "weights", List.of(Map.of("weight", 100_000))));
    int decidedByKey = 0;
    for (int round = 0; round < 500; round++) {
      Map<String, Object> context = new HashMap<>(Map.of("id", "user"));
      Map<String, String> chosen = Map.of("targetingKey", pick(random), "b", pick(random));
      chosen.forEach(
          (name, word) -> context.put(name, random.nextInt(4) == 0 ? List.of(word) : word));
      List<Object> rules = new ArrayList<>();
      String expected = null;
      for (int i = 0; i < 6; i++) {
        String attribute = random.nextInt(4) == 0 ? "b" : "targetingKey";
        List<String> values = List.of(pick(random), pick(random));
        boolean serves = random.nextInt(4) > 0;
        rules.add(
            Map.of(
                "id",
                "rule-" + i,
                "then",
                serves ? Map.of("variant", "on") : fallThrough,
                "if",
                List.of(Map.of("attribute", attribute, "operator", "in", "values", values))));
        expected =
            expected == null && serves && values.contains(chosen.get(attribute))
                ? "rule-" + i
                : expected;
      }
      Flag flag =
          new Flag(
              Json.write(
                  Map.of(
                      "key",
                      "f",
                      "enabled",
                      true,
                      "variants",
                      List.of(Map.of("key", "on")),
                      "rules",
                      rules,
                      "default",
                      Map.of("variant", "on"))));
      Value value = Value.of(context);
      Result result = flag.decide(value, null);
      assertEquals(expected, result.ruleId, flag.record + context);
      Result listed = flag.decideByKey(value.keyHead(), value.keyTail());
      if (listed != null) {
        assertSame(result, listed, flag.record + context);
        decidedByKey++;
      }
    }
    assertTrue(decidedByKey > 50, "decided by key: " + decidedByKey);
  }

  private static String pick(Random random) {
    return WORDS.get(random.nextInt(WORDS.size()));
  }
}

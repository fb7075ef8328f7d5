package com.github.hoistflags.bench;

import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
import java.util.List;
import java.util.Map;

/** Follows a real server. */
final class HoistSdk implements Sdk {
  private final HoistClient client;
  private final Context[] contexts =
      Workload.USERS.stream()
          .map(key -> Context.builder(key).set("country", "NL").set("plan", "pro").build())
          .toArray(Context[]::new);

  HoistSdk(boolean reportUse) {
    client =
        HoistClient.open(
            Options.builder()
                .addr(System.getProperty("hoist.addr"))
                .token(System.getProperty("hoist.token"))
                .reportUse(reportUse)
                .build());
  }

  static String definitions() {
    Map<String, ?> common =
        Map.of(
            "type",
            "boolean",
            "enabled",
            true,
            "off",
            "off",
            "default",
            Map.of("variant", "off"),
            "variants",
            List.of(Map.of("key", "on", "value", true), Map.of("key", "off", "value", false)));
    List<?> weights =
        List.of(
            Map.of("variant", "on", "weight", 50_000), Map.of("variant", "off", "weight", 50_000));
    return Workload.json(
        Map.of(
            "flags",
            Workload.flags(
                "key",
                common,
                List.of(
                    Map.of("default", Map.of("variant", "on")),
                    Map.of(
                        "rules",
                        Workload.perCountry(country -> rule(country, "country", List.of(country)))),
                    Map.of("default", Map.of("split", Map.of("weights", weights))),
                    Map.of("rules", List.of(rule("listed", "targetingKey", Workload.LISTED)))))));
  }

  private static Object rule(String id, String attribute, List<String> values) {
    return Map.of(
        "id",
        id,
        "if",
        List.of(Map.of("attribute", attribute, "operator", "in", "values", values)),
        "then",
        Map.of("variant", "on"));
  }

  @Override
  public boolean evaluate(String flag, int user) {
    return client.getBoolean(flag, false, contexts[user]);
  }

  @Override
  public void close() {
    client.close();
  }
}

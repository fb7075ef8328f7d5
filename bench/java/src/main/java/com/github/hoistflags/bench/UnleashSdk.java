package com.github.hoistflags.bench;

import io.getunleash.DefaultUnleash;
import io.getunleash.Unleash;
import io.getunleash.UnleashContext;
import io.getunleash.util.UnleashConfig;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Starts from bootstrap data, and sends no metrics. */
final class UnleashSdk implements Sdk {
  private final Unleash client;
  private final UnleashContext[] contexts =
      Workload.USERS.stream()
          .map(
              key ->
                  UnleashContext.builder()
                      .userId(key)
                      .addProperty("country", "NL")
                      .addProperty("plan", "pro")
                      .build())
          .toArray(UnleashContext[]::new);

  UnleashSdk(Path folder) {
    Map<String, ?> rollout =
        Map.of(
            "name",
            "flexibleRollout",
            "parameters",
            Map.of("rollout", "50", "stickiness", "userId", "groupId", "split"));
    var flags =
        Workload.flags(
            "name",
            Map.of("enabled", true),
            List.of(
                Map.of("strategies", List.of()),
                Map.of(
                    "strategies",
                    Workload.perCountry(country -> strategy("country", List.of(country)))),
                Map.of("strategies", List.of(rollout)),
                Map.of("strategies", List.of(strategy("userId", Workload.LISTED)))));
    String json = Workload.json(Map.of("version", 2, "features", flags));
    // It requires a URL, but does not use it without polling and metrics.
    client =
        new DefaultUnleash(
            UnleashConfig.builder()
                .appName("bench")
                .unleashAPI(System.getProperty("hoist.addr"))
                .disablePolling()
                .disableMetrics()
                .backupFile(folder.resolve("unleash.json").toString())
                .toggleBootstrapProvider(() -> Optional.of(json))
                .build());
  }

  private static Object strategy(String attribute, List<String> values) {
    return Map.of(
        "name",
        "default",
        "constraints",
        List.of(Map.of("contextName", attribute, "operator", "IN", "values", values)));
  }

  @Override
  public boolean evaluate(String flag, int user) {
    return client.isEnabled(flag, contexts[user]);
  }

  @Override
  public void close() {
    client.shutdown();
  }
}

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

  UnleashSdk(Path folder, String addr) {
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
                Map.of("strategies", List.of(strategy("userId", Workload.MEMBERS)))));
    String json = Workload.json(Map.of("version", 2, "features", flags));
    // It requires a URL, but does not use it without polling and metrics.
    client =
        new DefaultUnleash(
            UnleashConfig.builder()
                .appName("bench")
                .unleashAPI(addr)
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

  private static UnleashContext newContext(String user) {
    return UnleashContext.builder()
        .userId(user)
        .addProperty("plan", "pro")
        .addProperty("country", "NL")
        .addProperty("age", "30")
        .addProperty("beta", "true")
        .build();
  }

  @Override
  public List<Row> rows() {
    return List.of(
        Row.reused("Unleash", UnleashSdk::newContext, client::isEnabled),
        Row.perCall("Unleash", UnleashSdk::newContext, client::isEnabled));
  }

  @Override
  public void close() {
    client.shutdown();
  }
}

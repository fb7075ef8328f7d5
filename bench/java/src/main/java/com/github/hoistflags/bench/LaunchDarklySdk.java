package com.github.hoistflags.bench;

import com.launchdarkly.sdk.LDContext;
import com.launchdarkly.sdk.server.Components;
import com.launchdarkly.sdk.server.LDClient;
import com.launchdarkly.sdk.server.LDConfig;
import com.launchdarkly.sdk.server.integrations.FileData;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Reads its flags from a file, and records no events. */
final class LaunchDarklySdk implements Sdk {
  private final LDClient client;
  private final LDContext[] contexts =
      Workload.USERS.stream()
          .map(key -> LDContext.builder(key).set("country", "NL").set("plan", "pro").build())
          .toArray(LDContext[]::new);

  LaunchDarklySdk(Path folder) throws IOException {
    Map<String, ?> common =
        Map.of(
            "on",
            true,
            "salt",
            "salt",
            "variations",
            List.of(true, false),
            "fallthrough",
            Map.of("variation", 1));
    List<?> weights =
        List.of(Map.of("variation", 0, "weight", 50_000), Map.of("variation", 1, "weight", 50_000));
    var flags =
        Workload.flags(
            "key",
            common,
            List.of(
                Map.of("fallthrough", Map.of("variation", 0)),
                Map.of("rules", Workload.perCountry(LaunchDarklySdk::rule)),
                Map.of("fallthrough", Map.of("rollout", Map.of("variations", weights))),
                Map.of("targets", List.of(Map.of("variation", 0, "values", Workload.LISTED)))));
    Path file =
        Files.writeString(
            folder.resolve("launchdarkly.json"),
            Workload.json(Map.of("flags", Workload.byKey(flags))));
    client =
        new LDClient(
            "bench",
            new LDConfig.Builder()
                .dataSource(FileData.dataSource().filePaths(file))
                .events(Components.noEvents())
                .diagnosticOptOut(true)
                .logging(Components.noLogging())
                .build());
  }

  private static Object rule(String country) {
    return Map.of(
        "id",
        country,
        "variation",
        0,
        "clauses",
        List.of(Map.of("attribute", "country", "op", "in", "values", List.of(country))));
  }

  @Override
  public boolean evaluate(String flag, int user) {
    return client.boolVariation(flag, contexts[user], false);
  }

  @Override
  public void close() throws IOException {
    client.close();
  }
}

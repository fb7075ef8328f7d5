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
                Map.of("rules", Workload.perCountry(country -> rule("country", "in", country))),
                Map.of("fallthrough", Map.of("rollout", Map.of("variations", weights))),
                Map.of("rules", List.of(rule("", "segmentMatch", "members")))));
    Path file =
        Files.writeString(
            folder.resolve("launchdarkly.json"),
            Workload.json(
                Map.of(
                    "flags",
                    Workload.byKey(flags),
                    "segments",
                    Map.of("members", Map.of("key", "members", "included", Workload.MEMBERS)))));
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

  private static Object rule(String attribute, String operator, String value) {
    return Map.of(
        "id",
        value,
        "variation",
        0,
        "clauses",
        List.of(Map.of("attribute", attribute, "op", operator, "values", List.of(value))));
  }

  private boolean evaluate(String flag, LDContext context) {
    return client.boolVariation(flag, context, false);
  }

  private static LDContext newContext(String user) {
    return LDContext.builder(user)
        .set("plan", "pro")
        .set("country", "NL")
        .set("age", 30)
        .set("beta", true)
        .build();
  }

  @Override
  public List<Row> rows() {
    return List.of(
        Row.reused("LaunchDarkly", LaunchDarklySdk::newContext, this::evaluate),
        Row.perCall("LaunchDarkly", LaunchDarklySdk::newContext, this::evaluate));
  }

  @Override
  public void close() throws IOException {
    client.close();
  }
}

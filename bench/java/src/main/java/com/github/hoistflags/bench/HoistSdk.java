package com.github.hoistflags.bench;

import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.Options;
import com.github.hoistflags.openfeature.HoistProvider;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** Follows a real server, with default settings and a running rollout. */
final class HoistSdk implements Sdk {
  private final HoistClient client;

  HoistSdk(Path folder, String addr) throws IOException, InterruptedException {
    client = HoistClient.open(Options.builder().addr(addr).build());
    label(); // The rollout counts requests only if a client has announced them.
    client.flush(Duration.ofSeconds(10));
    Process start =
        command(folder, "rollout", "start", Workload.ROLLING, "--hold=24h", "--addr", addr).start();
    if (start.waitFor() != 0) {
      throw new IOException(start.errorReader().readAllAsString());
    }
    while (label() == null) {
      Thread.sleep(10);
    }
    if (!label().endsWith("+requests")) {
      throw new IllegalStateException("the rollout does not count requests");
    }
  }

  static ProcessBuilder command(Path home, String... arguments) {
    ProcessBuilder command = new ProcessBuilder(arguments);
    command.command().addFirst(System.getenv("HOIST_BINARY"));
    command.environment().clear();
    command.environment().put("HOME", home.toString());
    return command;
  }

  private String label() {
    return client.countRequest(
        () -> client.getBooleanDetails(Workload.ROLLING, false, Context.of("ann")).label());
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
            "segments",
            List.of(Map.of("key", "members", "include", Workload.MEMBERS)),
            "flags",
            Workload.flags(
                "key",
                common,
                List.of(
                    Map.of("default", Map.of("variant", "on")),
                    Map.of(
                        "rules",
                        Workload.perCountry(
                            country ->
                                rule(
                                    country,
                                    Map.of(
                                        "attribute",
                                        "country",
                                        "operator",
                                        "in",
                                        "values",
                                        List.of(country))))),
                    Map.of("default", Map.of("split", Map.of("weights", weights))),
                    Map.of(
                        "rules",
                        List.of(
                            rule(
                                "members",
                                Map.of("operator", "segment", "values", List.of("members")))))))));
  }

  private static Object rule(String id, Map<String, ?> clause) {
    return Map.of("id", id, "if", List.of(clause), "then", Map.of("variant", "on"));
  }

  private static Context newContext(String user) {
    return Context.builder(user)
        .set("plan", "pro")
        .set("country", "NL")
        .set("age", 30)
        .set("beta", true)
        .build();
  }

  private boolean evaluate(String flag, Context context) {
    return client.getBoolean(flag, false, context);
  }

  /** Returns the row whose rounds have the scope that the servlet filter opens too. */
  Row inRequest() {
    return new Row(
        "hoist",
        "new, in a request",
        Row.perCall("hoist", HoistSdk::newContext, this::evaluate).call(),
        round -> client.countRequest(round::run));
  }

  @Override
  public List<Row> rows() {
    return List.of(
        Row.reused("hoist", HoistSdk::newContext, this::evaluate),
        Row.perCall("hoist", HoistSdk::newContext, this::evaluate),
        inRequest(),
        Row.throughOpenFeature("hoist", new HoistProvider(client)));
  }

  @Override
  public void close() {
    client.close();
  }
}

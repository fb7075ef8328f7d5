package com.github.hoistflags.bench;

import com.google.gson.JsonObject;
import com.sun.net.httpserver.HttpServer;
import growthbook.sdk.java.multiusermode.GrowthBookClient;
import growthbook.sdk.java.multiusermode.configurations.Options;
import growthbook.sdk.java.multiusermode.configurations.UserContext;
import growthbook.sdk.java.repository.FeatureRefreshStrategy;
import growthbook.sdk.java.sandbox.CacheMode;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/** The multi-user client, without callbacks. It loads its flags only over HTTP. */
final class GrowthBookSdk implements Sdk {
  private final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
  private final GrowthBookClient client;

  GrowthBookSdk() throws IOException {
    var flags =
        Workload.flags(
            "key",
            Map.of("defaultValue", false),
            List.of(
                Map.of("defaultValue", true),
                Map.of(
                    "rules",
                    Workload.perCountry(
                        country -> Map.of("condition", Map.of("country", country), "force", true))),
                Map.of("rules", List.of(Map.of("coverage", 0.5, "hashVersion", 2, "force", true))),
                Map.of(
                    "rules",
                    List.of(
                        Map.of(
                            "condition",
                            Map.of("id", Map.of("$in", Workload.MEMBERS)),
                            "force",
                            true)))));
    byte[] body =
        Workload.json(Map.of("features", Workload.byKey(flags))).getBytes(StandardCharsets.UTF_8);
    server.createContext(
        "/",
        exchange -> {
          exchange.sendResponseHeaders(200, body.length);
          exchange.getResponseBody().write(body);
          exchange.close();
        });
    server.start();
    client =
        new GrowthBookClient(
            Options.builder()
                .apiHost("http://127.0.0.1:" + server.getAddress().getPort())
                .clientKey("bench")
                .refreshStrategy(FeatureRefreshStrategy.STALE_WHILE_REVALIDATE)
                .swrTtlSeconds(3600)
                .cacheMode(CacheMode.NONE)
                .build());
    client.initialize();
  }

  private static UserContext newContext(String user) {
    JsonObject attributes = new JsonObject();
    attributes.addProperty("id", user);
    attributes.addProperty("plan", "pro");
    attributes.addProperty("country", "NL");
    attributes.addProperty("age", 30);
    attributes.addProperty("beta", true);
    return UserContext.builder().attributes(attributes).build();
  }

  @Override
  public List<Row> rows() {
    return List.of(
        Row.reused("GrowthBook", GrowthBookSdk::newContext, client::isOn),
        Row.perCall("GrowthBook", GrowthBookSdk::newContext, client::isOn));
  }

  @Override
  public void close() {
    client.shutdown();
    server.stop(0);
  }
}

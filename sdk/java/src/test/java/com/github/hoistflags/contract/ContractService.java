package com.github.hoistflags.contract;

import com.github.hoistflags.Context;
import com.github.hoistflags.Details;
import com.github.hoistflags.Event;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistException;
import com.github.hoistflags.Options;
import com.github.hoistflags.Status;
import com.github.hoistflags.TestFlags;
import com.github.hoistflags.WhenStale;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.openfeature.HoistProvider;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/** The test service of sdk/spec/contract.md. Apart from its JSON, it uses only the public API. */
public final class ContractService {
  private HoistClient client;
  private TestFlags testFlags;
  private final Map<String, Job> jobs = new HashMap<>();

  private record Job(
      CompletableFuture<String> outcome, CompletableFuture<Map<String, ?>> response) {}

  private ContractService() {}

  public static void main(String[] arguments) throws IOException {
    ContractService service = new ContractService();
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      try {
        print(service.handle(Fields.of("a request", Json.parse(line))));
      } catch (HoistException | IllegalArgumentException e) {
        print(Map.of("error", e.getMessage()));
      }
    }
    // The client is not closed: its shutdown hook must send the last reports.
  }

  private static synchronized void print(Map<String, ?> message) {
    System.out.writeBytes((Json.write(message) + "\n").getBytes(StandardCharsets.UTF_8));
    System.out.flush();
  }

  private Map<String, ?> handle(Fields request) {
    Context context = contextOf(request);
    switch (request.text("op")) {
      case "start" -> start(request.object("options"));
      case "ready" -> client.waitReady();
      case "waitCurrent" -> client.waitCurrent(Duration.ofMillis(request.integer("timeoutMs")));
      case "track" -> client.track(request.text("event"), context, number(request, "value"));
      case "set" -> testFlags.set(request.text("flag"), request.map().get("serve"));
      case "cycleProvider" -> {
        HoistProvider provider = new HoistProvider(client);
        provider.initialize(null);
        provider.shutdown();
      }
      case "beginRequest" -> beginRequest(request);
      case "endRequest" -> {
        Job job = jobs.remove(request.text("id"));
        job.outcome.complete(request.text("outcome"));
        return job.response.join();
      }
      case "close" -> client.close();
      case "evaluate" -> {
        return evaluate(request, context);
      }
      case "clientFlags" -> {
        return Collections.singletonMap(
            "result", client.clientFlags(context).map(Json::parse).orElse(null));
      }
      case "status" -> {
        Status status = client.status();
        return Map.of(
            "epoch",
            status.epoch(),
            "revision",
            status.revision(),
            "connected",
            status.connected(),
            "unreadable",
            status.unreadable());
      }
      case "flush" -> {
        return Map.of("accepted", client.flush(Duration.ofSeconds(30)));
      }
      default -> throw new IllegalArgumentException("unknown op " + request.text("op"));
    }
    return Map.of();
  }

  private static Context contextOf(Fields request) {
    return request.has("context") ? Context.from(request.object("context").map()) : null;
  }

  private void beginRequest(Fields request) {
    Job job = new Job(new CompletableFuture<>(), new CompletableFuture<>());
    jobs.put(request.text("id"), job);
    CompletableFuture<Void> evaluated = new CompletableFuture<>();
    Runnable counted =
        () -> {
          try {
            String value = client.countRequest(() -> runJob(request, evaluated, job));
            job.response.complete(Map.of("value", value));
          } catch (IOException e) {
            job.response.complete(Map.of("error", e.getMessage()));
          }
        };
    new Thread(counted).start();
    evaluated.join();
  }

  private String runJob(Fields request, CompletableFuture<Void> evaluated, Job job)
      throws IOException {
    for (Fields evaluation : request.objects("evaluations")) {
      if (evaluation.has("flag")) {
        evaluate(evaluation, contextOf(evaluation));
      } else {
        client.clientFlags(contextOf(evaluation));
      }
    }
    evaluated.complete(null);
    String outcome = job.outcome.join();
    if (outcome.equals("throw")) {
      throw new IOException("job failed");
    } else if (outcome.equals("fail")) {
      client.failRequest();
    }
    return "done";
  }

  private void start(Fields given) {
    if (given.has("testFile")) {
      testFlags = new TestFlags().load(Path.of(given.text("testFile")));
      client = testFlags.client();
      return;
    }
    Options.Builder options = Options.builder();
    for (String name : given.map().keySet()) {
      switch (name) {
        case "addr" -> options.addr(given.text(name));
        case "token" -> options.token(given.text(name));
        case "tenant" -> options.tenant(given.text(name));
        case "environment" -> options.environment(given.text(name));
        case "cacheFile" -> options.cacheFile(Path.of(given.text(name)));
        case "cacheWaitMs" -> options.cacheWait(Duration.ofMillis(given.integer(name)));
        case "offlineFile" -> options.offlineFile(Path.of(given.text(name)));
        case "staleAfterMs" -> options.staleAfter(Duration.ofMillis(given.integer(name)));
        case "whenStale" ->
            options.whenStale(WhenStale.valueOf(given.text(name).toUpperCase(Locale.ROOT)));
        case "application" -> options.application(given.text(name));
        case "applicationVersion" -> options.applicationVersion(given.text(name));
        case "instance" -> options.instance(given.text(name));
        case "reportUse" -> options.reportUse(given.bool(name));
        case "sampleContexts" -> options.sampleContexts(given.bool(name));
        case "units" -> options.units(given.texts(name));
        case "exposureAttributes" -> options.exposureAttributes(given.texts(name));
        case "startTimeoutMs" -> options.startTimeout(Duration.ofMillis(given.integer(name)));
        default -> throw new IllegalArgumentException("unknown option " + name);
      }
    }
    client = HoistClient.start(options.build());
    client.addListener(
        event -> {
          if (event.kind() != Event.Kind.WARNING) {
            print(Map.of("event", event.kind().name(), "flags", event.flags()));
          }
        });
  }

  private Map<String, ?> evaluate(Fields request, Context context) {
    String flag = request.text("flag");
    Details<?> details =
        switch (request.text("type")) {
          case "boolean" -> client.getBooleanDetails(flag, request.bool("default"), context);
          case "string" -> client.getStringDetails(flag, request.text("default"), context);
          case "number" -> client.getDoubleDetails(flag, number(request, "default"), context);
          case "object" -> client.getObjectDetails(flag, request.object("default").map(), context);
          default -> throw new IllegalArgumentException("unknown type " + request.text("type"));
        };
    Map<String, Object> response = new HashMap<>();
    response.put("value", details.value());
    response.put("variant", details.variant());
    response.put("reason", details.reason().name());
    response.put("ruleId", details.ruleId());
    response.put("label", details.label());
    response.put("errorCode", Objects.toString(details.errorCode(), null));
    response.put("stale", details.stale());
    return response;
  }

  private static double number(Fields request, String name) {
    return request.map().get(name) instanceof Number number ? number.doubleValue() : 0;
  }
}

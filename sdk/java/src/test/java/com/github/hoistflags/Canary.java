package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Value;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletRegistration;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.EnumSet;
import java.util.Objects;
import java.util.logging.Logger;
import java.util.stream.Collectors;
import org.apache.catalina.LifecycleException;
import org.apache.catalina.startup.Tomcat;

/** A client without a server, whose flag "canary" is in a rollout. */
final class Canary implements Backend {
  static final String COUNTED_LABEL = "rollout/r/1+requests";
  private static final Logger TOMCAT_LOG = Logger.getLogger("org.apache");

  final RequestCounter counter;
  final Log log = new Log();
  final HoistClient client;
  private final Replica replica;

  interface Handler {
    void handle(HttpServletRequest request, HttpServletResponse response) throws IOException;
  }

  Canary() {
    Options options = Options.builder().addr("http://unused.invalid").build();
    Events events = new Events(log);
    replica = new Replica(events, options);
    counter = new RequestCounter(replica, events, new RequestActivity(() -> {}));
    client = new HoistClient(options, events, replica, this, new Counter(false));
    setLabel(COUNTED_LABEL);
  }

  void setLabel(String label) {
    String flag =
        """
        {"key": "canary", "enabled": true, "variants": [{"key": "on", "value": true}],
         "default": {"label": "%s", "split": {"weights": [{"variant": "on", "weight": 100000}]}}}
        """;
    Environment flags = Environment.EMPTY.edit().put("canary", flag.formatted(label)).build();
    replica.restore(new Copy(flags, "epoch", 1, 1, 0), 0, true);
  }

  boolean evaluate() {
    return client.getBoolean("canary", false, Context.of("ann"));
  }

  /** Returns a word for each count. */
  String takeCounts() {
    return counter.take().values().stream()
        .flatMap(counts -> counts.byVariant.values().stream())
        .flatMap(counts -> Arrays.stream(counts.groups))
        .filter(Objects::nonNull)
        .map(
            group ->
                "timed ".repeat(Arrays.stream(group.durations).sum())
                    + "hanging ".repeat(group.hanging)
                    + "failed ".repeat(group.failed)
                    + "abandoned ".repeat(group.abandoned)
                    + "4xx ".repeat(group.clientErrors)
                    + "redirect ".repeat(group.redirects))
        .collect(Collectors.joining())
        .strip();
  }

  /** Starts a server that has one HoistFilter for each of the paths. */
  @SuppressWarnings("serial")
  Tomcat serve(Path folder, Handler handler, String... filteredPaths) throws LifecycleException {
    TOMCAT_LOG.setUseParentHandlers(false);
    Tomcat tomcat = new Tomcat();
    tomcat.setBaseDir(folder.toString());
    tomcat.setPort(0);
    tomcat.getConnector().setProperty("address", "127.0.0.1");
    tomcat.getConnector().setProperty("maxKeepAliveRequests", "-1");
    HttpServlet servlet =
        new HttpServlet() {
          @Override
          protected void service(HttpServletRequest request, HttpServletResponse response)
              throws IOException {
            handler.handle(request, response);
          }
        };
    tomcat
        .addContext("", null)
        .addServletContainerInitializer(
            (classes, context) -> {
              ServletRegistration.Dynamic added = context.addServlet("handler", servlet);
              added.setAsyncSupported(true);
              added.addMapping("/");
              for (String path : filteredPaths) {
                FilterRegistration.Dynamic filter =
                    context.addFilter(path, new HoistFilter(client));
                filter.setAsyncSupported(true);
                filter.addMappingForUrlPatterns(EnumSet.of(DispatcherType.REQUEST), false, path);
              }
            },
            null);
    tomcat.start();
    return tomcat;
  }

  @Override
  public void record(Flag flag, Result result, Value context) {
    counter.assign(flag, result, context);
  }

  @Override
  public RequestCounter requestCounter() {
    return counter;
  }

  @Override
  public void close() {}
}

package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Json;
import java.io.File;
import java.io.InputStream;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** No Error may keep kills from arriving. */
class ErrorRecoveryTest {
  private static final int PATIENCE_MS = Integer.getInteger("hoist.patienceMs", 45_000);

  @Test
  void subscription_outlivesAnErrorOfTheLogger() throws Exception {
    System.Logger broken =
        (System.Logger)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {System.Logger.class},
                (proxy, method, arguments) -> {
                  throw new NoClassDefFoundError("org/slf4j/Logger");
                });
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      server.setSoTimeout(PATIENCE_MS);
      String addr = "127.0.0.1:" + server.getLocalPort();
      HoistClient client = HoistClient.start(Options.builder().addr(addr).logger(broken).build());
      try (client) {
        for (int attempt = 0; attempt < 3; attempt++) {
          server.accept().close();
        }
      }
    }
  }

  @Test
  void keepRunning_restartsAJobUntilItReturns() throws Exception {
    Log log = new Log();
    Workers workers = new Workers(new Events(log));
    AtomicInteger runs = new AtomicInteger();
    Workers.Job failsOnce =
        () -> {
          if (runs.incrementAndGet() == 1) {
            throw new AssertionError("a bug");
          }
        };
    workers.keepRunning(failsOnce).get(PATIENCE_MS, TimeUnit.MILLISECONDS);
    workers.stop();
    assertEquals(2, runs.get());
    assertEquals(
        List.of(
            "hoist: a background task failed, and is restarted: java.lang.AssertionError: a bug"),
        log.lines);
  }

  /** Updates two flags, of which one needs the Unicode tables. */
  public static final class Update implements Callable<String> {
    public Update() {}

    @Override
    public String call() {
      String flag =
          """
          {"key": "%s", "enabled": true, "variants": [{"key": "on", "value": true}], "default": {"variant": "on"},
           "rules": [{"id": "staff", "if": [{"attribute": "email", "operator": "%s", "values": ["(?i)ann"]}], "then": {"variant": "on"}}]}
          """;
      Environment flags =
          Environment.EMPTY
              .edit()
              .update("pattern", flag.formatted("pattern", "matches"), Environment.EMPTY)
              .update("plain", flag.formatted("plain", "in"), Environment.EMPTY)
              .build();
      return flags.unreadable().toString();
    }
  }

  @Test
  void update_marksOnlyTheFlagThatThrowsAnError() throws Exception {
    assertEquals("{}", new Update().call());
    List<String> entries = List.of(System.getProperty("java.class.path").split(File.pathSeparator));
    URL[] classPath = new URL[entries.size()];
    for (int i = 0; i < classPath.length; i++) {
      classPath[i] = Path.of(entries.get(i)).toUri().toURL();
    }
    try (URLClassLoader withoutResources =
        new URLClassLoader(classPath, ClassLoader.getPlatformClassLoader()) {
          @Override
          public InputStream getResourceAsStream(String name) {
            return null;
          }
        }) {
      Object update =
          withoutResources.loadClass(Update.class.getName()).getConstructor().newInstance();
      String unreadable = (String) ((Callable<?>) update).call();
      assertTrue(unreadable.matches("\\{pattern=.*unicode.txt.*"), unreadable);
      assertFalse(unreadable.contains("plain="), unreadable);
    }
  }

  @Test
  void nativeImageMetadata_declaresEveryResource() throws Exception {
    Path root = Path.of("src/main/resources");
    Path config =
        root.resolve("META-INF/native-image/io.github.hoistflags/hoistflags/resource-config.json");
    Fields file = Fields.of("the file", Json.parse(Files.readString(config)));
    List<Fields> includes = Fields.of("resources", file.map().get("resources")).objects("includes");
    try (Stream<Path> files = Files.walk(root.resolve("com"))) {
      for (Path each : files.filter(Files::isRegularFile).toList()) {
        String name = root.relativize(each).toString().replace('\\', '/');
        assertTrue(includes.stream().anyMatch(entry -> name.matches(entry.text("pattern"))), name);
      }
    }
  }
}

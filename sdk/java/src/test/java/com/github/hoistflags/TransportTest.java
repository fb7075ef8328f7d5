package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.internal.Json;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.ref.Reference;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The POM sets the size of the common pool and the host names that these tests need. */
@SuppressWarnings("try") // A TestProxy acts through the JVM's settings.
class TransportTest {
  /** Limits every wait. It is shorter than the idle time after which a pooled thread ends. */
  private static final int PATIENCE_MS = Integer.getInteger("hoist.patienceMs", 45_000);

  private static final String REACHED = "permission_denied: received Bearer token-1";

  /** Rejects every request with an error that quotes its Authorization header. */
  private HttpServer server;

  private int port;

  @BeforeEach
  void startServer() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/",
        exchange -> {
          exchange.getRequestBody().readAllBytes();
          String message = "received " + exchange.getRequestHeaders().getFirst("Authorization");
          byte[] body =
              Json.write(Map.of("code", "permission_denied", "message", message)).getBytes(UTF_8);
          exchange.getResponseHeaders().add("Content-Type", "application/json");
          exchange.sendResponseHeaders(403, body.length);
          exchange.getResponseBody().write(body);
          exchange.close();
        });
    server.start();
    port = server.getAddress().getPort();
  }

  @AfterEach
  void stopServer() {
    server.stop(0);
  }

  private static Options.Builder options(String addr) {
    return Options.builder().addr(addr).token("token-1").logger(new Log());
  }

  /** Waits for an ERROR event that contains the string. */
  private static void assertError(String addr, String expected) throws InterruptedException {
    CountDownLatch seen = new CountDownLatch(1);
    try (HoistClient client = HoistClient.start(options(addr).build())) {
      client.addListener(
          event -> {
            if (event.kind() == Event.Kind.ERROR && event.message().contains(expected)) {
              seen.countDown();
            }
          });
      assertTrue(
          seen.await(PATIENCE_MS, TimeUnit.MILLISECONDS), () -> "" + client.status().error());
    }
  }

  @Test
  void exchange_endsWhileTheCommonPoolIsBusy() throws Exception {
    int size = ForkJoinPool.getCommonPoolParallelism();
    assertTrue(size > 1, "CompletableFuture does not use a common pool of one thread");
    Semaphore release = new Semaphore(0);
    CountDownLatch busy = new CountDownLatch(size);
    for (int i = 0; i < size; i++) {
      CompletableFuture.runAsync(
          () -> {
            busy.countDown();
            release.acquireUninterruptibly();
          });
    }
    try {
      busy.await();
      assertError("127.0.0.1:" + port, REACHED);
      try (TestProxy proxy = new TestProxy(port, "secret")) {
        assertError("127.0.0.1:" + port, REACHED);
      }
    } finally {
      release.release(size);
    }
  }

  @Test
  void proxy_receivesThePasswordAndTheServerTheToken() throws Exception {
    try (TestProxy proxy = new TestProxy(port, "secret")) {
      assertError("127.0.0.1:" + port, REACHED);
    }
  }

  @Test
  void proxy_withoutAnAuthenticatorNamesTheRemedy() throws Exception {
    try (TestProxy proxy = new TestProxy(port, null)) {
      assertError("http://127.0.0.1:" + port, "requires credentials; provide them with");
      assertError("https://127.0.0.1:" + port, "requires credentials; provide them with");
    }
  }

  @Test
  void proxy_reportsAWrongPassword() throws Exception {
    try (TestProxy proxy = new TestProxy(port, "wrong")) {
      assertError("127.0.0.1:" + port, "rejected the credentials");
    }
  }

  @Test
  void proxy_namesThePropertyThatDisablesPasswordsForTunnels() throws Exception {
    try (TestProxy proxy = new TestProxy(port, "secret")) {
      assertError("https://127.0.0.1:" + port, "-Djdk.http.auth.tunneling.disabledSchemes=");
    }
  }

  @Test
  void addr_acceptsAHostNameWithAnUnderscore() throws InterruptedException {
    assertError("http://shop_hoist_1:" + port, REACHED);
    assertError("http://shop_absent_1:" + port, "unknown host");
  }

  @Test
  void close_endsThreadsAndConnections() throws Exception {
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      HoistClient client = HoistClient.start(options("127.0.0.1:" + silent.getLocalPort()).build());
      try (Socket stream = silent.accept()) {
        TestProxy.readHead(stream.getInputStream());
        assertCloseEndsThreads(client, before);
        stream.setSoTimeout(PATIENCE_MS);
        stream.getInputStream().transferTo(OutputStream.nullOutputStream());
      }
    }
  }

  @Test
  void close_endsTheThreadOfAnOfflineClient(@TempDir Path folder) throws Exception {
    Path file =
        Files.writeString(
            folder.resolve("flags.json"),
            "{\"sdkFormat\": 1, \"revision\": 1, \"exportedAt\": \"2024-01-01T00:00:00Z\"}");
    Set<Thread> before = Thread.getAllStackTraces().keySet();
    assertCloseEndsThreads(
        HoistClient.start(
            Options.builder().offlineFile(file).staleAfter(Duration.ofSeconds(5)).build()),
        before);
  }

  private static void assertCloseEndsThreads(HoistClient client, Set<Thread> before)
      throws InterruptedException {
    Set<Thread> threads = new HashSet<>(Thread.getAllStackTraces().keySet());
    client.close();
    threads.addAll(Thread.getAllStackTraces().keySet());
    threads.removeAll(before);
    threads.removeIf(thread -> !thread.getName().matches("(hoist|HttpClient)-.*"));
    assertFalse(threads.isEmpty());
    for (Thread thread : threads) {
      thread.join(PATIENCE_MS);
      assertFalse(thread.isAlive(), thread.getName());
    }
    Reference.reachabilityFence(client); // The garbage collector must not end the threads.
  }
}

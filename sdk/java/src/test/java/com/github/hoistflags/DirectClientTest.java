package com.github.hoistflags;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The hosts file of the tests gives each name two IP addresses. Only the first has a server. */
@Timeout(120)
class DirectClientTest {
  private static final InetSocketAddress ANY_PORT =
      new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
  private static final String OK = "HTTP/1.1 200 OK\r\nContent-Type: application/proto\r\n";

  /** A message whose field 1 is "hi". */
  private static final String HI = "\n\2hi";

  private final List<Runnable> cleanups = new ArrayList<>();
  private final List<String> hosts = new CopyOnWriteArrayList<>();
  private final List<InetSocketAddress> peers = new CopyOnWriteArrayList<>();
  private Http http;

  @AfterEach
  void cleanUp() {
    cleanups.forEach(Runnable::run);
  }

  private Server connect(String addr, SSLContext trust) {
    http = new Http(trust);
    cleanups.add(http::close);
    return Server.all(Options.builder().addr(addr).build(), http).get(0);
  }

  private static String call(Server server) throws IOException, InterruptedException {
    return server.call(Server.REPORT_USE, new Wire.Writer()).text(1);
  }

  private int start(HttpServer server) {
    server.createContext(
        "/",
        exchange -> {
          hosts.add(exchange.getRequestHeaders().getFirst("Host"));
          peers.add(exchange.getRemoteAddress());
          exchange.getRequestBody().readAllBytes();
          exchange.getResponseHeaders().add("Content-Type", "application/proto");
          exchange.sendResponseHeaders(200, 0);
          exchange.getResponseBody().write(HI.getBytes(ISO_8859_1));
          exchange.close();
        });
    server.start();
    cleanups.add(() -> server.stop(0));
    return server.getAddress().getPort();
  }

  /** Returns a context that has and trusts a certificate for flags.test and 127.0.0.1. */
  private static SSLContext selfSigned(Path folder) throws Exception {
    Path file = folder.resolve("keys.p12");
    List<String> keytool = new ArrayList<>();
    keytool.add(Path.of(System.getProperty("java.home"), "bin", "keytool").toString());
    keytool.addAll(
        List.of("-genkeypair", "-keyalg", "EC", "-dname", "CN=hoist", "-storepass", "secret"));
    keytool.addAll(
        List.of("-ext", "san=dns:flags.test,ip:127.0.0.1", "-keystore", file.toString()));
    assertEquals(0, new ProcessBuilder(keytool).start().waitFor());
    KeyStore store = KeyStore.getInstance(file.toFile(), "secret".toCharArray());
    KeyManagerFactory keys = KeyManagerFactory.getInstance("PKIX");
    keys.init(store, "secret".toCharArray());
    TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  private static void assertFails(String expected, Server server) {
    String message = Server.describe(assertThrows(IOException.class, () -> call(server)));
    assertTrue(message.contains(expected), message);
  }

  /** Responds to the next connection with these bytes, and closes it. */
  private static FutureTask<Void> respond(ServerSocket listener, String response) {
    Callable<Void> serve =
        () -> {
          try (Socket socket = listener.accept()) {
            TestProxy.readHead(socket.getInputStream());
            socket.getOutputStream().write(response.getBytes(ISO_8859_1));
          }
          return null;
        };
    FutureTask<Void> task = new FutureTask<>(serve);
    Workers.daemon(task, "server").start();
    return task;
  }

  @Test
  void tls_checksTheCertificateAgainstTheName(@TempDir Path folder) throws Exception {
    SSLContext context = selfSigned(folder);
    HttpsServer https = HttpsServer.create(ANY_PORT, 0);
    https.setHttpsConfigurator(new HttpsConfigurator(context));
    int port = start(https);

    assertFails("other.test", connect("https://other.test:" + port, context));
    assertFails("certificate is not trusted", connect("https://flags.test:" + port, null));
    Server server = connect("https://flags.test:" + port, context);
    assertEquals("hi", call(server));
    assertEquals("hi", call(server));
    assertEquals(List.of("flags.test:" + port, "flags.test:" + port), hosts);
    assertEquals(1, Set.copyOf(peers).size());
  }

  @Test
  void renewCalls_replacesTheIdleConnection() throws Exception {
    int port = start(HttpServer.create(ANY_PORT, 0));
    for (String host : List.of("flags.test", "127.0.0.1")) {
      peers.clear();
      Server server = connect("http://" + host + ":" + port, null);
      call(server);
      http.renewCalls();
      call(server);
      assertEquals(2, Set.copyOf(peers).size(), host);
    }
  }

  @Test
  void call_readsEveryFramingAndRejectsInvalidResponses() throws Exception {
    Server server;
    try (ServerSocket listener = new ServerSocket(0, 1, ANY_PORT.getAddress())) {
      server = connect("http://flags.test:" + listener.getLocalPort(), null);
      for (String valid :
          List.of(
              OK + "Connection: close\r\nContent-Length: 4\r\n\r\n" + HI,
              "HTTP/1.1 103 Early Hints\r\n\r\n" + OK + "\r\n" + HI,
              OK
                  + "Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n4;x=y\r\n"
                  + HI
                  + "\r\n0\r\nA: b\r\n\r\n")) {
        FutureTask<Void> responding = respond(listener, valid);
        assertEquals("hi", call(server), valid);
        responding.get();
      }
      respond(listener, OK + "Content-Length: 5\r\n\r\n" + HI);
      assertFails("the connection was lost", server);
      respond(listener, OK + "Transfer-Encoding: chunked\r\n\r\n-1\r\n");
      assertFails("not valid HTTP", server);
      respond(listener, "SSH-2.0\r\n");
      assertFails("not valid HTTP", server);
    }
    assertFails("connection refused", server);
  }

  @Test
  void call_avoidsAnIdleConnectionThatTheServerHasClosed() throws Exception {
    try (ServerSocket listener = new ServerSocket(0, 1, ANY_PORT.getAddress())) {
      Server server = connect("http://flags.test:" + listener.getLocalPort(), null);
      for (int i = 0; i < 2; i++) {
        FutureTask<Void> responding = respond(listener, OK + "Content-Length: 4\r\n\r\n" + HI);
        assertEquals("hi", call(server));
        responding.get();
      }
    }
  }

  @Test
  void close_ofAStreamClosesItsConnection() throws Exception {
    try (ServerSocket listener = new ServerSocket(0, 1, ANY_PORT.getAddress())) {
      Server server = connect("http://flags.test:" + listener.getLocalPort(), null);
      Exchange stream = server.follow(new Wire.Writer());
      try (Socket socket = listener.accept()) {
        TestProxy.readHead(socket.getInputStream());
        stream.close();
        assertEquals(5, socket.getInputStream().readAllBytes().length, "the request's envelope");
      }
    }
  }
}

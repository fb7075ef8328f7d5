package com.github.hoistflags;

import java.net.http.HttpClient;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import javax.net.ssl.SSLContext;

/** The connection pools of one client, and the threads that serve them. */
final class Http {
  final ExecutorService executor =
      Executors.newCachedThreadPool(task -> Workers.daemon(task, "hoist-http"));

  volatile HttpClient calls;

  /**
   * Streams have their own pool. An idle connection of a call may have died with the last stream.
   */
  final HttpClient streams;

  private final HttpClient.Builder builder =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).executor(executor);

  private final CompletableFuture<Void> closed = new CompletableFuture<>();
  private final List<DirectClient> directClients = new CopyOnWriteArrayList<>();
  private final Runnable shutDownStreams;

  /** Guarded by this. */
  private Runnable shutDownCalls;

  /** The SSL context is null for the JVM's. */
  Http(SSLContext sslContext) {
    if (sslContext != null) {
      builder.sslContext(sslContext);
    }
    calls = builder.build();
    streams = builder.build();
    shutDownCalls = shutdownOf(calls);
    shutDownStreams = shutdownOf(streams);
  }

  /** Returns a client for an address, which this object closes. */
  DirectClient addDirectClient(String address) {
    DirectClient client = new DirectClient(address, streams.sslContext());
    directClients.add(client);
    return client;
  }

  /**
   * Makes later calls use new connections. An HttpClient cannot close only its idle connections, so
   * it is replaced, and shut down once its calls have had their time.
   */
  synchronized void renewCalls() {
    if (executor.isShutdown()) {
      return;
    }
    directClients.forEach(DirectClient::closeIdle);
    Runnable shutDownOld = shutDownCalls;
    calls = builder.build();
    shutDownCalls = shutdownOf(calls);
    executor.execute(
        () -> {
          try {
            Clock.await(closed, Server.CALL_TIMEOUT_MS);
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
          }
          shutDownOld.run();
        });
  }

  /** Closes the idle connections and ends the threads. Cancel all exchanges first. */
  synchronized void close() {
    closed.complete(null);
    directClients.forEach(DirectClient::close);
    shutDownCalls.run();
    shutDownStreams.run();
    executor.shutdown();
  }

  /** Returns the action that shuts down a client. The thread that built the client must call it. */
  private static Runnable shutdownOf(HttpClient client) {
    if (Runtime.version().feature() >= 21) {
      return () -> {
        try {
          HttpClient.class.getMethod("shutdownNow").invoke(client);
        } catch (ReflectiveOperationException e) {
          throw new IllegalStateException("cannot shut down the HTTP client", e);
        }
      };
    }
    // Java 17 to 20 have no such method, but a client shuts down when its selector thread is
    // interrupted. The thread's name has the number with which the client's toString ends.
    String name =
        client.toString().replaceFirst(".*\\((\\d+)\\)$", "HttpClient-$1-SelectorManager");
    Thread[] threads = new Thread[2 * Thread.activeCount() + 16];
    List<Thread> selectors =
        Arrays.stream(threads, 0, Thread.enumerate(threads))
            .filter(thread -> thread.getName().equals(name))
            .toList();
    return () -> selectors.forEach(Thread::interrupt);
  }
}

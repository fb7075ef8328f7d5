package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.openfeature.HoistProvider;
import dev.openfeature.sdk.ImmutableContext;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.catalina.connector.ClientAbortException;
import org.apache.catalina.startup.Tomcat;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Tests the filter in Tomcat, where each request passes it twice, and the wrapper for jobs. */
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class HoistFilterTest {
  private static Canary canary;
  private static Tomcat tomcat;
  private static volatile Canary.Handler handler;

  @BeforeAll
  static void startServer(@TempDir Path folder) throws Exception {
    canary = new Canary();
    tomcat = canary.serve(folder, (in, out) -> handler.handle(in, out), "/*", "/a");
  }

  @AfterAll
  static void stopServer() throws Exception {
    tomcat.stop();
    tomcat.destroy();
    canary.client.close();
  }

  private static Socket send(Canary.Handler next) throws IOException {
    handler = next;
    Socket socket = new Socket("127.0.0.1", tomcat.getConnector().getLocalPort());
    socket.getOutputStream().write("GET /a HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.UTF_8));
    return socket;
  }

  private static Canary.Handler evaluatingBefore(Canary.Handler next) {
    return (in, out) -> {
      canary.evaluate();
      next.handle(in, out);
    };
  }

  private static String fetch(Canary.Handler next) throws IOException {
    try (Socket socket = send(next)) {
      return new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1)
          .replaceFirst("Date: .*", "")
          .replaceFirst("(?s)<!doctype.*", "")
          .replaceFirst("Content-Length: \\d{3,}", "");
    }
  }

  private static String awaitCounts() throws InterruptedException {
    String counts;
    while ((counts = canary.takeCounts()).isEmpty()) {
      Thread.sleep(5);
    }
    return counts;
  }

  /**
   * Also checks that the response is the same without a rollout, apart from the stack trace in an
   * error page.
   */
  private static void assertCounts(String expected, Canary.Handler next) throws Exception {
    canary.setLabel("rollout/r");
    String plain = fetch(evaluatingBefore(next));
    assertEquals("", canary.takeCounts());
    canary.setLabel(Canary.COUNTED_LABEL);
    assertEquals(plain, fetch(evaluatingBefore(next)));
    assertEquals(expected, awaitCounts());
  }

  @Test
  void doFilter_countsResults() throws Exception {
    assertCounts("timed", (in, out) -> out.getWriter().println("größer"));
    assertCounts("timed", (in, out) -> out.getOutputStream().println("ok"));
    assertCounts("timed 4xx", (in, out) -> out.sendError(404));
    assertCounts("timed redirect", (in, out) -> out.sendRedirect("/sign-in"));
    assertCounts("timed", (in, out) -> out.setStatus(304));
    assertCounts(
        "timed abandoned",
        (in, out) -> {
          throw new IllegalStateException(new ClientAbortException());
        });
    assertCounts("timed failed", (in, out) -> out.sendError(503));
    assertCounts("timed failed", (in, out) -> out.setStatus(500));
    assertCounts("timed failed", (in, out) -> canary.client.failRequest());
    assertCounts(
        "timed failed",
        (in, out) -> {
          throw new IOException("the database is down");
        });
    assertCounts(
        "timed failed",
        (in, out) -> {
          out.flushBuffer();
          throw new IllegalStateException("late");
        });
  }

  @Test
  void doFilter_countsAsyncResults() throws Exception {
    assertCounts("timed", (in, out) -> in.startAsync().complete());
    assertCounts("timed failed", (in, out) -> in.startAsync().setTimeout(1));
    assertCounts(
        "timed failed",
        (in, out) -> {
          if (in.getDispatcherType() == DispatcherType.ASYNC) {
            throw new IOException("the database is down");
          }
          in.startAsync(in, out).dispatch();
        });
  }

  @Test
  void bindRequest_countsEvaluationOnAnotherThread() throws Exception {
    fetch(
        (in, out) -> {
          AsyncContext async = in.startAsync();
          async.start(
              canary.client.bindRequest(
                  () -> {
                    out.setStatus(canary.evaluate() ? 500 : 200);
                    async.complete();
                  }));
        });
    assertEquals("timed failed", awaitCounts());
  }

  @Test
  void doFilter_distinguishesStreamFromHangingRequest() throws Exception {
    for (boolean streams : new boolean[] {true, false}) {
      CompletableFuture<AsyncContext> started = new CompletableFuture<>();
      try (Socket socket = send(evaluatingBefore((in, out) -> started.complete(in.startAsync())))) {
        HttpServletResponse response = (HttpServletResponse) started.get().getResponse();
        response.getWriter().print("first");
        if (streams) {
          response.getWriter().flush();
          assertEquals('H', socket.getInputStream().read());
        }
        canary.counter.countOverdue(Clock.now() + Request.HANGING_AFTER_MS);
        assertEquals(streams ? "timed" : "hanging", canary.takeCounts());
        response.setStatus(504);
        started.get().complete();
        socket.getInputStream().readAllBytes();
        assertEquals(streams ? "" : "failed", canary.takeCounts());
      }
    }
    assertTrue(canary.counter.running.isEmpty());
  }

  @Test
  void doFilter_countsStreamThatCallerLeavesAsHealthy() throws Exception {
    Canary.Handler endless =
        (in, out) -> {
          while (true) {
            out.getOutputStream().write(new byte[8192]);
          }
        };
    try (Socket socket = send(evaluatingBefore(endless))) {
      assertEquals('H', socket.getInputStream().read());
    }
    assertEquals("timed", awaitCounts());
  }

  /** Tomcat omits onComplete only in a race, so the handler withholds it by not returning. */
  @Test
  void doFilter_countsDisconnectedStreamWithoutOnComplete() throws Exception {
    CompletableFuture<Void> counted = new CompletableFuture<>();
    Canary.Handler endless =
        (in, out) -> {
          in.startAsync(in, out);
          try {
            while (true) {
              out.getOutputStream().write(new byte[8192]);
            }
          } finally {
            counted.join();
          }
        };
    try (Socket socket = send(evaluatingBefore(endless))) {
      assertEquals('H', socket.getInputStream().read());
    }
    assertEquals("timed", awaitCounts());
    counted.complete(null);
  }

  @Test
  void countRequest_alsoAssignsEnclosingHttpRequest() throws Exception {
    fetch(
        (in, out) -> {
          canary.client.countRequest(canary::evaluate);
          out.setStatus(500);
        });
    assertEquals("timed timed failed", awaitCounts());
  }

  @Test
  void bindRequest_countsRunningTaskOnlyForFailedRequest() {
    for (boolean fails : new boolean[] {false, true}) {
      Canary own = new Canary();
      CompletableFuture<Boolean> evaluated = new CompletableFuture<>();
      CompletableFuture<Void> released = new CompletableFuture<>();
      Runnable task =
          () -> {
            evaluated.complete(own.evaluate());
            released.join();
          };
      own.client.countRequest(
          () -> {
            new Thread(own.client.bindRequest(task)).start();
            if (evaluated.join() && fails) {
              own.client.failRequest();
            }
          });
      released.complete(null);
      assertEquals(fails ? "timed failed" : "", own.takeCounts());
      assertEquals(!fails, own.log.lines.get(0).contains("was evaluated outside a request"));
    }
  }

  @Test
  void bindRequest_countsTaskThatHasReturned() {
    canary.client.countRequest(() -> canary.client.bindRequest(canary::evaluate).run());
    assertEquals("timed", canary.takeCounts());
  }

  @Test
  void doFilter_warnsOnceOfEvaluationOutsideRequest() throws Exception {
    Canary own = new Canary();
    own.evaluate(); // The application does not count requests yet.
    own.setLabel("rollout/r");
    new HoistFilter(own.client)
        .doFilter(
            null,
            null,
            (in, out) -> {
              own.setLabel(Canary.COUNTED_LABEL);
              own.evaluate(); // The request began before the rollout.
            });
    assertEquals(List.of(), own.log.lines);
    own.evaluate();
    own.evaluate();
    assertEquals(1, own.log.lines.size());
  }

  @Test
  void end_logsFirstUnhealthyRequestsWithoutPathParameters() {
    Canary own = new Canary();
    for (int i = 0; i < 5; i++) {
      own.setLabel(Canary.COUNTED_LABEL);
      Request request = Request.beginHttp(own.counter, "GET", "/\n\";jsessionid=secret");
      new BoundTask(request, own::evaluate).run();
      request.respond(404);
      request.end();
    }
    assertEquals(3, own.log.lines.size());
    assertTrue(own.log.lines.get(0).contains("method=GET path=\"/\\n\\\"\" status=404 duration="));
  }

  @Test
  void countRequest_endsWithItsStage() {
    CompletableFuture<String> stage = new CompletableFuture<>();
    assertSame(stage, canary.client.countRequest(() -> canary.evaluate() ? stage : null));
    assertEquals("", canary.takeCounts());
    stage.completeExceptionally(new IOException("failed"));
    assertEquals("timed failed", canary.takeCounts());
  }

  @Test
  void countRequest_abandonsInterruptedJob() {
    HoistClient.VoidJob<InterruptedException> job =
        () -> {
          canary.evaluate();
          throw new InterruptedException();
        };
    assertThrows(InterruptedException.class, () -> canary.client.countRequest(job));
    assertEquals("timed abandoned", canary.takeCounts());
  }

  /** Exits in one job while another is running, and prints the counts. */
  static final class ExitingWorker {
    public static void main(String[] arguments) {
      Canary worker = new Canary();
      Runnable report =
          () -> {
            worker.counter.running.forEach(Request::failIfExiting);
            System.out.print(worker.takeCounts());
          };
      Runtime.getRuntime().addShutdownHook(new Thread(report));
      Runnable exiting =
          () -> worker.client.countRequest(() -> System.exit(worker.evaluate() ? 1 : 0));
      worker.client.countRequest(
          () -> {
            worker.evaluate();
            CompletableFuture.runAsync(exiting, task -> new Thread(task).start()).join();
          });
    }
  }

  @Test
  void countRequest_failsOnlyTheJobThatExits() throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    Process worker =
        new ProcessBuilder(
                java, "-cp", System.getProperty("java.class.path"), ExitingWorker.class.getName())
            .start();
    assertEquals("timed failed", worker.inputReader().readLine());
  }

  @Test
  void countRequest_nestsAndCountsThroughOpenFeature() {
    HoistProvider provider = new HoistProvider(canary.client);
    canary.client.countRequest(
        () -> {
          canary.client.countRequest(canary::evaluate);
          provider.getBooleanEvaluation("canary", false, new ImmutableContext("ann"));
          canary.client.failRequest();
        });
    assertEquals("timed timed failed", canary.takeCounts());
  }
}

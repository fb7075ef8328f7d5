package example;

import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import java.io.IOException;
import java.net.URI;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.MDC;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.http.HttpStatus;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.context.request.async.DeferredResult;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.mvc.method.annotation.SseEmitter;

@RestController
class Cases {
  private static final Logger LOG = LoggerFactory.getLogger(Cases.class);

  private final CompletableFuture<Void> stopping = new CompletableFuture<>();
  private final HoistClient flags;
  private final Background background;

  Cases(HoistClient flags, Background background) {
    this.flags = flags;
    this.background = background;
  }

  @GetMapping("/{name}")
  ResponseEntity<String> respond(@PathVariable String name) throws IOException {
    evaluate(name);
    switch (name) {
      case "caller-timeout" -> waitAtGate(name);
      case "logged-error" -> LOG.error("message of {}", name);
      case "logged-warning" -> LOG.warn("message of {}", name);
      default -> {}
    }
    return switch (name) {
      case "redirect" -> ResponseEntity.status(302).location(URI.create("/ok")).build();
      case "not-found" -> throw new ResponseStatusException(HttpStatus.NOT_FOUND);
      case "error" -> ResponseEntity.internalServerError().body("broken");
      case "exception" -> throw new IllegalStateException("broken");
      case "handled-exception" -> throw new ArithmeticException("broken");
      default -> ResponseEntity.ok().build();
    };
  }

  @ExceptionHandler(ArithmeticException.class)
  String showErrorPage() {
    flags.failRequest();
    return "sorry";
  }

  @EventListener(ContextClosedEvent.class)
  void stopTasks() {
    stopping.complete(null);
  }

  @GetMapping("/async-decorated")
  CompletableFuture<String> failIfTaskHasTenant() {
    try (var scope = MDC.putCloseable("tenant", "a")) {
      return background.compute(
          () -> {
            evaluate("async-decorated");
            throw "a".equals(MDC.get("tenant"))
                ? new ArithmeticException("broken")
                : new IllegalStateException("the application's decorator did not run");
          });
    }
  }

  @GetMapping("/server-timeout")
  DeferredResult<String> timeOut() {
    evaluate("server-timeout");
    return new DeferredResult<>(1L);
  }

  @GetMapping("/stream")
  SseEmitter stream() throws IOException {
    return startStream("stream", false);
  }

  @GetMapping("/stream-left")
  SseEmitter streamUntilCallerLeaves() throws IOException {
    return startStream("stream-left", true);
  }

  @GetMapping("/callable")
  Callable<String> respondOnAnotherThread() {
    return () -> evaluate("callable");
  }

  @GetMapping("/async-awaited")
  CompletableFuture<String> awaitFailingTask() {
    return background.compute(() -> evaluateAndThrow("async-awaited"));
  }

  @GetMapping("/async-future")
  String awaitFuture() throws Exception {
    try (var scope = MDC.putCloseable("tenant", "async-future")) {
      return background.submit(() -> evaluate("async-future")).get();
    }
  }

  @GetMapping("/async-outliving")
  String startEndlessTask() {
    CompletableFuture<String> evaluated = new CompletableFuture<>();
    background.start(
        () -> {
          evaluated.complete(evaluate("async-outliving"));
          stopping.join();
        });
    return evaluated.join();
  }

  @GetMapping("/async-job")
  void startFailingJob() {
    background.compute(() -> flags.countRequest(() -> evaluateAndThrow("async-job")));
  }

  private SseEmitter startStream(String name, boolean endless) throws IOException {
    evaluate(name);
    SseEmitter emitter = new SseEmitter(0L);
    emitter.send("first");
    // Tomcat can reject completeWithError, and Spring would log that for a void method.
    background.compute(
        () -> {
          try {
            waitAtGate(name);
            while (endless) {
              emitter.send("next");
            }
            emitter.complete();
          } catch (IOException e) {
            emitter.completeWithError(e);
          }
          return name;
        });
    return emitter;
  }

  private String evaluate(String name) {
    return String.valueOf(flags.getBoolean(name, false, Context.of("ann")));
  }

  private String evaluateAndThrow(String name) {
    throw new IllegalStateException("broken with " + evaluate(name));
  }

  static void waitAtGate(String name) throws IOException {
    URI.create(System.getenv("HOIST_ADDR") + "/gate/" + name).toURL().openStream().close();
  }
}

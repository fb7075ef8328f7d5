package example;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import org.springframework.scheduling.annotation.Async;
import org.springframework.stereotype.Component;

/** Runs work in {@code @Async} methods. */
@Component
public class Background {
  @Async
  public void start(Runnable work) {
    work.run();
  }

  @Async
  public Future<String> submit(Supplier<String> work) {
    return CompletableFuture.completedFuture(work.get());
  }

  @Async
  public CompletableFuture<String> compute(Supplier<String> work) {
    return CompletableFuture.completedFuture(work.get());
  }
}

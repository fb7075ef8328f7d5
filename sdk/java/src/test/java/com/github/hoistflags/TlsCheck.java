package com.github.hoistflags;

import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Run by try.sh with the URL of an edge and its private CA: the client must trust the edge only
 * with that CA.
 */
public final class TlsCheck {
  private TlsCheck() {}

  public static void main(String[] arguments) {
    Options.Builder options =
        Options.builder()
            .addr(arguments[0])
            .token(System.getenv("HOIST_TOKEN"))
            .startTimeout(Duration.ofMinutes(3));
    try (HoistClient untrusting = HoistClient.start(options.build())) {
      CompletableFuture<Event> rejected = new CompletableFuture<>();
      untrusting.addListener(rejected::complete);
      Event event = rejected.orTimeout(3, TimeUnit.MINUTES).join();
      if (!event.message().contains("pass its CA in the option caFile")) {
        throw new AssertionError("expected a certificate error, got " + event);
      }
    }
    try (HoistClient trusting = HoistClient.open(options.caFile(Path.of(arguments[1])).build())) {
      if (trusting.getInt("cart.max-items", 0, Context.empty()) != 99) {
        throw new AssertionError("the client did not receive the flags of the shop");
      }
    }
  }
}

package example;

import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistException;
import com.github.hoistflags.HoistFilter;
import com.github.hoistflags.Options;
import java.nio.file.Path;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** A Spring Boot service with one hoist client. See examples/README.md for how to run it. */
@SpringBootApplication
public class ShopApplication {
  public static void main(String[] arguments) {
    SpringApplication.run(ShopApplication.class, arguments);
  }

  /** Spring closes the client after the last request, which sends the last events. */
  @Bean
  HoistClient flags(
      @Value("${hoist.addr}") String addr,
      @Value("${hoist.token}") String token,
      @Value("${hoist.cache}") String cache,
      @Value("${spring.application.name}") String application) {
    HoistClient flags =
        HoistClient.start(
            Options.builder()
                .addr(addr)
                .token(token)
                .cacheFile(cache.isEmpty() ? null : Path.of(cache))
                .application(application)
                .shutdownHook(false)
                .build());
    flags.addListener(
        event -> LoggerFactory.getLogger(ShopApplication.class).info("flags: {}", event));
    try {
      flags.waitReady();
    } catch (HoistException e) {
      LoggerFactory.getLogger(ShopApplication.class)
          .warn("starting with default flags: {}", e.getMessage());
    }
    return flags;
  }

  /** Counts failed and slow requests by variant, for rollouts. */
  @Bean
  HoistFilter flagsFilter(HoistClient flags) {
    return new HoistFilter(flags);
  }
}

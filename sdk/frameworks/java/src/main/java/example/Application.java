package example;

import java.io.IOException;
import java.io.UncheckedIOException;
import org.slf4j.MDC;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** Serves the cases of sdk/frameworks/README.md with Spring MVC. */
@SpringBootApplication
@EnableAsync
@EnableScheduling
public class Application {
  public static void main(String[] arguments) {
    SpringApplication.run(Application.class, arguments);
  }

  @Scheduled(fixedRate = 60_000)
  void runTimer() {}

  @Bean
  TaskDecorator tenantDecorator() {
    return task -> {
      String tenant = MDC.get("tenant");
      return () -> {
        try (var scope = MDC.putCloseable("tenant", tenant)) {
          task.run();
          if ("async-future".equals(tenant)) {
            Cases.waitAtGate(tenant); // The decorator outlives the request.
          }
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      };
    };
  }
}

package example;

import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistFilter;
import com.github.hoistflags.Options;
import java.time.Duration;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.annotation.EnableAsync;

/** Serves the cases of sdk/frameworks/README.md with Spring MVC. */
@SpringBootApplication
@EnableAsync
public class Application {
  public static void main(String[] arguments) {
    SpringApplication.run(Application.class, arguments);
  }

  @Bean
  HoistClient flags() {
    return HoistClient.open(
        Options.builder()
            .addr(System.getenv("HOIST_ADDR"))
            .token(System.getenv("HOIST_TOKEN"))
            .startTimeout(Duration.ofMinutes(1))
            .build());
  }

  @Bean
  HoistFilter flagsFilter(HoistClient flags) {
    return new HoistFilter(flags);
  }

  @Bean
  TaskDecorator flagsDecorator(HoistClient flags) {
    return flags::bindRequest;
  }
}

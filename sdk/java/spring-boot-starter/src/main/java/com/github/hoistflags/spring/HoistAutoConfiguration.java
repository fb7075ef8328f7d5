package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;
import org.springframework.core.env.Environment;

/**
 * Provides a client, counts HTTP requests, and carries them into tasks. A client or a filter that
 * the application defines replaces the starter's.
 */
@AutoConfiguration
@Import({ClientConfiguration.class, FilterConfiguration.class})
public class HoistAutoConfiguration {
  @Bean
  @ConditionalOnSingleCandidate(HoistClient.class)
  static ExecutorPostProcessor hoistExecutorPostProcessor(
      ObjectProvider<HoistClient> client, Environment environment) {
    // HoistProperties is no bean if the application defines the client.
    boolean enabled =
        Binder.get(environment).bind("hoist.bind-executors", Boolean.class).orElse(true);
    return new ExecutorPostProcessor(client, enabled);
  }
}

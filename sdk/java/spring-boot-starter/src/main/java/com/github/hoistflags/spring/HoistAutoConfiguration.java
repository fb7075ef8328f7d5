package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Import;

/**
 * Provides a client, counts HTTP requests, and carries them into tasks. A client or a filter that
 * the application defines replaces the starter's.
 */
@AutoConfiguration
@Import({ClientConfiguration.class, FilterConfiguration.class})
public class HoistAutoConfiguration {
  @Bean
  @ConditionalOnSingleCandidate(HoistClient.class)
  static ExecutorPostProcessor hoistExecutorPostProcessor(ObjectProvider<HoistClient> client) {
    return new ExecutorPostProcessor(client);
  }
}

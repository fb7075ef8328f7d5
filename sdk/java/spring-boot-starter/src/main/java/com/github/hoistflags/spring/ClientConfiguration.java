package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistException;
import com.github.hoistflags.TestFlags;
import java.nio.file.Path;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;

/** Creates the client from the properties. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnMissingBean(HoistClient.class)
@EnableConfigurationProperties(HoistProperties.class)
class ClientConfiguration {
  private static final Log LOG = LogFactory.getLog(HoistAutoConfiguration.class);

  @Bean
  HoistClient hoistClient(
      HoistProperties properties, Environment environment, ObjectProvider<TestFlags> testFlags) {
    if (properties.testMode()) {
      LOG.warn("hoist.test-mode is set, so no change or kill reaches this process");
      return testFlags.getObject().client();
    }
    HoistClient client =
        HoistClient.start(properties.toOptions(environment.getProperty("spring.application.name")));
    if (properties.isOffline()) {
      LOG.warn("hoist.offline-file is set, so no change or kill reaches this process");
    }
    try {
      client.waitReady();
    } catch (HoistException e) {
      LOG.warn("starting with default flags: " + e.getMessage());
    }
    return client;
  }

  @Bean
  @ConditionalOnMissingBean
  @ConditionalOnProperty("hoist.test-mode")
  TestFlags hoistTestFlags(HoistProperties properties) {
    Path file = properties.offlinePath();
    return file == null ? new TestFlags() : new TestFlags().load(file);
  }
}

package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistFilter;
import jakarta.servlet.DispatcherType;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnSingleCandidate;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.Ordered;

/** Registers the filter. No other class of the starter needs the servlet API. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
@ConditionalOnSingleCandidate(HoistClient.class)
class FilterConfiguration {
  /** Directly inside Spring's observation filter, so that the SDK's log lines have trace IDs. */
  private static final int ORDER = Ordered.HIGHEST_PRECEDENCE + 2;

  @Bean
  @ConditionalOnMissingBean(
      value = HoistFilter.class,
      parameterizedContainer = FilterRegistrationBean.class)
  FilterRegistrationBean<HoistFilter> hoistFilterRegistration(HoistClient client) {
    FilterRegistrationBean<HoistFilter> registration =
        new FilterRegistrationBean<>(new HoistFilter(client));
    registration.setDispatcherTypes(DispatcherType.REQUEST, DispatcherType.ASYNC);
    registration.setOrder(ORDER);
    return registration;
  }
}

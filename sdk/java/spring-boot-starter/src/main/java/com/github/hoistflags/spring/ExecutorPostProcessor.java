package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
import java.util.Objects;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.Consumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

/**
 * Adds {@link HoistClient#bindRequest} to the decorator of each executor bean. A TaskDecorator bean
 * would not reach the application's own executors, and Spring Boot 3 applies no decorator if it
 * finds two.
 *
 * <p>Subclasses and pools with a custom rejection handler are left unchanged, because they can
 * depend on the class of a task, as a priority queue does.
 */
final class ExecutorPostProcessor implements BeanPostProcessor, SmartInitializingSingleton {
  private static final Log LOG = LogFactory.getLog(HoistAutoConfiguration.class);

  /** Spring's executors have no getter for this field. */
  private static final String DECORATOR_FIELD = "taskDecorator";

  private final ObjectProvider<HoistClient> provider;

  /** Null during the start, because a post-processor must not create other beans early. */
  private volatile HoistClient client;

  ExecutorPostProcessor(ObjectProvider<HoistClient> provider) {
    this.provider = provider;
  }

  @Override
  public void afterSingletonsInstantiated() {
    client = provider.getObject();
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof ThreadPoolTaskExecutor pool && isStandardPool(pool)) {
      extendDecorator(pool, name, pool::setTaskDecorator);
    } else if (bean.getClass() == SimpleAsyncTaskExecutor.class) {
      extendDecorator(bean, name, ((SimpleAsyncTaskExecutor) bean)::setTaskDecorator);
    }
    return bean;
  }

  private static boolean isStandardPool(ThreadPoolTaskExecutor pool) {
    return pool.getClass() == ThreadPoolTaskExecutor.class
        && pool.getThreadPoolExecutor().getRejectedExecutionHandler().getClass().getEnclosingClass()
            == ThreadPoolExecutor.class;
  }

  private void extendDecorator(Object executor, String name, Consumer<TaskDecorator> setter) {
    DirectFieldAccessor fields = new DirectFieldAccessor(executor);
    if (!fields.isReadableProperty(DECORATOR_FIELD)) {
      LOG.warn("cannot read the decorator of " + name + "; wrap its tasks in bindRequest");
      return;
    }
    TaskDecorator existing =
        fields.getPropertyValue(DECORATOR_FIELD) instanceof TaskDecorator found
            ? found
            : task -> task;
    // bindRequest must see a future to know when it is done. Any other task may be of a class that
    // the application's decorator looks for.
    setter.accept(
        task ->
            task instanceof Future
                ? existing.decorate(bindRequest(task))
                : bindRequest(existing.decorate(task)));
  }

  private Runnable bindRequest(Runnable task) {
    // A mock of the client returns null.
    return client == null ? task : Objects.requireNonNullElse(client.bindRequest(task), task);
  }
}

package com.github.hoistflags.spring;

import com.github.hoistflags.HoistClient;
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
 * finds two. The binding encloses the result of the application's decorator, which therefore gets
 * the task as it was submitted.
 *
 * <p>Subclasses and pools with a custom rejection handler are left unchanged, because they can
 * depend on the class of a task, as a priority queue does.
 */
final class ExecutorPostProcessor implements BeanPostProcessor, SmartInitializingSingleton {
  private static final Log LOG = LogFactory.getLog(HoistAutoConfiguration.class);

  /** Spring's executors have no getter for this field. */
  private static final String DECORATOR_FIELD = "taskDecorator";

  private final ObjectProvider<HoistClient> provider;
  private final boolean enabled;

  /** Null during the start, because a post-processor must not create other beans early. */
  private volatile HoistClient client;

  ExecutorPostProcessor(ObjectProvider<HoistClient> provider, boolean enabled) {
    this.provider = provider;
    this.enabled = enabled;
  }

  @Override
  public void afterSingletonsInstantiated() {
    client = provider.getObject();
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!enabled) {
      return bean;
    }
    try {
      if (bean instanceof ThreadPoolTaskExecutor pool && isStandardPool(pool)) {
        extendDecorator(pool, pool::setTaskDecorator);
      } else if (bean.getClass() == SimpleAsyncTaskExecutor.class) {
        extendDecorator(bean, ((SimpleAsyncTaskExecutor) bean)::setTaskDecorator);
      }
    } catch (RuntimeException e) { // A mock, a pool that is not initialized, or a missing field.
      LOG.warn(
          "cannot inspect the executor "
              + name
              + ", so it is left unchanged; wrap its tasks in bindRequest: "
              + e);
    }
    return bean;
  }

  private static boolean isStandardPool(ThreadPoolTaskExecutor pool) {
    return pool.getClass() == ThreadPoolTaskExecutor.class
        && pool.getThreadPoolExecutor().getRejectedExecutionHandler().getClass().getEnclosingClass()
            == ThreadPoolExecutor.class;
  }

  private void extendDecorator(Object executor, Consumer<TaskDecorator> setter) {
    TaskDecorator existing =
        new DirectFieldAccessor(executor).getPropertyValue(DECORATOR_FIELD)
                instanceof TaskDecorator found
            ? found
            : task -> task;
    setter.accept(task -> bindRequest(task, existing.decorate(task)));
  }

  /** Returns the decorated task, bound to this thread's request if there is one. */
  private Runnable bindRequest(Runnable task, Runnable decorated) {
    Runnable unbound =
        task instanceof Future<?> future ? new DecoratedFuture<>(decorated, future) : decorated;
    Runnable bound = client == null ? null : client.bindRequest(unbound); // A mock returns null.
    if (bound == null || bound == unbound) {
      return decorated;
    }
    // A pool purges only those cancelled tasks that are futures.
    return task instanceof Future<?> future ? new DecoratedFuture<>(bound, future) : bound;
  }
}

package example;

import static org.assertj.core.api.Assertions.assertThat;

import com.github.hoistflags.Context;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistFilter;
import com.github.hoistflags.TestFlags;
import com.github.hoistflags.spring.HoistAutoConfiguration;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.mockito.Mockito;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.context.runner.WebApplicationContextRunner;
import org.springframework.boot.web.servlet.FilterRegistrationBean;
import org.springframework.core.task.AsyncTaskExecutor;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.core.task.support.TaskExecutorAdapter;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

class StarterTest {
  private static final AutoConfigurations STARTER =
      AutoConfigurations.of(HoistAutoConfiguration.class);

  private final WebApplicationContextRunner runner =
      new WebApplicationContextRunner().withConfiguration(STARTER);

  @Test
  void start_needsExactlyOneSource() {
    runner
        .withPropertyValues("hoist.addr=")
        .run(app -> assertThat(app).getFailure().hasMessageContaining("hoist.test-mode=true"));
    runner
        .withPropertyValues("hoist.addr=127.0.0.1:0", "hoist.offline-file=flags.json")
        .run(app -> assertThat(app).getFailure().hasMessageContaining("HOIST_ADDR"));
    runner
        .withPropertyValues("hoist.offline-file=classpath:absent.json")
        .run(app -> assertThat(app).getFailure().hasMessageContaining("hoist.offline-file"));
  }

  @Test
  void start_servesDefaultsWhileServerIsSilent() throws IOException {
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      runner
          .withPropertyValues("hoist.addr=127.0.0.1:" + silent.getLocalPort())
          .withPropertyValues("hoist.start-timeout=0s", "hoist.cache-file=")
          .run(app -> assertThat(evaluate(app.getBean(HoistClient.class))).isFalse());
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"src/test/resources/flags.json", "classpath:flags.json"})
  void offlineFile_isServedWithAndWithoutTestMode(String location) {
    for (boolean testMode : List.of(false, true)) {
      new ApplicationContextRunner()
          .withConfiguration(STARTER)
          .withPropertyValues("hoist.offline-file=" + location)
          .withPropertyValues("hoist.test-mode=" + testMode)
          .run(app -> assertThat(evaluate(app.getBean(HoistClient.class))).isTrue());
    }
  }

  @Test
  void beansOfApplication_replaceThoseOfStarter() {
    HoistClient client = new TestFlags().client();
    runner
        .withBean("flags", HoistClient.class, () -> client)
        .run(app -> assertThat(app).hasSingleBean(HoistClient.class))
        .run(app -> assertThat(app).hasSingleBean(FilterRegistrationBean.class))
        .withBean(HoistFilter.class, () -> new HoistFilter(client))
        .run(app -> assertThat(app).doesNotHaveBean(FilterRegistrationBean.class));
  }

  @Test
  void executorsOfApplication_keepDecoratorAndBindRequest() {
    List<Runnable> decorated = new ArrayList<>();
    TaskDecorator decorator =
        task -> {
          decorated.add(task);
          return task;
        };
    ThreadPoolTaskExecutor pool = new ThreadPoolTaskExecutor();
    pool.setTaskDecorator(decorator);
    SimpleAsyncTaskExecutor simple = new SimpleAsyncTaskExecutor();
    simple.setTaskDecorator(decorator);
    assertBindsRequest(pool, true);
    assertBindsRequest(simple, true);
    assertThat(decorated).hasSize(2);
  }

  @Test
  void executorsThatSeeTheirTasks_areLeftUnchanged() {
    ThreadPoolTaskExecutor rejecting = new ThreadPoolTaskExecutor();
    rejecting.setRejectedExecutionHandler((task, pool) -> ((Future<?>) task).cancel(false));
    assertBindsRequest(rejecting, false);
    assertBindsRequest(new ThreadPoolTaskExecutor() {}, false);
  }

  @Test
  void decorator_getsTheSubmittedFuture() {
    List<Runnable> decorated = new ArrayList<>();
    ThreadPoolTaskExecutor pool = new ThreadPoolTaskExecutor();
    pool.setTaskDecorator(
        task -> {
          decorated.add(task);
          return task;
        });
    Runnable plain = () -> {};
    runner
        .withPropertyValues("hoist.test-mode=true")
        .withBean(AsyncTaskExecutor.class, () -> pool)
        .run(
            app -> {
              HoistClient flags = app.getBean(HoistClient.class);
              Future<?> submitted = flags.countRequest(() -> pool.submit(plain));
              flags.countRequest(() -> pool.execute(plain));
              assertThat(decorated).containsExactly((Runnable) submitted, plain);
            });
  }

  @Test
  void purge_removesOnlyCancelledTasks() {
    ThreadPoolTaskExecutor pool = new ThreadPoolTaskExecutor();
    runner
        .withPropertyValues("hoist.test-mode=true")
        .withBean(ThreadPoolTaskExecutor.class, () -> pool)
        .run(
            app -> {
              HoistClient flags = app.getBean(HoistClient.class);
              CountDownLatch release = new CountDownLatch(1);
              pool.submit(() -> release.await(1, TimeUnit.MINUTES));
              Future<?> kept = flags.countRequest(() -> pool.submit(() -> {}));
              flags.countRequest(() -> pool.submit(() -> {})).cancel(false);
              pool.getThreadPoolExecutor().purge();
              assertThat(pool.getQueueSize()).isEqualTo(1);
              release.countDown();
              kept.get();
            });
  }

  @Test
  void bindExecutors_turnsTheChangeOff() {
    assertBindsRequest(new ThreadPoolTaskExecutor(), true, "hoist.bind-executors=true");
    assertBindsRequest(new ThreadPoolTaskExecutor(), false, "hoist.bind-executors=false");
    assertBindsRequest(new SimpleAsyncTaskExecutor(), false, "hoist.bind-executors=off");
  }

  @Test
  void executorThatCannotBeInspected_isSkipped() {
    ThreadPoolTaskExecutor mock = Mockito.mock(ThreadPoolTaskExecutor.class);
    runner
        .withPropertyValues("hoist.test-mode=true")
        .withBean(ThreadPoolTaskExecutor.class, () -> mock)
        .run(app -> assertThat(app).hasNotFailed());
    Mockito.verify(mock, Mockito.never()).setTaskDecorator(Mockito.any());
  }

  @Test
  void wrappedPool_bindsRequestWithTheGuidesLine() {
    HoistClient flags = new TestFlags().client();
    ThreadPoolTaskExecutor pool = new ThreadPoolTaskExecutor();
    pool.setTaskDecorator(flags::bindRequest);
    pool.initialize();
    assertBindsRequest(new TaskExecutorAdapter(pool), true);
    pool.shutdown();
  }

  @Test
  void failOnError_isCreatedDespiteLazyInitialization() {
    runner
        .withPropertyValues("hoist.test-mode=true")
        .withInitializer(
            app -> app.addBeanFactoryPostProcessor(new LazyInitializationBeanFactoryPostProcessor()))
        .withUserConfiguration(FailOnError.class)
        .run(app -> assertThat(app.getBeanFactory().containsSingleton("failOnError")).isTrue());
  }

  private void assertBindsRequest(
      AsyncTaskExecutor executor, boolean expected, String... properties) {
    Runnable probe = () -> {}; // Outside a request, bindRequest returns its argument.
    runner
        .withPropertyValues("hoist.test-mode=true")
        .withPropertyValues(properties)
        .withBean(AsyncTaskExecutor.class, () -> executor)
        .run(
            app -> {
              HoistClient flags = app.getBean(HoistClient.class);
              Callable<Boolean> hasRequest = () -> flags.bindRequest(probe) != probe;
              Future<Boolean> result = flags.countRequest(() -> executor.submit(hasRequest));
              assertThat(result.get()).isEqualTo(expected);
            });
  }

  private static boolean evaluate(HoistClient flags) {
    return flags.getBoolean("new-checkout", false, Context.of("ann"));
  }
}

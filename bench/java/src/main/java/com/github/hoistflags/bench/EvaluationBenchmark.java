package com.github.hoistflags.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.openjdk.jmh.annotations.Benchmark;
import org.openjdk.jmh.annotations.BenchmarkMode;
import org.openjdk.jmh.annotations.Fork;
import org.openjdk.jmh.annotations.Measurement;
import org.openjdk.jmh.annotations.Mode;
import org.openjdk.jmh.annotations.OutputTimeUnit;
import org.openjdk.jmh.annotations.Param;
import org.openjdk.jmh.annotations.Scope;
import org.openjdk.jmh.annotations.Setup;
import org.openjdk.jmh.annotations.State;
import org.openjdk.jmh.annotations.TearDown;
import org.openjdk.jmh.annotations.Warmup;

/** One evaluation through an SDK's public API, among 1,000 flags, for 1,000 users in turn. */
@State(Scope.Thread)
@BenchmarkMode(Mode.AverageTime)
@OutputTimeUnit(TimeUnit.NANOSECONDS)
@Fork(1)
@Warmup(iterations = 5, time = 500, timeUnit = TimeUnit.MILLISECONDS)
@Measurement(iterations = 5, time = 400, timeUnit = TimeUnit.MILLISECONDS)
public class EvaluationBenchmark {
  @Param({"static", "five-rules", "split", "list-of-10000"})
  public String flag;

  @Param({"hoist", "hoist-counting", "LaunchDarkly", "Unleash", "GrowthBook"})
  public String sdk;

  private Sdk subject;
  private int users;
  private int user;

  /**
   * Checks the results of every flag. As in an application, the JIT then has seen more than one
   * shape.
   */
  @Setup
  public void open() throws IOException {
    Path folder = Path.of(System.getProperty("bench.folder"));
    subject =
        switch (sdk) {
          case "hoist" -> new HoistSdk(false);
          case "hoist-counting" -> new HoistSdk(true);
          case "LaunchDarkly" -> new LaunchDarklySdk(folder);
          case "Unleash" -> new UnleashSdk(folder);
          case "GrowthBook" -> new GrowthBookSdk();
          default -> throw new IllegalArgumentException("unknown SDK " + sdk);
        };
    flag = flag.intern(); // Applications pass literals.
    users = Workload.USERS.size();
    for (String key : Workload.FLAGS) {
      long on = IntStream.range(0, users).filter(each -> subject.evaluate(key, each)).count();
      if (key.equals("split") ? Math.abs(on - users / 2) > 60 : on != users) {
        throw new IllegalStateException(sdk + ": " + key + " is on for " + on + " of " + users);
      }
    }
    long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(300);
    for (int i = 0; System.nanoTime() < end; i++) {
      for (String key : Workload.FLAGS) {
        subject.evaluate(key, i % users);
      }
    }
  }

  @TearDown
  public void close() throws IOException {
    subject.close();
  }

  @Benchmark
  public boolean evaluate() {
    user = user + 1 == users ? 0 : user + 1;
    return subject.evaluate(flag, user);
  }
}

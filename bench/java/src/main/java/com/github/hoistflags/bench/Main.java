package com.github.hoistflags.bench;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import org.openjdk.jmh.profile.GCProfiler;
import org.openjdk.jmh.results.RunResult;
import org.openjdk.jmh.runner.Runner;
import org.openjdk.jmh.runner.options.CommandLineOptions;
import org.openjdk.jmh.runner.options.OptionsBuilder;

/** Starts hoist, runs the benchmark with the given JMH options, and prints a table. */
public final class Main {
  private Main() {}

  public static void main(String[] arguments) throws Exception {
    Path folder = Files.createTempDirectory(Path.of("target"), "run").toAbsolutePath();
    Path flags = Files.writeString(folder.resolve("flags.json"), HoistSdk.definitions());
    Path tokens = folder.resolve("tokens.yaml");
    ProcessBuilder command =
        new ProcessBuilder(
            System.getenv("HOIST_BINARY"),
            "dev",
            flags.toString(),
            "--http",
            "127.0.0.1:0",
            "--token-file",
            tokens.toString(),
            "--stop-with-stdin");
    command.environment().put("HOME", folder.toString());
    Process server = command.redirectError(ProcessBuilder.Redirect.INHERIT).start();
    try {
      String addr =
          Objects.requireNonNull(server.inputReader().readLine(), "hoist did not start")
              .replaceAll(".*(127\\.0\\.0\\.1:\\d+).*", "http://$1");
      String token = Files.readString(tokens).replaceAll("(?ms).*^server: (\\S+).*", "$1");
      print(
          new Runner(
                  new OptionsBuilder()
                      .parent(new CommandLineOptions(arguments))
                      .addProfiler(GCProfiler.class)
                      .shouldFailOnError(true)
                      .jvmArgsAppend(
                          "-Dhoist.addr=" + addr,
                          "-Dhoist.token=" + token,
                          "-Dbench.folder=" + folder,
                          "-Dslf4j.internal.verbosity=ERROR",
                          "-Djmh.shutdownTimeout=0")
                      .build())
              .run());
    } finally {
      server.destroy();
    }
  }

  private static void print(Collection<RunResult> results) {
    List<String> sdks =
        results.stream().map(result -> result.getParams().getParam("sdk")).distinct().toList();
    System.out.printf(
        "%n| ns (bytes allocated), Java %s | %s |%n|---|%s%n",
        System.getProperty("java.version"), String.join(" | ", sdks), "--:|".repeat(sdks.size()));
    Map<String, StringBuilder> rows = new LinkedHashMap<>();
    for (RunResult result : results) {
      double bytes = result.getSecondaryResults().get("gc.alloc.rate.norm").getScore();
      double median = result.getPrimaryResult().getStatistics().getPercentile(50);
      rows.computeIfAbsent(
              result.getParams().getParam("flag"), flag -> new StringBuilder("| " + flag + " |"))
          .append(String.format(Locale.ROOT, " %,.1f (%,.0f) |", median, bytes));
    }
    rows.values().forEach(System.out::println);
  }
}

package com.github.hoistflags.bench;

import dev.openfeature.sdk.NoOpProvider;
import dev.openfeature.sdk.OpenFeatureAPI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Starts hoist, times the SDKs in alternating rounds, and prints a table. */
public final class Main {
  private static final int WARM_UP_ROUNDS = 60;
  private static final int ROUNDS = 21;

  private Main() {}

  public static void main(String[] arguments) throws Exception {
    Path folder = Files.createTempDirectory(Path.of("target"), "run").toAbsolutePath();
    Path flags = Files.writeString(folder.resolve("flags.json"), HoistSdk.definitions());
    ProcessBuilder command =
        HoistSdk.command(
            folder,
            "dev",
            flags.toString(),
            "--http=127.0.0.1:0",
            "--insecure-no-auth",
            "--stop-with-stdin");
    Process server = command.redirectError(folder.resolve("log").toFile()).start();
    try {
      String addr =
          Objects.requireNonNull(server.inputReader().readLine(), "hoist did not start")
              .replaceAll(".*(127\\.0\\.0\\.1:\\d+).*", "http://$1");
      try (HoistSdk hoist = new HoistSdk(folder, addr);
          Sdk launchDarkly = new LaunchDarklySdk(folder);
          Sdk unleash = new UnleashSdk(folder, addr)) {
        List<Row> rows = new ArrayList<>();
        Stream.of(hoist, launchDarkly, unleash).forEach(sdk -> rows.addAll(sdk.rows()));
        rows.forEach(row -> Workload.FLAGS.forEach(row::check));
        rows.add(Row.throughOpenFeature("a provider that returns a constant", new NoOpProvider()));
        printTable(rows, new Cell(hoist.inRequest(), Workload.ROLLING));
        OpenFeatureAPI.getInstance().shutdown();
      }
    } finally {
      server.destroy();
    }
  }

  private static void printTable(List<Row> rows, Cell rolling) {
    List<List<Cell>> table =
        rows.stream()
            .map(row -> Workload.FLAGS.stream().map(flag -> new Cell(row, flag)).toList())
            .toList();
    for (int round = 0; round < WARM_UP_ROUNDS + ROUNDS; round++) {
      table.forEach(cells -> cells.forEach(Cell::measure));
      rolling.measure();
    }
    System.out.printf(
        "| Java %s | context | %s, ns |%n|---|---|%s%n",
        System.getProperty("java.version"),
        String.join(", ns | ", Workload.FLAGS),
        "--:|".repeat(Workload.FLAGS.size()));
    for (int i = 0; i < rows.size(); i++) {
      List<String> figures = table.get(i).stream().map(cell -> cell.median(ROUNDS)).toList();
      System.out.printf(
          "| %s | %s | %s |%n",
          rows.get(i).sdk(), rows.get(i).context(), String.join(" | ", figures));
    }
    System.out.printf(
        "%nIn a request, the flag of the running rollout takes %s ns.%n", rolling.median(ROUNDS));
  }
}

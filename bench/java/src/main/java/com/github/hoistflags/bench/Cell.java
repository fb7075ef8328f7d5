package com.github.hoistflags.bench;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** The times of one row for one flag. */
final class Cell {
  private static final long ROUND_NANOS = 10_000_000;

  /** The process's CPU time would be too coarse, and would include the compilers. */
  private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();

  private final Row row;
  private final String flag;
  private final List<Double> nanos = new ArrayList<>();

  /** Keeps the compiler from discarding the results. */
  private volatile long served;

  Cell(Row row, String flag) {
    this.row = row;
    this.flag = flag;
  }

  void measure() {
    row.around().accept(this::runRound);
  }

  private void runRound() {
    long calls = 0;
    long began = THREADS.getCurrentThreadCpuTime();
    for (long start = System.nanoTime();
        calls == 0 || System.nanoTime() - start < ROUND_NANOS;
        calls += Workload.USERS.size()) {
      served = row.callForUsers(flag);
    }
    nanos.add((double) (THREADS.getCurrentThreadCpuTime() - began) / calls);
  }

  /** Returns the median of the last rounds. The earlier ones have warmed up the compiler. */
  String median(int rounds) {
    List<Double> last = nanos.stream().skip(nanos.size() - rounds).sorted().toList();
    return String.format(Locale.ROOT, "%,.0f", last.get(rounds / 2));
  }
}

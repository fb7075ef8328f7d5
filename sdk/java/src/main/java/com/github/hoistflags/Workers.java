package com.github.hoistflags;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;

/** The daemon threads of one client. */
final class Workers {
  private static final int STOP_WAIT_MS = 500;
  private static final int RESTART_AFTER_MS = 1000;

  private final ExecutorService pool =
      Executors.newCachedThreadPool(task -> daemon(task, "hoist-worker"));
  private final Events events;

  /** Background work that ends when its thread is interrupted. */
  interface Job {
    void run() throws InterruptedException;
  }

  Workers(Events events) {
    this.events = events;
  }

  static Thread daemon(Runnable task, String name) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    return thread;
  }

  /** Runs a job in its own thread. After {@link #stop} it does nothing. */
  Future<?> start(Job job) {
    try {
      return pool.submit(
          () -> {
            try {
              job.run();
            } catch (InterruptedException stopped) {
              Thread.currentThread().interrupt();
            } catch (RuntimeException | Error e) { // The future would hide it.
              events.warn("worker", "a background task failed: " + e);
            }
          });
    } catch (RejectedExecutionException stopped) {
      return CompletableFuture.completedFuture(null);
    }
  }

  /** Like {@link #start}, and restarts the job whenever it throws. */
  Future<?> keepRunning(Job job) {
    return start(
        () -> {
          while (true) {
            try {
              job.run();
              return;
            } catch (RuntimeException | Error e) {
              warnOfRestart(e);
            }
            Thread.sleep(RESTART_AFTER_MS);
          }
        });
  }

  private void warnOfRestart(Throwable failure) {
    try {
      events.warn("restart", "a background task failed, and is restarted: " + failure);
    } catch (OutOfMemoryError stillShort) {
      // The warning needs memory, and the restart must not depend on it.
    }
  }

  /** Interrupts all jobs, and waits briefly for them to end. */
  void stop() {
    pool.shutdownNow();
    try {
      pool.awaitTermination(STOP_WAIT_MS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}

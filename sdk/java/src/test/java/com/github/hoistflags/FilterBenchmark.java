package com.github.hoistflags;

import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.lang.management.ThreadMXBean;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.apache.catalina.startup.Tomcat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Prints Tomcat's throughput with the filter, relative to that without it, from the CPU time of its
 * threads. Short rounds alternate, and the result is the median ratio. DESIGN.md has the command.
 */
class FilterBenchmark {
  private static final ThreadMXBean THREADS = ManagementFactory.getThreadMXBean();
  private static final int PER_ROUND = 50;
  private static final int ROUNDS = 1500;

  @Test
  void measureThroughput(@TempDir Path folder) throws Exception {
    Canary canary = new Canary();
    Tomcat tomcat =
        canary.serve(folder, (in, out) -> out.getWriter().print(canary.evaluate() + "!"), "/a");
    try (Socket socket = new Socket("127.0.0.1", tomcat.getConnector().getLocalPort())) {
      for (String label : List.of(Canary.COUNTED_LABEL, "no rollout", Canary.COUNTED_LABEL)) {
        canary.setLabel(label);
        long[] threads = serverThreads();
        double[] ratios = new double[ROUNDS];
        for (int i = 0; i < ROUNDS; i++) {
          ratios[i] = timeRound(socket, "/b", threads) / timeRound(socket, "/a", threads);
        }
        Arrays.sort(ratios);
        System.out.printf("%s: %.3f%n", label, ratios[ROUNDS / 2]);
      }
    } finally {
      tomcat.stop();
    }
  }

  private static long[] serverThreads() {
    return Arrays.stream(THREADS.dumpAllThreads(false, false, 0))
        .filter(thread -> thread.getThreadName().startsWith("http-"))
        .mapToLong(ThreadInfo::getThreadId)
        .toArray();
  }

  private static long cpuTime(long[] threads) {
    return Arrays.stream(threads).map(THREADS::getThreadCpuTime).sum();
  }

  private static double timeRound(Socket socket, String path, long[] threads) throws IOException {
    byte[] request =
        ("GET " + path + " HTTP/1.1\r\nHost: shop\r\n\r\n").getBytes(StandardCharsets.UTF_8);
    byte[] response = new byte[1024];
    long began = cpuTime(threads);
    for (int i = 0; i < PER_ROUND; i++) {
      socket.getOutputStream().write(request);
      int length;
      do {
        length = socket.getInputStream().read(response);
      } while (response[length - 1] != '!');
    }
    return cpuTime(threads) - began;
  }
}

package com.github.hoistflags;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.apache.catalina.startup.Tomcat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Prints Tomcat's throughput with the filter, relative to that without it. The client pipelines its
 * requests, so nearly all the time is the server's. Short rounds alternate, and the result is the
 * median ratio. DESIGN.md has the command.
 */
class FilterBenchmark {
  private static final int PER_ROUND = 50;
  private static final int ROUNDS = 4000;

  @Test
  void measureThroughput(@TempDir Path folder) throws Exception {
    Canary canary = new Canary();
    Tomcat tomcat =
        canary.serve(folder, (in, out) -> out.getWriter().print(canary.evaluate() + "!"), "/a");
    try (Socket socket = new Socket("127.0.0.1", tomcat.getConnector().getLocalPort())) {
      for (String label : List.of(Canary.COUNTED_LABEL, "no rollout", Canary.COUNTED_LABEL)) {
        canary.setLabel(label);
        double[] ratios = new double[ROUNDS];
        for (int i = 0; i < ROUNDS; i++) {
          ratios[i] = timeRound(socket, "/b") / timeRound(socket, "/a");
        }
        Arrays.sort(ratios);
        System.out.printf("%s: %.3f%n", label, ratios[ROUNDS / 2]);
      }
    } finally {
      tomcat.stop();
    }
  }

  private static double timeRound(Socket socket, String path) throws IOException {
    String request = "GET " + path + " HTTP/1.1\r\nHost: shop\r\n\r\n";
    byte[] buffer = request.repeat(PER_ROUND).getBytes(StandardCharsets.UTF_8);
    double began = Clock.now();
    socket.getOutputStream().write(buffer);
    for (int responses = 0; responses < PER_ROUND; ) {
      int length = socket.getInputStream().read(buffer);
      if (length < 0) {
        throw new IOException("the server closed the connection");
      }
      for (int i = 0; i < length; i++) {
        responses += buffer[i] == '!' ? 1 : 0;
      }
    }
    return Clock.now() - began;
  }
}

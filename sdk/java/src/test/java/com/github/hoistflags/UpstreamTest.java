package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.github.hoistflags.internal.Environment;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

class UpstreamTest {
  /** A save first reads the old file, which never ends if that is a named pipe without a writer. */
  @Test
  @DisabledOnOs(OS.WINDOWS)
  void close_waitsForASlowSaveAndReportsIt(@TempDir Path folder) throws Exception {
    Path file = folder.resolve("flags.cache");
    Log log = new Log();
    try (ServerSocket silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      Options options =
          Options.builder()
              .addr("127.0.0.1:" + silent.getLocalPort())
              .token("token-1")
              .cacheFile(file)
              .build();
      Events events = new Events(log);
      Replica replica = new Replica(events, options);
      Upstream upstream = new Upstream(options, replica, events, null);
      assertEquals(0, new ProcessBuilder("mkfifo", file.toString()).start().waitFor());
      Environment flags =
          Environment.EMPTY
              .edit()
              .put(
                  "switch",
                  "{\"key\": \"switch\", \"variants\": [{\"key\": \"on\", \"value\": true}], \"default\": {\"variant\": \"on\"}}")
              .build();
      replica.restore(new Copy(flags, "epoch", 1, 1, 0), 0, true);

      double began = Clock.now();
      upstream.close();

      assertTrue(Clock.now() - began > 4000, "close did not use its time limit");
      assertTrue(
          log.lines.stream().anyMatch(line -> line.contains("was not saved")),
          log.lines.toString());
    }
  }
}

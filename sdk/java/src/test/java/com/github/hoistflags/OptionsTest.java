package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class OptionsTest {
  private static void assertRejected(String option, Consumer<Options.Builder> change) {
    String message =
        assertThrows(IllegalArgumentException.class, () -> change.accept(Options.builder()))
            .getMessage();
    assertTrue(message.startsWith("invalid " + option), message);
    assertFalse(message.contains("secret"), message);
  }

  @Test
  void builder_namesTheInvalidOption(@TempDir Path folder) throws IOException {
    Path empty = Files.createFile(folder.resolve("ca.pem"));
    assertRejected("addr", options -> options.addr(null).build());
    assertRejected("addr", options -> options.addr("ftp://127.0.0.1"));
    assertRejected(
        "addr \"flags:7700\": expected a scheme: write https://flags:7700, or http://flags:7700",
        options -> options.addr("flags:7700"));
    assertRejected("addr", options -> options.addr("127.0.0.1:99999"));
    assertRejected("addr", options -> options.addr("http://user:secret@127.0.0.1"));
    assertRejected("addr", options -> options.addr("https://shop_hoist_1"));
    assertRejected("addr", options -> options.addr("shop_hoist_1:99999"));
    assertRejected("token", options -> options.token("secret\nsecret"));
    assertRejected("staleAfter", options -> options.staleAfter(Duration.ofMillis(4999)));
    assertRejected("cacheWait", options -> options.cacheWait(Duration.ofMillis(-1)));
    assertRejected("application", options -> options.application("é".repeat(65)));
    assertRejected(
        "exposureAttributes", options -> options.exposureAttributes(List.of("/user/plan")));
    assertRejected(
        "offlineFile", options -> options.offlineFile(empty).addr("127.0.0.1:7700").build());
    assertRejected("caFile", options -> options.caFile(empty));
  }

  @Test
  void addr_acceptsListsAndPaths() {
    assertEquals(
        List.of("http://127.0.0.1:7700", "https://[::1]:443/hoist"),
        Options.builder().addr(" 127.0.0.1:7700, HTTPS://[::1]:443/hoist/\n").build().addresses);
  }

  @Test
  void identity_namesTheProgramAndTheVersionOfThePom() {
    assertEquals("shop", Identity.programName("/srv/shop-1.2.0-SNAPSHOT.jar --password=/a/secret"));
    assertEquals("Main", Identity.programName("com.example.Main a.b"));
    assertEquals(System.getProperty("project.version"), Identity.VERSION);
  }
}

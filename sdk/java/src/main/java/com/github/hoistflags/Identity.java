package com.github.hoistflags;

import com.github.hoistflags.internal.Text;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.UUID;

/**
 * The names under which a client appears in reports. All SDKs read the same environment variables.
 */
record Identity(String session, String application, String applicationVersion, String instance) {
  static final String VERSION = readVersion();

  /** Reads a resource, because the jar's manifest is lost when an application merges its jars. */
  private static String readVersion() {
    try (InputStream in = Identity.class.getResourceAsStream("version.txt")) {
      return in == null ? "unknown" : new String(in.readAllBytes(), StandardCharsets.UTF_8).strip();
    } catch (IOException e) {
      return "unknown";
    }
  }

  /** Fills in the defaults and starts a new session. */
  static Identity of(Options options) {
    String instance = firstName(options.instance, System.getenv("HOIST_INSTANCE"));
    return new Identity(
        UUID.randomUUID().toString(),
        firstName(
            options.application,
            System.getenv("HOIST_APPLICATION"),
            System.getenv("OTEL_SERVICE_NAME"),
            programName(System.getProperty("sun.java.command", "")),
            "java"),
        firstName(options.applicationVersion, System.getenv("HOIST_APPLICATION_VERSION")),
        instance.isEmpty() ? firstName(hostName()) : instance);
  }

  /**
   * Returns the main jar without its version, or the main class without its package. Arguments may
   * be secret.
   */
  static String programName(String command) {
    String program = command.split(" ", 2)[0].replaceAll(".*[/\\\\]", "");
    String file = program.replaceFirst("(-\\d.*)?\\.(jar|war|java)$", "");
    return file.equals(program) ? program.substring(program.lastIndexOf('.') + 1) : file;
  }

  /** Encodes a ClientInfo. */
  Wire.Writer encode() {
    return new Wire.Writer()
        .text(1, session)
        .text(2, application)
        .text(3, applicationVersion)
        .text(4, instance)
        .text(5, "java")
        .text(6, VERSION);
  }

  /** Prefers sources that need no DNS lookup, which can block for seconds. */
  private static String hostName() {
    Path linux = Path.of("/proc/sys/kernel/hostname");
    try {
      String name =
          Files.isReadable(linux)
              ? Files.readAllLines(linux).get(0)
              : firstName(System.getenv("HOSTNAME"), System.getenv("COMPUTERNAME"));
      return name.isEmpty() ? InetAddress.getLocalHost().getHostName() : name;
    } catch (IOException unknown) {
      return "";
    }
  }

  private static String firstName(String... candidates) {
    return Arrays.stream(candidates)
        .filter(name -> name != null && !name.isBlank())
        .findFirst()
        .map(name -> Text.clip(name.strip(), Options.MAX_NAME_BYTES))
        .orElse("");
  }
}

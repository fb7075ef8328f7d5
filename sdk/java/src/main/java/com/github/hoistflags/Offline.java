package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.internal.Text;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.DateTimeException;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/**
 * The backend that serves the file of {@code hoist export --format sdk}. It never connects, and
 * discards events.
 */
final class Offline implements Backend {
  private static final String NOT_A_FLAG_FILE =
      "not an SDK flag file; write one with hoist export --format sdk,"
          + " and add --from FOLDER to convert flag files";

  private final Replica replica;
  private final Workers workers;

  /** The parts of a file other than its compiled definitions. */
  record Content(List<Fields> flags, long revision, long exportedAtMs) {}

  Offline(Options options, Replica replica, Events events) {
    this.replica = replica;
    workers = new Workers(events);
    Environment.Builder builder = Environment.EMPTY.edit();
    Content file = read(options.offlineFile, options.environment, builder);
    replica.lose(new HoistException("the client is offline", null));
    replica.restore(
        new Copy(builder.build(), "offline", file.revision(), file.revision(), 0),
        Math.max(0, System.currentTimeMillis() - file.exportedAtMs()),
        false);
    if (Double.isFinite(options.staleAfterMs)) {
      workers.start(replica::watchAge);
    }
  }

  @Override
  public void close() {
    replica.close();
    workers.stop();
  }

  /**
   * Adds a file's definitions to the builder. The file has no last known state to fall back to, so
   * one unreadable definition throws HoistException. An empty environment accepts the file of any
   * environment.
   */
  static Content read(Path path, String environment, Environment.Builder builder) {
    try {
      Fields file = parse(Files.readString(path));
      if (!environment.isEmpty() && !environment.equals(file.text("environment"))) {
        throw new IllegalArgumentException(
            "it holds environment "
                + Text.quote(file.text("environment"))
                + ", not "
                + Text.quote(environment));
      }
      addAll(builder, "", file.objects("flags"));
      addAll(builder, Environment.SEGMENT, file.objects("segments"));
      return new Content(
          file.objects("flags"),
          file.integer("revision"),
          Instant.parse(file.text("exportedAt")).toEpochMilli());
    } catch (IOException | IllegalArgumentException | DateTimeException e) {
      throw new HoistException(
          "cannot use the offline file "
              + path
              + ": "
              + (e instanceof IOException ? e : e.getMessage()),
          e);
    }
  }

  private static Fields parse(String text) {
    Fields file;
    try {
      file =
          Fields.of("the file", Json.parse(text.startsWith("\ufeff") ? text.substring(1) : text));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(NOT_A_FLAG_FILE + " (" + e.getMessage() + ")", e);
    }
    if (!Long.valueOf(1).equals(file.map().get("sdkFormat"))) {
      throw new IllegalArgumentException(NOT_A_FLAG_FILE);
    }
    return file;
  }

  private static void addAll(Environment.Builder builder, String prefix, List<Fields> definitions) {
    Set<String> names = new HashSet<>();
    for (Fields definition : definitions) {
      String name = prefix + definition.text("key");
      if (!names.add(name)) {
        throw new IllegalArgumentException("duplicate key " + Text.quote(name));
      }
      try {
        builder.put(name, Json.write(definition.map()));
      } catch (IllegalArgumentException e) {
        throw new IllegalArgumentException(Text.quote(name) + ": " + e.getMessage(), e);
      }
    }
  }
}

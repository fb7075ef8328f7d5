package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Json;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;

/** Persists one environment across restarts. Failures are warnings and never stop the client. */
final class CacheFile {
  /** The file consists of this line, a line with the SHA-256 of the JSON, and the JSON. */
  private static final String FIRST_LINE = "hoist java cache 1";

  /** How often the file is written when only its age has changed. */
  private static final int REFRESH_MS = 60_000;

  /** How far a file's time may be in the future before its age counts as unknown. */
  private static final int CLOCK_SLACK_MS = 5000;

  final Path path;
  private final Replica replica;
  private final Events events;

  /**
   * Identifies the environment. Serving another environment's flags would be worse than serving
   * none.
   */
  private final String owner;

  /** A hash of the token if it selects the tenant but not the environment, and otherwise empty. */
  private final String tokenHash;

  /** Whether the restored file was written with another token, possibly of another tenant. */
  volatile boolean otherToken;

  // Guarded by this.
  private Environment saved = Environment.EMPTY;
  private double savedKnownAt = Clock.NEVER;

  /** The checksum that this client last wrote. */
  private String checksum = "";

  CacheFile(Options options, Replica replica, Events events) {
    this.replica = replica;
    this.events = events;
    path = options.cacheFile.toAbsolutePath();
    String hash = sha256(options.token).substring(0, 16);
    owner =
        options.tenant
            + "/"
            + (options.environment.isEmpty() ? "token " + hash : options.environment);
    tokenHash = options.tenant.isEmpty() && !options.environment.isEmpty() ? hash : "";
  }

  /** Serves the file's content, and reports whether there was a usable file. */
  synchronized boolean restore() {
    try {
      Fields content = parse(readLines());
      Environment.Builder builder = Environment.EMPTY.edit();
      Fields records = content.object("records");
      records
          .map()
          .keySet()
          .forEach(name -> builder.update(name, records.text(name), Environment.EMPTY));
      Fields unreadable = content.object("unreadable");
      unreadable
          .map()
          .keySet()
          .forEach(name -> builder.markUnreadable(name, unreadable.text(name), Environment.EMPTY));
      saved = builder.build();
      savedKnownAt = Clock.now() - ageOf(content);
      Copy copy =
          new Copy(
              saved,
              content.text("epoch"),
              content.integer("revision"),
              content.integer("changed"),
              content.integer("changedAt"));
      // Without a server, a rotated token cannot be distinguished from a token of another tenant.
      // The file remains a fallback, but resuming from it could mix the flags of two tenants.
      // Files of earlier releases have no hash.
      boolean tenantUnknown = !content.text("tokenHash").equals(tokenHash);
      otherToken = tenantUnknown && !content.text("tokenHash").isEmpty();
      if (otherToken) {
        events.warn(
            "cache read",
            "the cache file "
                + path
                + " was written with another token, and may belong to another tenant;"
                + " set the option tenant");
      }
      replica.restore(
          copy,
          ageOf(content),
          !tenantUnknown
              && content.integer("form") == Environment.SCHEMA_VERSION
              && saved.unreadable().isEmpty());
      return true;
    } catch (NoSuchFileException absent) {
      return false;
    } catch (IOException | IllegalArgumentException e) {
      events.warn(
          "cache read",
          "the cache file "
              + path
              + " is not used: "
              + describe(e)
              + "; it is replaced once a server responds");
      return false;
    }
  }

  /** Saves changes until the thread is interrupted. Saving uses at most a tenth of the time. */
  void run() throws InterruptedException {
    for (double tookMs = 0; ; ) {
      Thread.sleep((long) Math.max(1000, 10 * tookMs));
      double began = Clock.now();
      save(REFRESH_MS);
      tookMs = Clock.now() - began;
    }
  }

  /**
   * Writes the file if the flags have changed, or were confirmed more than {@code refreshMs} after
   * the saved ones.
   */
  synchronized void save(double refreshMs) {
    double ageMs = replica.ageMs(); // Read first, so that the copy is at least as new.
    double knownAt = Clock.now() - ageMs;
    Copy copy = replica.evaluated; // A stream that resumes from it sends early kills again.
    if (copy.isEmpty() || (copy.environment() == saved && !(knownAt - savedKnownAt > refreshMs))) {
      return;
    }
    try {
      if (!holdsNewerThan(copy, ageMs)) {
        String json = encode(copy, ageMs);
        checksum = sha256(json);
        replace(FIRST_LINE + "\n" + checksum + "\n" + json + "\n");
      }
      saved = copy.environment();
      savedKnownAt = knownAt;
    } catch (IOException e) {
      events.warn(
          "cache write", "the cache file " + path + " could not be written: " + describe(e));
    }
  }

  /**
   * Reports whether another process saved newer flags. A process with a lagging server must not
   * remove a kill from a shared file.
   */
  private boolean holdsNewerThan(Copy copy, double ageMs) {
    try {
      if (isOwn()) {
        return false;
      }
      Fields content = parse(readLines());
      // A file from before the last reset may be from an abandoned history, whose revisions are not
      // comparable.
      if (!content.text("epoch").equals(copy.epoch())
          || ageOf(content) > Clock.now() - replica.resetAt) {
        return ageOf(content) < ageMs;
      }
      return content.integer("revision") > copy.revision()
          || content.integer("changedAt") > copy.changedAt();
    } catch (IOException | IllegalArgumentException unusable) {
      return false;
    }
  }

  /** Reports whether the file has the checksum that this client last wrote. */
  private boolean isOwn() throws IOException {
    byte[] head = (FIRST_LINE + "\n" + checksum + "\n").getBytes(StandardCharsets.UTF_8);
    try (InputStream in = Files.newInputStream(path)) {
      return Arrays.equals(head, in.readNBytes(head.length));
    }
  }

  private String encode(Copy copy, double ageMs) {
    Map<String, String> records = new HashMap<>();
    copy.environment().flags().forEach(flag -> records.put(flag.key, flag.record));
    copy.environment()
        .segments()
        .forEach(segment -> records.put(Environment.SEGMENT + segment.key, segment.record()));
    return Json.write(
        Map.of(
            "owner",
            owner,
            "tokenHash",
            tokenHash,
            "form",
            Environment.SCHEMA_VERSION,
            "epoch",
            copy.epoch(),
            "revision",
            copy.revision(),
            "changed",
            copy.changed(),
            "changedAt",
            copy.changedAt(),
            "knownAt",
            (long) Math.max(0, System.currentTimeMillis() - ageMs),
            "records",
            records,
            "unreadable",
            copy.environment().unreadable()));
  }

  private String[] readLines() throws IOException {
    String[] lines = new String(Files.readAllBytes(path), StandardCharsets.UTF_8).split("\n", 3);
    if (lines.length < 3 || !lines[0].strip().equals(FIRST_LINE)) {
      throw new IllegalArgumentException("it is not a cache file of this SDK");
    }
    return lines;
  }

  private Fields parse(String[] lines) {
    if (!lines[1].strip().equals(sha256(lines[2].strip()))) {
      throw new IllegalArgumentException("it is truncated or was changed");
    }
    Fields content = Fields.of("its content", Json.parse(lines[2]));
    if (!content.text("owner").equals(owner)) {
      throw new IllegalArgumentException("it belongs to another environment or token");
    }
    return content;
  }

  /**
   * Replaces the file atomically. Readers see the old or the new content, even after a crash or
   * with concurrent writers.
   */
  private void replace(String text) throws IOException {
    if (!Files.isDirectory(path.getParent())) {
      Files.createDirectories(path.getParent());
    }
    Path temporary =
        Files.createTempFile(
            path.getParent(), path.getFileName() + ".", ".tmp"); // Only its owner can read it.
    try {
      Files.write(
          temporary,
          text.getBytes(StandardCharsets.UTF_8),
          StandardOpenOption.WRITE,
          StandardOpenOption.SYNC);
      Files.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  /** The message of a file system exception is only its path. */
  private static String describe(Exception e) {
    return e instanceof IOException ? e.toString() : e.getMessage();
  }

  private static double ageOf(Fields content) {
    long age = System.currentTimeMillis() - content.integer("knownAt");
    return age < -CLOCK_SLACK_MS ? Double.POSITIVE_INFINITY : Math.max(0, age);
  }

  private static String sha256(String text) {
    try {
      return HexFormat.of()
          .formatHex(
              MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }
}

package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Fields;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Json;
import com.github.hoistflags.internal.Text;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Flags that a test sets, served by a real client without a server. A change takes effect at the
 * next evaluation. It is thread-safe and needs no closing. Methods throw IllegalArgumentException
 * for an invalid definition.
 */
public final class TestFlags {
  private final List<Details<?>> evaluations = Collections.synchronizedList(new ArrayList<>());
  private final List<Tracked> tracked = Collections.synchronizedList(new ArrayList<>());
  private final Replica replica;
  private final HoistClient client;

  /** The flags from files, by key. Guarded by this. */
  private final Map<String, Fields> loaded = new HashMap<>();

  /**
   * One call of {@link HoistClient#track}.
   *
   * @param event the name of the outcome
   * @param context the user
   * @param value the value of the outcome
   */
  public record Tracked(String event, Context context, double value) {}

  /** Creates an environment without flags. */
  public TestFlags() {
    Options options = new Options(Options.builder().addHook(evaluations::add));
    Events events = new Events(options.logger);
    replica = new Replica(events, options);
    replica.error = null;
    publish(Environment.EMPTY.edit());
    client = new HoistClient(options, events, replica, new Recorder(), null);
  }

  /** Returns the client to pass to the code under test. */
  public HoistClient client() {
    return client;
  }

  /**
   * Adds the flags and segments of a file from {@code hoist export --format sdk}.
   *
   * @throws HoistException if the file is unusable
   */
  public synchronized TestFlags load(Path path) {
    Environment.Builder builder = replica.copy.environment().edit();
    Offline.read(path, "", builder).flags().forEach(flag -> loaded.put(flag.text("key"), flag));
    return publish(builder);
  }

  /**
   * Makes a flag serve a boolean, string, number or map to all users. It is client-visible, and its
   * variant is named "set". A flag from {@link #load} keeps its type, its visibility, and the name
   * of the variant with that value, which prerequisites refer to.
   */
  public synchronized TestFlags set(String key, Object value) {
    if (Stream.of(ValueType.values()).noneMatch(type -> type.test(value))) {
      throw new IllegalArgumentException(
          "invalid value of " + Text.quote(key) + ": expected a boolean, string, number or map");
    }
    Fields flag = loaded.get(key);
    String variant = flag == null ? "set" : findVariant(flag, value);
    return define(
        Json.write(
            Map.of(
                "key",
                key,
                "enabled",
                true,
                "clientVisible",
                flag == null || flag.bool("clientVisible"),
                "variants",
                List.of(Map.of("key", variant, "value", value)),
                "default",
                Map.of("variant", variant))));
  }

  /**
   * Sets a flag from its JSON definition, in the short or the long form, without disabled rules.
   */
  public TestFlags define(String json) {
    try {
      Flag.checkFields(json);
      return put("", ShortForm.expand(json));
    } catch (IllegalArgumentException e) {
      throw new IllegalArgumentException(
          e.getMessage()
              + "; to use flag files, load() the file of hoist export --format sdk --from FOLDER",
          e);
    }
  }

  /** Sets a segment from its JSON definition. */
  public TestFlags defineSegment(String json) {
    return put(Environment.SEGMENT, json);
  }

  /** Removes a flag. */
  public synchronized TestFlags remove(String key) {
    return publish(replica.copy.environment().edit().remove(key));
  }

  /** Returns all evaluations, oldest first. */
  public List<Details<?>> evaluations() {
    return List.copyOf(evaluations);
  }

  /** Returns all tracked outcomes, oldest first. */
  public List<Tracked> tracked() {
    return List.copyOf(tracked);
  }

  /**
   * Returns the name under which a loaded flag serves a value, and rejects a value of another type.
   */
  private static String findVariant(Fields flag, Object value) {
    boolean hasType =
        switch (flag.text("type")) {
          case "boolean" -> value instanceof Boolean;
          case "string" -> value instanceof String;
          case "number" -> value instanceof Number;
          default -> value instanceof Map;
        };
    if (flag.has("type") && !hasType) {
      throw new IllegalArgumentException(
          "invalid value of "
              + Text.quote(flag.text("key"))
              + ": expected the type "
              + flag.text("type")
              + ", as in the loaded file");
    }
    Object parsed = Json.parse(Json.write(value));
    for (Fields variant : flag.objects("variants")) {
      Object served = variant.map().get("value");
      if (parsed instanceof Number a && served instanceof Number b
          ? a.doubleValue() == b.doubleValue()
          : parsed.equals(served)) {
        return variant.text("key");
      }
    }
    return "set";
  }

  private synchronized TestFlags put(String prefix, String json) {
    return publish(
        replica
            .copy
            .environment()
            .edit()
            .put(prefix + Fields.of("a definition", Json.parse(json)).text("key"), json));
  }

  private TestFlags publish(Environment.Builder builder) {
    long revision = replica.copy.revision() + 1;
    replica.restore(new Copy(builder.build(), "test", revision, revision, 0), 0, false);
    return this;
  }

  private final class Recorder implements Backend {
    @Override
    public void track(String event, Context context, double value) {
      tracked.add(new Tracked(event, context, value));
    }

    @Override
    public boolean waitCurrent(double timeoutMs) {
      return true;
    }

    @Override
    public void close() {}
  }
}

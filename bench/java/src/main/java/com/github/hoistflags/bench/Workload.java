package com.github.hoistflags.bench;

import com.google.gson.Gson;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The flags and users of the benchmark, which are those of bench/gosdk. */
final class Workload {
  static final List<String> FLAGS = List.of("static", "five-rules", "split", "segment");

  /** One of the other flags, which has a rollout in hoist. */
  static final String ROLLING = "flag-4";

  /** Every user is in the last country. */
  static final List<String> COUNTRIES = List.of("DE", "FR", "ES", "IT", "NL");

  static final List<String> MEMBERS =
      IntStream.range(0, 10_000).mapToObj(i -> "user-" + i).toList();
  static final List<String> USERS =
      IntStream.range(0, 200).mapToObj(i -> "user-" + (50 * i + 49)).toList();

  private Workload() {}

  /**
   * Returns one flag of each shape, in the order of FLAGS, and 1,000 others. Each has its key in
   * {@code keyField}.
   */
  static List<Map<String, Object>> flags(
      String keyField, Map<String, ?> common, List<Map<String, ?>> shapes) {
    List<Map<String, Object>> flags = new ArrayList<>();
    for (int i = 0; i < FLAGS.size() + 1000; i++) {
      Map<String, Object> flag = new HashMap<>(common);
      flag.putAll(i < FLAGS.size() ? shapes.get(i) : Map.of());
      flag.put(keyField, i < FLAGS.size() ? FLAGS.get(i) : "flag-" + i);
      flags.add(flag);
    }
    return flags;
  }

  static Map<Object, Object> byKey(List<Map<String, Object>> flags) {
    return flags.stream().collect(Collectors.toMap(flag -> flag.get("key"), flag -> flag));
  }

  static List<Object> perCountry(Function<String, Object> rule) {
    return COUNTRIES.stream().map(rule).toList();
  }

  static String json(Object tree) {
    return new Gson().toJson(tree);
  }
}

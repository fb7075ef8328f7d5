package com.github.hoistflags.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.management.ThreadMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Runs the shared evaluation cases or, with HOIST_CASES, the random cases of make same-answers. */
class CasesTest {
  private static final Path FOLDER =
      Path.of(System.getenv().getOrDefault("HOIST_CASES", "../../evaluator/testdata/cases"));
  private static final Exposures IGNORED = (flag, result, context) -> {};

  private record Case(Environment environment, Flag flag, Value context, Fields json) {
    Result evaluate() {
      if (flag == null) {
        return Result.NOT_FOUND;
      }
      Result listed = flag.decideByKey(context.keyHead(), context.keyTail());
      return listed != null ? listed : environment.evaluate(flag, context, value -> true, IGNORED);
    }

    @Override
    public String toString() {
      return Json.write(json.map()) + "\n" + (flag == null ? "" : flag.record);
    }
  }

  @Test
  void evaluate_matchesGo() throws IOException {
    List<String> differences = new ArrayList<>();
    int count =
        forEachCase(
            each -> {
              Result got = each.evaluate();
              Fields want = each.json.object("expect");
              List<?> actual =
                  Arrays.asList(
                      normalize(got.value),
                      got.variant,
                      got.reason.name(),
                      got.ruleId,
                      got.label,
                      Objects.toString(got.errorCode, null));
              List<?> expected =
                  Stream.of("value", "variant", "reason", "ruleId", "label", "errorCode")
                      .map(name -> normalize(want.map().get(name)))
                      .toList();
              if (!actual.equals(expected)) {
                differences.add("got " + actual + " for " + each);
              }
            });
    assertEquals(
        0,
        differences.size(),
        () ->
            differences.size()
                + " of "
                + count
                + " results differ:\n"
                + String.join("\n\n", differences.subList(0, Math.min(10, differences.size()))));
  }

  /** RE2/J allocates a matcher for each search, so flags with patterns are exempt. */
  @Test
  void evaluate_allocatesNothingForAReusedContext() throws IOException {
    ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    forEachCase(
        each -> {
          long least = Long.MAX_VALUE;
          // The first evaluation fills caches, and the JVM may allocate in any single one.
          for (int i = 0; i < 5 && least > 0; i++) {
            long before = threads.getCurrentThreadAllocatedBytes();
            each.evaluate();
            least = Math.min(least, threads.getCurrentThreadAllocatedBytes() - before);
          }
          assertTrue(least == 0 || mayUsePattern(each), each::toString);
        });
  }

  private static boolean mayUsePattern(Case each) {
    return each.flag.record.contains("\"matches\"")
        || (!each.flag.selfContained
            && Stream.concat(
                    each.environment.flags().stream().map(flag -> flag.record),
                    each.environment.segments().stream().map(Segment::record))
                .anyMatch(record -> record.contains("\"matches\"")));
  }

  private static int forEachCase(Consumer<Case> action) throws IOException {
    int count = 0;
    try (var files = Files.newDirectoryStream(FOLDER, "*.json")) {
      for (Path path : files) {
        Fields file = Fields.of("a file", Json.parse(Files.readString(path)));
        Environment.Builder builder = Environment.EMPTY.edit();
        file.objects("flags")
            .forEach(flag -> builder.put(flag.text("key"), Json.write(flag.map())));
        file.objects("segments")
            .forEach(
                segment ->
                    builder.put(
                        Environment.SEGMENT + segment.text("key"), Json.write(segment.map())));
        Environment environment = builder.build();
        for (Fields each : file.objects("cases")) {
          action.accept(
              new Case(
                  environment,
                  environment.flag(each.text("flag")),
                  Value.of(each.object("context").map()),
                  each));
          count++;
        }
      }
    }
    assertTrue(count > 0, FOLDER + " has no cases");
    return count;
  }

  /** Makes 1 and 1.0 equal. */
  private static Object normalize(Object value) {
    return value instanceof Number number ? (Object) (number.doubleValue() + 0.0) : value;
  }
}

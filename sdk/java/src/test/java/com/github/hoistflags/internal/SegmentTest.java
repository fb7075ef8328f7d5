package com.github.hoistflags.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SegmentTest {
  /** The run is long enough for the edits to be merged several times. */
  @Test
  void edit_matchesASetAndLeavesEarlierVersionsUnchanged() {
    Random random = new Random(1);
    Segment first = new Segment("{\"key\": \"s\", \"include\": [\"0\"]}");
    Segment segment = first;
    Set<String> expected = new HashSet<>(Set.of("0"));
    for (int round = 0; round < 100; round++) {
      List<String> remove = random.ints(100, 0, 10_000).mapToObj(Integer::toString).toList();
      List<String> append = random.ints(100, 0, 10_000).mapToObj(Integer::toString).toList();
      segment = new Segment(segment, remove, append);
      remove.forEach(expected::remove);
      expected.addAll(append);
      assertEquals(expected.size(), segment.included);
    }
    Segment reloaded = new Segment(segment.record());
    for (int key = 0; key < 10_000; key++) {
      Value context = Value.of(Map.of("targetingKey", "" + key));
      assertEquals(expected.contains("" + key), segment.contains(context, null));
      assertEquals(expected.contains("" + key), reloaded.contains(context, null));
      assertEquals(key == 0, first.contains(context, null));
    }
  }
}

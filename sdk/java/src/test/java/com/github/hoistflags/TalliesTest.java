package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class TalliesTest {
  /**
   * There are more threads than shards, and more tallies than a shard holds. Shards grow and change
   * owners meanwhile.
   */
  @Test
  void take_returnsEveryIncrementOnce() throws InterruptedException {
    Tallies tallies = new Tallies();
    List<Tallies.Tally> all = Stream.generate(tallies::create).limit(5000).toList();
    List<Tallies.Tally> used = List.of(all.get(0), all.get(64), all.get(4095), all.get(4096));
    long[] sums = new long[used.size()];
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < 600; i++) {
      Thread thread =
          new Thread(
              () ->
                  used.forEach(
                      tally -> IntStream.range(0, 50).forEach(n -> tallies.increment(tally))));
      threads.add(thread);
      thread.start();
      Arrays.setAll(sums, n -> sums[n] + tallies.take(used.get(n)));
      if (i >= 300) {
        tallies.releaseShards();
      }
    }
    for (Thread thread : threads) {
      thread.join();
    }
    Arrays.setAll(sums, n -> sums[n] + tallies.take(used.get(n)));
    assertArrayEquals(new long[] {30_000, 30_000, 30_000, 30_000}, sums);
    assertEquals(0, tallies.take(all.get(1)));
  }
}

package com.github.hoistflags;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.LongAdder;

/**
 * Numbered counters that many threads increment. An atomic addition would cost as much as the rest
 * of an evaluation, so each thread writes to its own shard. A thread that finds no shard uses the
 * tally's shared adder.
 */
final class Tallies {
  // Together these limit the shards to 8 MiB.
  private static final int SHARDS = 256;
  private static final int MAX_SHARDED = 4096;

  private static final VarHandle COUNT = MethodHandles.arrayElementVarHandle(long[].class);

  private final Shard[] shards = new Shard[SHARDS];
  private final AtomicInteger size = new AtomicInteger();

  /** One counter. */
  static final class Tally {
    final int index;
    private final LongAdder shared = new LongAdder();

    /** The sum that was last taken. */
    private long taken;

    private Tally(int index) {
      this.index = index;
    }
  }

  /** Only the owner writes the counts. They never decrease, and pass to the next owner. */
  private static final class Shard {
    volatile Thread owner;

    volatile long[] counts = new long[0];
  }

  Tallies() {
    Arrays.setAll(shards, i -> new Shard());
  }

  int size() {
    return size.get();
  }

  Tally create() {
    return new Tally(size.getAndIncrement());
  }

  void increment(Tally tally) {
    if (!incrementShard(tally.index)) {
      tally.shared.increment();
      prepare(shards[shardOf(Thread.currentThread())], Thread.currentThread(), tally.index);
    }
  }

  /**
   * Increments the tally with this index if the calling thread has a shard for it, and reports
   * whether it did.
   */
  boolean incrementShard(int index) {
    Thread thread = Thread.currentThread();
    Shard shard = shards[shardOf(thread)];
    boolean owned =
        shard.owner == thread; // Read first, so that the counts are those of this owner.
    long[] counts = shard.counts;

    if (owned && index < counts.length) {
      COUNT.setOpaque(counts, index, counts[index] + 1);
      return true;
    }
    return false;
  }

  private static int shardOf(Thread thread) {
    return (int) thread.getId() & SHARDS - 1;
  }

  /** Returns the increments since the last call. Calls must not overlap. */
  long take(Tally tally) {
    long sum = tally.shared.sum();
    for (int i = 0; i < SHARDS && tally.index < MAX_SHARDED; i++) {
      long[] counts = shards[i].counts;
      sum += tally.index < counts.length ? (long) COUNT.getOpaque(counts, tally.index) : 0;
    }
    long count = sum - tally.taken;
    tally.taken = sum;
    return count;
  }

  /** Frees the shards of threads that have ended. Calls must not overlap. */
  void releaseShards() {
    for (Shard shard : shards) {
      Thread owner = shard.owner;
      if (owner != null && !owner.isAlive()) {
        shard.owner = null;
      }
    }
  }

  /** Claims the shard if it is free, and makes room for the index. */
  private static void prepare(Shard shard, Thread thread, int index) {
    if (shard.owner == null) {
      synchronized (shard) {
        if (shard.owner == null) {
          shard.owner = thread;
        }
      }
    }
    if (index >= MAX_SHARDED || shard.owner != thread) {
      return;
    }
    long[] counts = shard.counts;
    if (index >= counts.length) {
      shard.counts = Arrays.copyOf(counts, Math.max(64, 2 * Integer.highestOneBit(index)));
    }
  }
}

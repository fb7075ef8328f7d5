package com.github.hoistflags;

import com.github.hoistflags.internal.Environment;
import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import com.github.hoistflags.internal.Selector;
import com.github.hoistflags.internal.Splitter;
import com.github.hoistflags.internal.Text;
import com.github.hoistflags.internal.Value;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;

/**
 * Sends exposures and outcomes for experiments. Of a context, only IDs and allowed attributes leave
 * the process.
 */
final class Tracker {
  private static final int SEND_EVERY_MS = 1000;
  private static final int BATCH_EVENTS = 1000;
  private static final int BATCH_BYTES = 512 << 10;

  /** The number of events that are buffered while no server responds. */
  private static final int MAX_EVENTS = 20_000;

  /** Exposures are deduplicated. Entries expire, because a report may be lost. */
  private static final int MAX_SEEN = 100_000;

  private static final int SEEN_FOR_MS = 600_000;

  /** Above the server's limit, so that the server still reports a value that was cut. */
  private static final int MAX_ATTRIBUTE_BYTES = 320;

  private final Replica replica;
  private final Events events;
  private final Supplier<Server> server;
  private final List<String> allowedAttributes;
  private final List<String> configuredUnits;

  /**
   * In order, so that an exposure is sent before its outcomes. Guarded by this, as is {@link
   * #dropped}.
   */
  private final Deque<Pending> queue = new ArrayDeque<>();

  private long dropped;
  private final Semaphore batchFull = new Semaphore(0);

  /** Held while a request is in flight. */
  private final ReentrantLock sending = new ReentrantLock();

  /** The IDs that were reported, by experiment and variant. */
  private final Map<String, Set<String>> seen = new ConcurrentHashMap<>();

  private final AtomicInteger seenCount = new AtomicInteger();
  private volatile double seenSince = Clock.now();
  private volatile Units units = new Units(null, Map.of());

  /** The attributes that outcomes carry in an environment, by name. */
  private record Units(Environment environment, Map<String, Selector> selectors) {}

  /** An encoded OutcomeEvent, or an ExposureEvent with its label and without its attributes. */
  private record Pending(
      Wire.Writer event, int bytes, String label, Map<String, String> attributes) {}

  Tracker(Replica replica, Events events, Supplier<Server> server, Options options) {
    this.replica = replica;
    this.events = events;
    this.server = server;
    allowedAttributes = options.exposureAttributes;
    configuredUnits = options.units;
  }

  /** Queues an exposure, unless it was queued recently. A repeated one allocates nothing. */
  void expose(Flag flag, Result result, Value context) {
    for (int i = 0; i < flag.experiments.size(); i++) {
      Splitter split = flag.experiments.get(i);
      String id = split.label.equals(result.label) ? split.keyOf(context) : null;
      if (id == null) {
        continue;
      }
      Set<String> ids = seen.get(result.exposure);
      if (ids != null && ids.contains(id)) {
        continue;
      }
      Wire.Writer event =
          new Wire.Writer()
              .text(1, flag.key)
              .text(2, result.variant)
              .text(3, result.label)
              .map(4, Map.of(split.by, id))
              .timestamp(5, Instant.now());
      if (add(event, result.label, readAttributes(context))) {
        if (seenCount.incrementAndGet() > MAX_SEEN) {
          forgetExposures();
        }
        seen.computeIfAbsent(result.exposure, absent -> ConcurrentHashMap.newKeySet()).add(id);
      }
    }
  }

  /** Queues an outcome. */
  void track(String name, Context context, double value) {
    Map<String, String> ids = new HashMap<>();
    if (context.targetingKey() != null && !context.targetingKey().isEmpty()) {
      ids.put(Selector.TARGETING_KEY, context.targetingKey());
    }
    for (Map.Entry<String, Selector> unit : unitSelectors().entrySet()) {
      ids.computeIfAbsent(unit.getKey(), absent -> unit.getValue().findKey(context.root));
    }
    add(
        new Wire.Writer()
            .text(1, name)
            .map(2, ids)
            .real(3, value)
            .timestamp(4, Instant.now())
            .text(5, UUID.randomUUID().toString()),
        null,
        Map.of());
  }

  /** Sends every second, and whenever a batch is full, until the thread is interrupted. */
  void run() throws InterruptedException {
    while (true) {
      batchFull.tryAcquire(SEND_EVERY_MS, TimeUnit.MILLISECONDS);
      batchFull.drainPermits();
      if (Clock.now() - seenSince > SEEN_FOR_MS) {
        forgetExposures();
      }
      send();
    }
  }

  /** Sends the queued events, and reports whether a server accepted them. */
  boolean send() throws InterruptedException {
    sending.lockInterruptibly();
    try {
      boolean accepted = true;
      // Sends only the events queued now. Under steady traffic the queue is never empty.
      for (int left = size(); left > 0; ) {
        List<Pending> batch = peekBatch();
        try {
          deliver(batch);
        } catch (IOException | IllegalArgumentException e) {
          if (ServerError.permanentCode(e).isEmpty()) {
            return false; // The batch is kept. Servers deduplicate resent events.
          }
          events.warn("events rejected", "events of experiments were rejected: " + e.getMessage());
          accepted = false;
        }
        remove(batch.size());
        left -= batch.isEmpty() ? left : batch.size();
      }
      long lost = takeDropped();
      if (lost > 0) {
        events.log(
            lost
                + " experiment events were dropped: no server accepted them in time, or an ID was too long");
      }
      return accepted;
    } finally {
      sending.unlock();
    }
  }

  /** Logs the number of events that were not sent, and reports whether there are none. */
  boolean reportUnsent() {
    long lost = size() + takeDropped();
    if (lost > 0) {
      events.log(lost + " experiment events were not sent before the client was closed");
    }
    return lost == 0;
  }

  private void forgetExposures() {
    seen.clear();
    seenCount.set(0);
    seenSince = Clock.now();
  }

  private Map<String, Selector> unitSelectors() {
    Environment environment = replica.evaluated.environment();
    Units known = units;
    if (known.environment != environment) {
      Map<String, Selector> selectors = new HashMap<>();
      configuredUnits.forEach(name -> selectors.computeIfAbsent(name, Selector::new));
      environment
          .flags()
          .forEach(
              flag ->
                  flag.experiments.forEach(
                      split -> selectors.computeIfAbsent(split.by, Selector::new)));
      known = new Units(environment, selectors);
      units = known;
    }
    return known.selectors;
  }

  /** Returns the allowed attributes as strings. Lists and objects are omitted. */
  private Map<String, String> readAttributes(Value context) {
    Map<String, String> attributes = new HashMap<>();
    for (String name : allowedAttributes) {
      Value value = context.get(name);
      if (value != null && value.scalarText() != null) {
        attributes.put(name, Text.clip(value.scalarText(), MAX_ATTRIBUTE_BYTES));
      }
    }
    return attributes;
  }

  private boolean add(Wire.Writer event, String label, Map<String, String> attributes) {
    int bytes = event.toBytes().length + new Wire.Writer().map(6, attributes).toBytes().length;
    synchronized (this) {
      if (queue.size() >= MAX_EVENTS || bytes > BATCH_BYTES / 10) {
        dropped++;
        return false;
      }
      queue.add(new Pending(event, bytes, label, attributes));
      if (queue.size() == BATCH_EVENTS) {
        batchFull.release();
      }
      return true;
    }
  }

  private synchronized int size() {
    return queue.size();
  }

  private synchronized long takeDropped() {
    long count = dropped;
    dropped = 0;
    return count;
  }

  private synchronized List<Pending> peekBatch() {
    List<Pending> batch = new ArrayList<>();
    int bytes = 0;
    for (Pending event : queue) {
      bytes += event.bytes;
      if (batch.size() == BATCH_EVENTS || bytes > BATCH_BYTES) {
        break;
      }
      batch.add(event);
    }
    return batch;
  }

  private synchronized void remove(int count) {
    for (int i = 0; i < count; i++) {
      queue.remove();
    }
  }

  /**
   * Sends a RecordEventsRequest. An exposure carries only the attributes that its experiment
   * declares.
   */
  private void deliver(List<Pending> batch) throws IOException, InterruptedException {
    Map<String, List<String>> declared = new HashMap<>();
    if (batch.stream().anyMatch(event -> !event.attributes.isEmpty())) {
      // The response to an empty request lists the declared attributes.
      server
          .get()
          .call(Server.RECORD_EVENTS, new Wire.Writer())
          .messages(10, each -> Map.entry(each.text(1), each.texts(2)))
          .forEach(each -> declared.put(each.getKey(), each.getValue()));
    }
    Wire.Writer request = new Wire.Writer();
    for (Pending event : batch) {
      Map<String, String> attributes = new HashMap<>(event.attributes);
      attributes.keySet().retainAll(declared.getOrDefault(event.label, List.of()));
      request.message(event.label == null ? 4 : 3, event.event.copy().map(6, attributes));
    }
    Wire.Message response =
        server.get().call(Server.RECORD_EVENTS, request.timestamp(2, Instant.now()));
    for (Wire.Message result : response.messages(1, each -> each)) {
      if (!result.text(3).isEmpty()) {
        events.warn(
            "events " + result.text(1),
            "the server reported a problem with experiment events ("
                + result.number(2)
                + "): "
                + result.text(3));
      }
    }
  }
}

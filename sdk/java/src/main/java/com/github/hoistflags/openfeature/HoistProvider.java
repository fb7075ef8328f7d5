package com.github.hoistflags.openfeature;

import com.github.hoistflags.Context;
import com.github.hoistflags.Details;
import com.github.hoistflags.Event;
import com.github.hoistflags.HoistClient;
import com.github.hoistflags.HoistException;
import com.github.hoistflags.Options;
import dev.openfeature.sdk.ErrorCode;
import dev.openfeature.sdk.EvaluationContext;
import dev.openfeature.sdk.EventProvider;
import dev.openfeature.sdk.ImmutableMetadata;
import dev.openfeature.sdk.ImmutableStructure;
import dev.openfeature.sdk.Metadata;
import dev.openfeature.sdk.ProviderEvaluation;
import dev.openfeature.sdk.ProviderEvent;
import dev.openfeature.sdk.ProviderEventDetails;
import dev.openfeature.sdk.Structure;
import dev.openfeature.sdk.TrackingEventDetails;
import dev.openfeature.sdk.Value;
import dev.openfeature.sdk.exceptions.GeneralError;
import dev.openfeature.sdk.exceptions.ProviderNotReadyError;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * An OpenFeature provider that evaluates the flags of one environment in process. OpenFeature
 * starts and stops it.
 */
public final class HoistProvider extends EventProvider {
  /**
   * OpenFeature sets the state itself after {@link #initialize} returns, to READY even for a stale
   * cache file, and has no callback for that moment. An event before it would be overwritten, so
   * states are forwarded only after this delay.
   */
  private static final int AFTER_INITIALIZATION_MS = 250;

  private static final Duration FLUSH_TIMEOUT = Duration.ofSeconds(2);

  /** Null if the caller owns the client. */
  private final Options options;

  private final Consumer<Event> changeListener = this::forwardChange;
  private final Consumer<Event> stateListener = this::forwardState;
  private volatile HoistClient client;

  // Guarded by stateListener. OpenFeature holds its own locks while it calls the provider.
  private boolean running;
  private Thread delay;

  /** The state that OpenFeature derived from the initialization, until the first event. */
  private volatile Event.Kind announced;

  /** Creates a provider that starts and closes its own client. */
  public HoistProvider(Options options) {
    this.options = Objects.requireNonNull(options, "options");
  }

  /** Creates a provider for an existing client, which the caller closes. */
  public HoistProvider(HoistClient client) {
    this.options = null;
    this.client = Objects.requireNonNull(client, "client");
  }

  /**
   * Returns the client, for calls that OpenFeature lacks, such as {@link HoistClient#waitCurrent}.
   *
   * @throws IllegalStateException if the provider has not been initialized
   */
  public HoistClient client() {
    if (client == null) {
      throw new IllegalStateException("the provider has not been initialized");
    }
    return client;
  }

  @Override
  public Metadata getMetadata() {
    return () -> "hoist";
  }

  /**
   * Waits for flags. If none arrive within the start timeout, it throws and keeps retrying; READY
   * follows.
   */
  @Override
  public void initialize(EvaluationContext context) {
    Event.Kind outcome = Event.Kind.ERROR;
    try {
      start().waitReady();
      outcome = Event.Kind.READY;
    } catch (HoistException e) {
      throw new GeneralError(e.getMessage(), e);
    } finally {
      announced = outcome;
      synchronized (stateListener) {
        delay = new Thread(null, this::startForwardingStates, "hoist-provider", 0, false);
        delay.setDaemon(true);
        delay.start();
      }
    }
  }

  /**
   * Closes the provider's own client. A client that it was given only sends its pending reports,
   * and keeps running.
   */
  @Override
  public void shutdown() {
    synchronized (stateListener) {
      running = false;
      if (delay != null) {
        delay.interrupt();
      }
    }
    if (client != null) {
      client.removeListener(changeListener);
      client.removeListener(stateListener);
      if (options != null) {
        client.close();
      } else {
        client.flush(FLUSH_TIMEOUT);
      }
    }
    // super.shutdown() would stop the event executor for good, but a provider can be registered
    // again. The executor's threads are daemons and end when they are idle.
  }

  @Override
  public ProviderEvaluation<Boolean> getBooleanEvaluation(
      String key, Boolean otherwise, EvaluationContext context) {
    return resolve(
        started().getBooleanDetails(key, Boolean.TRUE.equals(otherwise), convert(context)),
        otherwise);
  }

  @Override
  public ProviderEvaluation<String> getStringEvaluation(
      String key, String otherwise, EvaluationContext context) {
    return resolve(started().getStringDetails(key, otherwise, convert(context)), otherwise);
  }

  @Override
  public ProviderEvaluation<Integer> getIntegerEvaluation(
      String key, Integer otherwise, EvaluationContext context) {
    return resolve(
        started().getIntDetails(key, otherwise == null ? 0 : otherwise, convert(context)),
        otherwise);
  }

  @Override
  public ProviderEvaluation<Long> getLongEvaluation(
      String key, Long otherwise, EvaluationContext context) {
    return resolve(
        started().getLongDetails(key, otherwise == null ? 0 : otherwise, convert(context)),
        otherwise);
  }

  @Override
  public ProviderEvaluation<Double> getDoubleEvaluation(
      String key, Double otherwise, EvaluationContext context) {
    return resolve(
        started().getDoubleDetails(key, otherwise == null ? 0 : otherwise, convert(context)),
        otherwise);
  }

  @Override
  public ProviderEvaluation<Value> getObjectEvaluation(
      String key, Value otherwise, EvaluationContext context) {
    Details<Map<String, Object>> details = started().getObjectDetails(key, null, convert(context));
    return evaluation(details, details.hasValue() ? toValue(details.value()) : otherwise);
  }

  /** Reports an outcome for experiments. Of the details, only the value is sent. */
  @Override
  public void track(String event, EvaluationContext context, TrackingEventDetails details) {
    if (client != null) {
      client.track(
          event,
          convert(context),
          details == null ? 0 : details.getValue().orElse(0).doubleValue());
    }
  }

  private HoistClient start() {
    synchronized (stateListener) {
      if (!running) {
        client = options == null ? client : HoistClient.start(options);
        client.addListener(changeListener);
        running = true;
      }
      return client;
    }
  }

  private HoistClient started() {
    if (client == null) {
      throw new ProviderNotReadyError("the provider has not started");
    }
    return client;
  }

  private void startForwardingStates() {
    try {
      Thread.sleep(AFTER_INITIALIZATION_MS);
    } catch (InterruptedException shutDown) {
      return;
    }
    synchronized (stateListener) {
      if (running) {
        client.removeListener(stateListener);
        client.addListener(stateListener); // The client replays its current state.
      }
    }
  }

  private void forwardChange(Event event) {
    if (event.kind() == Event.Kind.CHANGED) {
      emitProviderConfigurationChanged(
          ProviderEventDetails.builder().flagsChanged(event.flags()).build());
    }
  }

  private void forwardState(Event event) {
    ProviderEvent state =
        switch (event.kind()) {
          case READY -> ProviderEvent.PROVIDER_READY;
          case STALE -> ProviderEvent.PROVIDER_STALE;
          case ERROR -> ProviderEvent.PROVIDER_ERROR;
          default -> null;
        };
    if (state != null) {
      if (event.kind() != announced) {
        emit(state, stateDetails(event));
      }
      announced = null;
    }
  }

  /** An error is never PROVIDER_FATAL: the client keeps retrying, and serves its last flags. */
  static ProviderEventDetails stateDetails(Event event) {
    ErrorCode code = event.kind() == Event.Kind.ERROR ? ErrorCode.GENERAL : null;
    return ProviderEventDetails.builder().message(event.message()).errorCode(code).build();
  }

  /** Returns the caller's own default, which may be null, if the flag serves no value. */
  private static <T> ProviderEvaluation<T> resolve(Details<T> details, T otherwise) {
    return evaluation(details, details.hasValue() ? details.value() : otherwise);
  }

  private static <T> ProviderEvaluation<T> evaluation(Details<?> details, T value) {
    var evaluation = ProviderEvaluation.<T>builder().value(value).reason(details.reason().name());
    if (details.errorCode() != null) {
      return evaluation
          .errorCode(ErrorCode.valueOf(details.errorCode().name()))
          .errorMessage(details.errorMessage())
          .build();
    }
    return evaluation.variant(details.variant()).flagMetadata(metadata(details)).build();
  }

  private static ImmutableMetadata metadata(Details<?> details) {
    var metadata = ImmutableMetadata.builder();
    details
        .metadata()
        .forEach(
            (name, value) -> {
              if (value instanceof Boolean bool) {
                metadata.addBoolean(name, bool);
              } else if (value instanceof Long number && number == number.intValue()) {
                metadata.addInteger(name, number.intValue());
              } else if (value instanceof Long number) {
                metadata.addLong(name, number);
              } else if (value instanceof Number number) {
                metadata.addDouble(name, number.doubleValue());
              } else {
                metadata.addString(name, String.valueOf(value));
              }
            });
    metadata.addLong("hoist.revision", details.revision());
    if (details.ruleId() != null) {
      metadata.addString("hoist.rule", details.ruleId());
    }
    if (details.label() != null) {
      metadata.addString("hoist.label", details.label());
    }
    return metadata.build();
  }

  private static Context convert(EvaluationContext context) {
    if (context == null) {
      return Context.empty();
    }
    Context.Builder builder = Context.builder(context.getTargetingKey());
    for (String name : context.keySet()) { // OpenFeature would build these keys for a map too.
      builder.set(name, toObject(context.getValue(name)));
    }
    return builder.build();
  }

  private static Object toObject(Value value) {
    Object inner = value == null ? null : value.asObject();
    if (inner instanceof Structure structure) {
      Map<String, Object> fields = new HashMap<>();
      structure.asUnmodifiableMap().forEach((name, field) -> fields.put(name, toObject(field)));
      return fields;
    }
    return inner instanceof List
        ? value.asList().stream().map(HoistProvider::toObject).toList()
        : inner;
  }

  private static Value toValue(Object json) {
    if (json instanceof Map<?, ?> map) {
      Map<String, Value> fields = new HashMap<>();
      map.forEach((name, field) -> fields.put((String) name, toValue(field)));
      return new Value(new ImmutableStructure(fields));
    } else if (json instanceof List<?> list) {
      return new Value(list.stream().map(HoistProvider::toValue).toList());
    } else if (json instanceof Long number) {
      return number == number.intValue() ? new Value(number.intValue()) : new Value(number);
    } else if (json instanceof Number number) {
      return new Value(number.doubleValue());
    }
    return Value.objectToValue(json);
  }
}

package com.github.hoistflags;

import com.github.hoistflags.internal.Flag;
import com.github.hoistflags.internal.Result;
import java.time.Duration;
import java.util.Map;

/**
 * The result of one evaluation, with its reason.
 *
 * @param <T> the type of the value
 */
public final class Details<T> {
  private final String key;
  private final Context context;
  private final T value;
  private final Result result;
  private final Map<String, Object> metadata;
  private final long revision;
  private final double ageMs;
  private final boolean stale;

  Details(String key, Context context, T value, Result result, Copy copy, Replica replica) {
    Flag flag = copy.environment().flag(key);
    this.key = key;
    this.context = context == null ? Context.empty() : context;
    this.value = value;
    this.result = result;
    this.metadata = flag == null ? Map.of() : flag.metadata;
    this.revision = copy.changed();
    this.ageMs = replica.ageMs();
    this.stale = ageMs > replica.staleAfterMs;
  }

  /** Returns the flag's key. */
  public String key() {
    return key;
  }

  /** Returns the evaluated context. */
  public Context context() {
    return context;
  }

  /**
   * Returns the value, which is the caller's default after an error or if the flag serves no value.
   */
  public T value() {
    return value;
  }

  /** Reports whether the value is the flag's, and not the caller's default. */
  public boolean hasValue() {
    return result.value != null;
  }

  /** Returns the variant, or null for a config or an error. */
  public String variant() {
    return result.variant;
  }

  /** Returns why the value was served. */
  public Reason reason() {
    return result.reason;
  }

  /** Returns the ID of the rule that decided, or null. */
  public String ruleId() {
    return result.ruleId;
  }

  /** Returns the rollout or experiment that decided, "kill", or null. */
  public String label() {
    return result.label;
  }

  /** Returns the error, or null unless the reason is {@link Reason#ERROR}. */
  public ErrorCode errorCode() {
    return result.errorCode;
  }

  /** Returns a description of the error, or null. */
  public String errorMessage() {
    return result.errorMessage;
  }

  /** Returns the flag's unmodifiable metadata. */
  public Map<String, Object> metadata() {
    return metadata;
  }

  /** Returns the revision of the environment's last change. */
  public long revision() {
    return revision;
  }

  /** Returns the age of the flags; see {@link Status#age}. */
  public Duration age() {
    return Duration.ofMillis((long) ageMs);
  }

  /** Reports whether the flags were older than {@link Options.Builder#staleAfter}. */
  public boolean stale() {
    return stale;
  }

  @Override
  public String toString() {
    return key + "=" + value + " (" + (errorCode() != null ? errorCode() : reason()) + ")";
  }
}

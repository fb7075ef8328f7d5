package com.github.hoistflags.internal;

import com.github.hoistflags.ErrorCode;
import com.github.hoistflags.Reason;

/**
 * An evaluation result. Results are created when a flag is compiled, so an evaluation only selects
 * one.
 */
public final class Result {
  /** The label prefix of results that an experiment decided. */
  public static final String EXPERIMENT = "experiment/";

  /** The label suffix of results for which requests are counted. */
  static final String COUNTED = "+requests";

  /** The result for a flag that does not exist. */
  public static final Result NOT_FOUND = failure(ErrorCode.FLAG_NOT_FOUND, "flag not found");

  /** Null means the caller's default. */
  public final Object value;

  public final String variant;
  public final Reason reason;
  public final String ruleId;
  public final String label;
  public final ErrorCode errorCode;
  public final String errorMessage;

  /** Identifies the experiment and variant if an experiment decided; otherwise null. */
  public final String exposure;

  /** Whether the result goes to {@link Exposures}: it has an exposure or a counted label. */
  public final boolean recorded;

  /** The flag that owns the variant; null if there is no variant. */
  final Flag flag;

  /**
   * The client's usage counter for this result, cached here to save a lookup. The evaluator does
   * not use it. Only errors are shared between flags.
   */
  public Object uses;

  /** The number of that counter, which saves a dependent load; 0 until it is cached. */
  public int usesIndex;

  Result(Reason reason, Object value, Flag flag, String variant, String ruleId, String label) {
    this.reason = reason;
    this.value = value;
    this.flag = flag;
    this.variant = variant;
    this.ruleId = ruleId;
    this.label = label;
    errorCode = null;
    errorMessage = null;
    exposure = label != null && label.startsWith(EXPERIMENT) ? label + " " + variant : null;
    recorded = exposure != null || (label != null && label.endsWith(COUNTED));
  }

  private Result(Reason reason, Object value, ErrorCode errorCode, String errorMessage) {
    this.reason = reason;
    this.value = value;
    this.errorCode = errorCode;
    this.errorMessage = errorMessage;
    flag = null;
    variant = null;
    ruleId = null;
    label = null;
    exposure = null;
    recorded = false;
  }

  /** Returns a result without a variant. */
  public static Result of(Reason reason, Object value) {
    return new Result(reason, value, null, null);
  }

  public static Result failure(ErrorCode code, String message) {
    return new Result(Reason.ERROR, null, code, message);
  }
}

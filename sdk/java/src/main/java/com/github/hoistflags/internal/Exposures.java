package com.github.hoistflags.internal;

/**
 * Receives the results that an experiment or a rollout with request counts decided, including those
 * of prerequisites.
 */
public interface Exposures {
  /** Records a result. It must not evaluate flags. */
  void record(Flag flag, Result result, Value context);
}

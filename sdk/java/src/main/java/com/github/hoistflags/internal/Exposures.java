package com.github.hoistflags.internal;

/** Receives the results that an experiment decided, including those of prerequisites. */
public interface Exposures {
  /** Records an exposure. It must not evaluate flags. */
  void record(Flag flag, Result result, Value context);
}

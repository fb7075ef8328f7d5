package com.github.hoistflags.internal;

import java.util.Arrays;

/** Finds an attribute by its name or, with a leading slash, by a JSON pointer. */
public final class Selector {
  /** The default attribute of splits and segments. */
  public static final String TARGETING_KEY = "targetingKey";

  private final String first;
  private final String[] rest;

  public Selector(String reference) {
    String[] steps = {reference};
    if (reference.startsWith("/")) {
      steps = reference.substring(1).split("/", -1);
      for (int i = 0; i < steps.length; i++) {
        steps[i] = steps[i].replace("~1", "/").replace("~0", "~");
      }
    }
    // An interned name is identical to the literals with which contexts are usually built.
    first = steps[0].intern();
    rest = steps.length == 1 ? null : Arrays.copyOfRange(steps, 1, steps.length);
  }

  boolean isTargetingKey() {
    return first == TARGETING_KEY && rest == null;
  }

  /** Returns the attribute, or null if it is absent. */
  Value find(Value context) {
    Value value = first == TARGETING_KEY ? context.targetingKey : context.get(first);
    for (int i = 0; rest != null && value != null && i < rest.length; i++) {
      value = value.get(rest[i]);
    }
    return value;
  }

  /** Returns the attribute as a key of splits and segments, or null. */
  public String findKey(Value context) {
    Value value = find(context);
    return value == null ? null : value.key();
  }
}

package com.github.hoistflags;

import com.github.hoistflags.internal.Result;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * The type that a getter requests. Values are never converted, except between representations of
 * the same number.
 */
enum ValueType implements Predicate<Object> {
  BOOLEAN("a boolean"),
  STRING("a string"),
  INT("a 32-bit integer"),
  LONG("a 64-bit integer"),
  DOUBLE("a number"),
  OBJECT("an object");

  private final String description;

  ValueType(String description) {
    this.description = description;
  }

  /**
   * Reports whether a value has this type. The JIT folds these comparisons for a constant receiver,
   * but not a switch.
   */
  @Override
  public boolean test(Object value) {
    if (this == BOOLEAN) {
      return value instanceof Boolean;
    } else if (this == STRING) {
      return value instanceof String;
    } else if (this == OBJECT) {
      return value instanceof Map;
    }
    return value instanceof Number number && (this == DOUBLE || isInteger(number));
  }

  Result mismatch(Object value) {
    ValueType actual =
        Stream.of(BOOLEAN, STRING, DOUBLE)
            .filter(type -> type.test(value))
            .findFirst()
            .orElse(OBJECT);
    return Result.failure(
        ErrorCode.TYPE_MISMATCH, "its value is " + actual.description + ", not " + description);
  }

  private boolean isInteger(Number number) {
    double real = number.doubleValue();
    return this == INT
        ? real == (int) real
        : number instanceof Long || (real == Math.rint(real) && Math.abs(real) < 0x1p63);
  }
}

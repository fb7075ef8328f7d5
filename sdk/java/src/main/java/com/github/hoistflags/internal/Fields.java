package com.github.hoistflags.internal;

import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * A JSON object with typed access. An absent or null field has its type's empty value, and a field
 * of another type throws IllegalArgumentException.
 */
public record Fields(Map<String, Object> map) {
  /** Wraps a parsed JSON object. {@code what} names it in the error. */
  @SuppressWarnings("unchecked") // Json creates only maps with string keys.
  public static Fields of(String what, Object json) {
    if (!(json instanceof Map)) {
      throw new IllegalArgumentException(what + " must be an object");
    }
    return new Fields((Map<String, Object>) json);
  }

  /** Rejects unknown fields. An unknown field may change targeting, so it is never ignored. */
  Fields only(Set<String> known) {
    for (String name : map.keySet()) {
      if (!known.contains(name)) {
        throw new IllegalArgumentException("unknown field " + Text.quote(name));
      }
    }
    return this;
  }

  public boolean has(String name) {
    return map.get(name) != null;
  }

  public String text(String name) {
    return get(name, String.class, "");
  }

  /** Returns a string, or {@code otherwise} if it is absent or empty. */
  public String text(String name, String otherwise) {
    String text = text(name);
    return text.isEmpty() ? otherwise : text;
  }

  String requiredText(String name) {
    String text = text(name);
    if (text.isEmpty()) {
      throw new IllegalArgumentException("missing field " + Text.quote(name));
    }
    return text;
  }

  public boolean bool(String name) {
    return get(name, Boolean.class, false);
  }

  public long integer(String name) {
    return get(name, Long.class, 0L);
  }

  public Fields object(String name) {
    return has(name) ? of(name, map.get(name)) : new Fields(Map.of());
  }

  public List<?> list(String name) {
    return get(name, List.class, List.of());
  }

  public List<Fields> objects(String name) {
    return list(name).stream().map(item -> of("an element of " + name, item)).toList();
  }

  public List<String> texts(String name) {
    return list(name).stream().map(item -> cast(name, item, String.class)).toList();
  }

  private <T> T get(String name, Class<T> type, T otherwise) {
    Object value = map.get(name);
    return value == null ? otherwise : cast(name, value, type);
  }

  private static <T> T cast(String name, Object value, Class<T> type) {
    if (!type.isInstance(value)) {
      throw new IllegalArgumentException(
          "invalid " + name + ": expected a " + type.getSimpleName());
    }
    return type.cast(value);
  }
}

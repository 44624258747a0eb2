package io.curvefs.client.control.warmup;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Typed access to a parsed JSON object. A missing number is 0, and a missing flag is false. Other
 * missing fields, and values of a wrong type, throw {@link IllegalArgumentException}.
 */
record JsonFields(Map<?, ?> values) {
  <T> @Nullable T find(String name, Class<T> type) {
    return values.get(name) == null ? null : get(name, type);
  }

  /** Returns null for a missing field, and else what the reader returns for its name. */
  <T> @Nullable T optional(String name, Function<String, T> reader) {
    return values.get(name) == null ? null : reader.apply(name);
  }

  String text(String name) {
    return get(name, String.class);
  }

  boolean flag(String name) {
    return Objects.requireNonNullElse(find(name, Boolean.class), false);
  }

  int intValue(String name) {
    return Objects.requireNonNullElse(find(name, Integer.class), 0);
  }

  long longValue(String name) {
    return values.get(name) instanceof Long large ? large : intValue(name);
  }

  <E extends Enum<E>> E constant(String name, Class<E> type) {
    return Enum.valueOf(type, text(name));
  }

  JsonFields object(String name) {
    return new JsonFields(get(name, Map.class));
  }

  List<JsonFields> objects(String name) {
    List<?> elements = get(name, List.class);
    return elements.stream().map(each -> new JsonFields(cast(name, each, Map.class))).toList();
  }

  private <T> T get(String name, Class<T> type) {
    return cast(name, values.get(name), type);
  }

  private static <T> T cast(String name, @Nullable Object value, Class<T> type) {
    if (value == null || !type.isInstance(value)) {
      throw new IllegalArgumentException("the field '" + name + "' is missing or invalid");
    }
    return type.cast(value);
  }
}

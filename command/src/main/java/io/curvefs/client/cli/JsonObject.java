package io.curvefs.client.cli;

import java.util.LinkedHashMap;

/** Members for {@link Json}, in the order in which they are given. */
final class JsonObject extends LinkedHashMap<String, Object> {
  private static final long serialVersionUID = 1;

  JsonObject with(String key, Object value) {
    put(key, value);
    return this;
  }

  /** As {@link #with}; else the member is absent. */
  JsonObject withIf(boolean isKnown, String key, Object value) {
    return isKnown ? with(key, value) : this;
  }
}

package io.curvefs.admin.support;

import java.util.LinkedHashMap;

/** A JSON object for {@link JsonOutput} that keeps its members in insertion order. */
public final class JsonObject extends LinkedHashMap<String, Object> {
  private static final long serialVersionUID = 1;

  public JsonObject with(String key, Object value) {
    put(key, value);
    return this;
  }

  /** Like {@link #with}, but omits the member if the condition is false. */
  public JsonObject withIf(boolean condition, String key, Object value) {
    return condition ? with(key, value) : this;
  }
}

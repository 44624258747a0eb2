package io.curvefs.admin.support;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class JsonOutputTest {

  private static String compact(Object value) {
    return JsonOutput.text(value).replaceAll("\\s", "").replace('"', '\'');
  }

  @Test
  void controls_are_escaped_in_keys_and_values() {
    String name = "\033\177\u009b\u2028\u202eé💛";

    assertThat(compact(new JsonObject().with(name, name)))
        .isEqualTo("{'%1$s':'%1$s'}".formatted("\\u001B\\u007f\\u009b\\u2028\\u202eé💛"));
  }

  @Test
  void numbers_and_names_of_any_bytes_stay_as_they_are() {
    JsonObject document =
        new JsonObject()
            .with("path", "a" + (char) 0xdcff)
            .with("whole", 2.0)
            .with("large", 1.5e10)
            .with("none", Double.NaN);

    assertThat(compact(document))
        .isEqualTo("{'path':'a\\udcff','whole':2.0,'large':1.5E10,'none':'NaN'}");
  }
}

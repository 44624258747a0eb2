package io.curvefs.admin.support;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class JsonOutputTest {
  record Job(long createdSeconds, long endedSeconds, long runningMillis, long bytesTotal) {}

  private static String compact(Object value) {
    return JsonOutput.text(value).replaceAll("\\s", "").replace('"', '\'');
  }

  @Test
  void behind_each_earlier_key_stands_the_styled_one_in_its_unit_at_any_depth() {
    Object document = new JsonObject().with("jobs", List.of(new Job(86_400, 0, 1500, 1L << 60)));

    assertThat(compact(document))
        .isEqualTo(
            "{'jobs':[{'createdSeconds':86400,'created':'1970-01-02T00:00:00Z','endedSeconds':0,"
                + "'runningMillis':1500,'running_seconds':1.5,"
                + "'bytesTotal':1152921504606846976,'total_bytes':1152921504606846976}]}");
  }

  @Test
  void a_key_that_the_document_has_itself_is_not_replaced() {
    assertThat(compact(new JsonObject().with("seconds", 7).with("millis", 20)))
        .isEqualTo("{'seconds':7,'millis':20}");
  }

  @Test
  void controls_are_escaped_in_keys_and_values() {
    String name = "\033\177\u009b\u2028\u202eé💛";

    assertThat(compact(new JsonObject().with(name, name)))
        .isEqualTo("{'%1$s':'%1$s'}".formatted("\\u001B\\u007f\\u009b\\u2028\\u202eé💛"));
  }

  @Test
  void other_keys_numbers_and_names_of_any_bytes_stay_as_they_are() {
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

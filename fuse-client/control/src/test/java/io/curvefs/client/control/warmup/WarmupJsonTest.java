package io.curvefs.client.control.warmup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.cache.PersistentCacheTier;
import java.io.IOException;
import java.util.List;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

class WarmupJsonTest {
  private static final String REQUEST =
      """
      {"kind":"ADD","title":"é\\n","storage":"DISK","threads":7,"bytesPerSecond":5000000000,\
      "pin":true,"force":false,"share":{"host":1,"hosts":2},"windowBytes":0,\
      "optional_tier":"MEMCACHED","subtree":{"inode":68719476737,"mountPoint":"/a"},\
      "mount_point":"/b","auto_threads":true}""";
  private static final String STATUS =
      """
      {"id":1,"request":%s,"state":"DONE","createdSeconds":2,"endedSeconds":3,"runningMillis":4,\
      "filesTotal":5,"bytesTotal":6,"filesCached":7,"bytesDone":8,"bytesMoved":9,"filesFailed":10,\
      "filesSkipped":11,"message":"m","tiers":[{"tier":"DISK","files":12,"bytes":13,"problem":"p"}]}"""
          .formatted(REQUEST);

  private final WarmupJobRequest request =
      new WarmupJobRequest(
          WarmupJobKind.ADD,
          "é\n",
          WarmupTierSelection.DISK,
          7,
          5_000_000_000L,
          true,
          false,
          new WarmupShare(1, 2),
          0,
          PersistentCacheTier.MEMCACHED,
          new WarmupSubtree(68_719_476_737L, "/a"),
          "/b",
          true);
  private final WarmupJobStatus status =
      new WarmupJobStatus(
          1,
          request,
          WarmupJobState.DONE,
          2,
          3,
          4,
          5,
          6,
          7,
          8,
          9,
          10,
          11,
          "m",
          List.of(new WarmupTierUsage(PersistentCacheTier.DISK, 12, 13, "p")));

  private static WarmupJobRequest parse(String json) throws IOException {
    return WarmupJson.parseRequest(ByteString.copyFromUtf8(json));
  }

  @Test
  void the_form_that_is_sent_and_saved_is_frozen() throws IOException {
    assertThat(WarmupJson.encode(status).toStringUtf8()).isEqualTo(STATUS);
    assertThat(WarmupJson.parseStatus(ByteString.copyFromUtf8(STATUS))).isEqualTo(status);
    assertThat(JsonMapper.shared().writeValueAsString(status)).isEqualTo(STATUS);
    assertThat(JsonMapper.shared().readValue(STATUS, WarmupJobStatus.class)).isEqualTo(status);
  }

  @Test
  void unknown_fields_are_ignored() throws IOException {
    assertThat(parse(REQUEST.replace("{\"kind", "{\"new\":[1.5,null,{}],\"kind")))
        .isEqualTo(request);
  }

  @Test
  void an_invalid_request_is_refused() {
    for (String json :
        List.of(
            "",
            "null",
            "[]",
            "{}",
            REQUEST + "{}",
            REQUEST.substring(0, REQUEST.length() - 1),
            REQUEST.replace("ADD", "SUBTRACT"),
            REQUEST.replace(":7,", ":0,"),
            REQUEST.replace(":7,", ":4294967303,"),
            REQUEST.replace("5000000000", "1e99"),
            REQUEST.replace("\"pin\":true", "\"pin\":[]"),
            "{\"a\":[1,")) {
      assertThatThrownBy(() -> parse(json))
          .as(json)
          .isInstanceOf(IOException.class)
          .hasMessageStartingWith("not understood: ");
    }
  }
}

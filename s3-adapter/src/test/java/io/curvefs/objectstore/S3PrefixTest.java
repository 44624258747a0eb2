package io.curvefs.objectstore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

class S3PrefixTest {
  @Test
  void a_prefix_is_a_directory_and_is_taken_literally() {
    assertThat(S3Prefix.parse("s3://data")).isEqualTo(new S3Prefix("data", ""));
    assertThat(S3Prefix.parse("S3://data/")).isEqualTo(new S3Prefix("data", ""));
    assertThat(S3Prefix.parse("s3a://data/a b+%20@c")).hasToString("s3://data/a b+%20@c/");
    assertThat(S3Prefix.parse("s3://data//a//").prefix()).isEqualTo("/a//");
  }

  @Test
  void another_kind_of_url_is_rejected_without_showing_its_secret() {
    assertThatThrownBy(() -> S3Prefix.parse("data/a")).hasMessageContaining("s3://BUCKET/PREFIX");
    assertThatThrownBy(() -> S3Prefix.parse("https://host/data"))
        .hasMessageContaining("--endpoint");
    assertThatThrownBy(() -> S3Prefix.parse("s3://me:hid/den@data/a"))
        .hasMessageContaining("--access-key")
        .hasMessageNotContaining("hid");
  }
}

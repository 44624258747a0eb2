package io.curvefs.space;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class VolumeUriTest {
  @Test
  void no_part_of_a_password_is_shown() {
    assertThat(VolumeUri.redacted("iscsi://user%a/b@c@host/target/0"))
        .isEqualTo("iscsi://user@host/target/0");
    assertThat(VolumeUri.redacted("iscsi://host/iqn.2024-01.org:a%b/0"))
        .isEqualTo("iscsi://host/iqn.2024-01.org:a%b/0");
    assertThat(VolumeUri.redacted("nbd://host/a@b")).isEqualTo("nbd://host/a@b");
  }
}

package io.curvefs.space;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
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

  @Test
  void a_password_is_added_only_to_an_iscsi_user_who_has_none() {
    assertThat(VolumeUri.withIscsiPassword("iscsi://user@host/target/0", "$1a/b@c%"))
        .isEqualTo("iscsi://user%$1a/b@c%@host/target/0");
    for (String uri :
        List.of("iscsi://user%own@host/t/0", "iscsi://host/t@a/0", "nbd://u@host/e")) {
      assertThat(VolumeUri.withIscsiPassword(uri, "secret")).isEqualTo(uri);
    }
    assertThat(VolumeUri.withIscsiPassword("iscsi://user@host/t/0", ""))
        .isEqualTo("iscsi://user@host/t/0");
    assertThatThrownBy(() -> VolumeUri.withIscsiPassword("iscsi://user@host/t/0", "secret\r"))
        .hasMessageContaining("line break")
        .hasMessageNotContaining("secret");
  }
}

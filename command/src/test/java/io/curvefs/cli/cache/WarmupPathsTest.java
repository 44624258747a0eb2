package io.curvefs.cli.cache;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

/** Names of files between the mount and its users. */
class WarmupPathsTest {
  private static String shown(String root, String listed) {
    byte[] path = listed.getBytes(StandardCharsets.UTF_8);
    return new String(WarmupPaths.toHostPath(Path.of(root), path), StandardCharsets.UTF_8);
  }

  @Test
  void a_path_is_shown_where_it_is_be_that_in_the_mount_or_not() {
    assertThat(shown("/mnt/b", "/x.jpg")).isEqualTo("/mnt/b/x.jpg");
    assertThat(shown("/", "/x.jpg")).isEqualTo("/x.jpg");
    assertThat(shown("/mnt/b", "!/mnt/a/x.jpg")).isEqualTo("/mnt/a/x.jpg");
    assertThat(shown("/mnt/b", "!x.jpg")).isEqualTo("x.jpg");
  }
}

package io.curvefs.client.control;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class MountTableTest {
  /** Names are bytes, and the kernel escapes but a few of them. */
  @Test
  void mount_points_of_any_bytes_are_read(@TempDir Path directory) throws IOException {
    Path table = directory.resolve("mountinfo");
    Files.writeString(
        table,
        """
        30 1 0:5 / /mnt/caf\u00e9 rw - tmpfs none rw
        31 1 0:6 / /mnt/a\\040b\u00ff rw - fuse.curvefs [::1]:6700/train rw
        """,
        ISO_8859_1);
    assertThat(MountTable.entries(table))
        .extracting(entry -> FileNameCodec.of(entry.point()))
        .containsExactly("/mnt/caf\udce9", "/mnt/a b\udcff");
    assertThat(MountTable.entries(table).get(1).source()).isEqualTo("[::1]:6700/train");
  }

  @Test
  void a_process_that_sees_no_mount_has_an_empty_table(@TempDir Path proc) throws IOException {
    assertThat(MountTable.entries(Files.createFile(proc.resolve("mountinfo")))).isEmpty();
  }
}

package io.curvefs.metaserver.node;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskSpaceTest {
  @Test
  void a_directory_has_the_space_of_its_disk(@TempDir Path directory) throws IOException {
    DiskSpace space = DiskSpace.of(directory);
    assertThat(space.freeBytes()).isPositive().isLessThanOrEqualTo(space.totalBytes());
  }

  @Test
  void a_failed_query_is_not_reported_as_a_full_disk(@TempDir Path directory) {
    assertThatThrownBy(() -> DiskSpace.of(directory.resolve("missing")))
        .isInstanceOf(IOException.class);
  }
}

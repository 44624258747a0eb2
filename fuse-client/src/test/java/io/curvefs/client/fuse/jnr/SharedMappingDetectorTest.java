package io.curvefs.client.fuse.jnr;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.MappedByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileChannel.MapMode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SharedMappingDetectorTest {
  /** Keeps them from being unmapped by the garbage collector. */
  private final List<MappedByteBuffer> mappings = new ArrayList<>();

  @Test
  void only_a_shared_mapping_counts(@TempDir Path directory) throws IOException {
    Path file = Files.write(directory.resolve("file"), new byte[1]);
    InodeId inode = new InodeId((Long) Files.getAttribute(file, "unix:ino"));
    int self = (int) ProcessHandle.current().pid();
    try (FileChannel channel =
        FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      mappings.add(channel.map(MapMode.PRIVATE, 0, 1));
      assertThat(SharedMappingDetector.mayMap(self, inode)).isFalse();
      mappings.add(channel.map(MapMode.READ_WRITE, 0, 1));
      assertThat(SharedMappingDetector.mayMap(self, inode)).isTrue();
    }
  }

  @Test
  void a_caller_in_another_pid_namespace_may_map_any_file() {
    assertThat(SharedMappingDetector.mayMap(0, new InodeId(2))).isTrue();
  }

  @ParameterizedTest
  @CsvSource({
    "4.18.0-553.el8, true",
    "5.15.0-91-generic, true",
    "6.15.9, true",
    "6.16, false",
    "7.0.1, false"
  })
  void mappings_matter_before_linux_6_16(String release, boolean isNeeded) {
    assertThat(MappedPageSync.isNeeded(release)).isEqualTo(isNeeded);
  }
}

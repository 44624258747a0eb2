package io.curvefs.client.mount;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class DirtyPageShareTest {
  @TempDir private Path proc;

  @ParameterizedTest
  @CsvSource({
    "4, 20, 0, 40",
    "24, 20, 0, 10",
    "24, 40, 0, 5",
    "1024, 20, 0, 1",
    "1024, 0, 2147483648, 25",
    "1024, 0, 0, 40"
  })
  void the_share_is_half_a_gibibyte_within_1_and_40_percent(
      long memoryGib, int dirtyRatio, long dirtyBytes, int percent) throws IOException {
    Path vm = Files.createDirectories(proc.resolve("sys/vm"));
    Files.writeString(vm.resolve("dirty_ratio"), dirtyRatio + "\n");
    Files.writeString(vm.resolve("dirty_bytes"), dirtyBytes + "\n");
    Files.writeString(
        proc.resolve("meminfo"), "MemTotal:  %d kB\nMemFree:  1 kB\n".formatted(memoryGib << 20));

    assertThat(DirtyPageShare.percent(proc)).isEqualTo(percent);
  }
}

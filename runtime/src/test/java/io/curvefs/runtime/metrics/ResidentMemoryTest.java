package io.curvefs.runtime.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ResidentMemoryTest {
  @Test
  void resident_memory_is_read_in_kib_instead_of_pages(@TempDir Path proc) throws IOException {
    Path status =
        Files.writeString(proc.resolve("status"), "VmHWM:\t 9000000 kB\nVmRSS:\t 4194304 kB\n");
    assertThat(ProcessMeters.residentBytes(status)).isEqualTo(0x1p32);
    assertThat(ProcessMeters.residentBytes(Path.of("/proc/self/status"))).isGreaterThan(1 << 20);
  }
}

package io.curvefs.runtime.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;

class BootClockTest {
  private static final long HUNDREDTH_NANOS = 10_000_000;

  /** The kernel counts a host's suspended time in both; see proc_uptime(5). */
  @Test
  void it_is_the_time_since_the_host_was_started() throws Exception {
    long before = Scheduler.SYSTEM.bootNanos();
    String uptime = Files.readString(Path.of("/proc/uptime")).split(" ")[0];
    long after = Scheduler.SYSTEM.bootNanos();
    assertThat(Long.parseLong(uptime.replace(".", "")) * HUNDREDTH_NANOS)
        .isBetween(before - HUNDREDTH_NANOS, after);
  }
}

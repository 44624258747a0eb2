package io.curvefs.runtime.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CpuPressureTest {
  private long now;
  private long idle;
  private long used;

  private CpuPressure started(int coresMax) {
    CpuPressure pressure = new CpuPressure(() -> now, () -> idle, () -> used, coresMax);
    assertThat(pressure.isHigh()).isFalse();
    return pressure;
  }

  private void run(Duration time, double idleCores, double usedCores) {
    now += time.toNanos();
    idle += (long) (idleCores * (double) time.toNanos());
    used += (long) (usedCores * (double) time.toNanos());
  }

  @Test
  void a_host_without_an_idle_core_is_under_pressure_until_one_is_idle() {
    CpuPressure pressure = started(128);
    run(CpuPressure.INTERVAL_MIN, 0.5, 3);
    assertThat(pressure.isHigh()).isTrue();
    run(CpuPressure.INTERVAL_MIN.dividedBy(2), 20, 3);
    assertThat(pressure.isHigh()).isTrue();
    run(CpuPressure.INTERVAL_MIN.dividedBy(2), 20, 3);
    assertThat(pressure.isHigh()).isFalse();
  }

  @Test
  void a_process_near_its_quota_is_under_pressure_on_an_idle_host() {
    CpuPressure pressure = started(4);
    run(CpuPressure.INTERVAL_MIN, 120, 2.5);
    assertThat(pressure.isHigh()).isFalse();
    run(CpuPressure.INTERVAL_MIN, 120, 3.5);
    assertThat(pressure.isHigh()).isTrue();
  }

  @Test
  void the_load_during_a_long_pause_does_not_count() {
    CpuPressure pressure = started(2);
    run(CpuPressure.INTERVAL_MAX, 0, 2);
    assertThat(pressure.isHigh()).isFalse();
  }

  @Test
  void an_unknown_idle_time_is_no_pressure() {
    idle = -1;
    CpuPressure pressure = started(8);
    run(CpuPressure.INTERVAL_MIN, 0, 1);
    assertThat(pressure.isHigh()).isFalse();
  }

  @Test
  void a_core_that_waits_for_a_disk_is_idle(@TempDir Path directory) throws IOException {
    Path stat = directory.resolve("stat");
    assertThat(CpuPressure.idleNanos(stat)).isNegative();
    Files.writeString(stat, "cpu  1 2 3 400 100 6 7 0 0 0\ncpu0 1 2 3 4 5 6 7 0 0 0\n");
    assertThat(CpuPressure.idleNanos(stat)).isEqualTo(Duration.ofSeconds(5).toNanos());
    assertThat(CpuPressure.idleNanos(Path.of("/proc/stat"))).isNotNegative();
  }
}

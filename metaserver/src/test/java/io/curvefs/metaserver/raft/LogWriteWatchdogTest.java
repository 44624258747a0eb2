package io.curvefs.metaserver.raft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class LogWriteWatchdogTest {
  private long seconds = 1_000;
  private final List<String> told = new ArrayList<>();
  private final LogWriteWatchdog watch =
      new LogWriteWatchdog(() -> TimeUnit.SECONDS.toNanos(seconds), told::add);

  private void pass(int more) {
    for (int i = 0; i < more; i++) {
      seconds++;
      watch.check();
    }
  }

  @Test
  void a_write_that_does_not_end_is_told_of_once() {
    LogWriteWatchdog.WatchedLog log = watch.watch("/data/groups/1/log", () -> true);
    log.begin();
    pass(30);
    assertThat(told).isEmpty();
    pass(30);
    assertThat(told).singleElement().asString().contains("/data/groups/1/log", "dmesg");
  }

  @Test
  void slow_writes_and_idle_logs_are_no_reason() {
    LogWriteWatchdog.WatchedLog log = watch.watch("/data/groups/1/log", () -> true);
    for (int write = 0; write < 10; write++) {
      log.begin();
      pass(29);
      log.end();
      pass(100);
    }
    watch.watch("/data/groups/2/log", () -> false).begin();
    pass(100);
    assertThat(told).isEmpty();
  }

  @Test
  void a_follower_reports_the_age_of_its_unfinished_write_only() {
    LogWriteWatchdog.WatchedLog log = watch.watch("/data/groups/1/log", () -> false);
    log.begin();
    pass(45);
    assertThat(log.writeAge()).hasSeconds(45);
    log.end();
    pass(45);
    assertThat(log.writeAge()).isZero();
  }
}

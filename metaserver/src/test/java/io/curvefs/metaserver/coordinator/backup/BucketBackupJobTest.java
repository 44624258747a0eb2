package io.curvefs.metaserver.coordinator.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CoordinatorChange;
import io.curvefs.proto.CreateFsRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.SetBackupIntervalRequest;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.time.Instant;
import java.util.Objects;
import java.util.function.LongConsumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Runs the job's ticks and backups by hand. */
@Timeout(120)
class BucketBackupJobTest extends CoordinatorFixture {
  @Override
  protected CompletedBackup backUp(FileSystem fileSystem, LongConsumer rows) throws IOException {
    if (brokenBuckets.contains(fileSystem.getName())) {
      throw new IOException("access denied");
    }
    return record(fileSystem, 0, 0);
  }

  private CompletedBackup record(FileSystem fileSystem, long ageSeconds, long millis) {
    CompletedBackup backup =
        CompletedBackup.newBuilder()
            .setTime(WallClock.of(Instant.now().minusSeconds(ageSeconds)))
            .setMillis(millis)
            .build();
    CoordinatorChange.Builder change = CoordinatorChange.newBuilder();
    change.getUpdateBucketBackupsBuilder().setFileSystem(fileSystem.getId()).setCompleted(backup);
    coordinator.propose(Objects.requireNonNull(coordinator.leaderTerm()), change).join();
    return backup;
  }

  private FileSystem createHourly(String name) throws Exception {
    create(CreateFsRequest.newBuilder().setName(name).setUuid(name).setBackupIntervalSeconds(3600));
    return routing(name).getFileSystem();
  }

  private void setInterval(String name, int seconds) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setSetBackupInterval(
                SetBackupIntervalRequest.newBuilder().setFileSystem(name).setSeconds(seconds)));
  }

  private BackUpNowReply poll(long attempt) throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setBackUpNow(BackUpNowRequest.newBuilder().setFileSystem("a").setAttempt(attempt)))
        .getBackup();
  }

  private int runningAfterTick() {
    backups.tick();
    return startedBackups.size();
  }

  @Test
  void a_slow_backup_lengthens_the_interval_but_is_not_skipped() throws Exception {
    FileSystem fileSystem = createHourly("a");
    assertThat(runningAfterTick()).isZero();
    record(fileSystem, 9_000, 1_000_000);
    assertThat(runningAfterTick()).isZero();
    record(fileSystem, 10_000, 1_000_000);
    assertThat(runningAfterTick()).isOne();
    assertThat(runningAfterTick()).isOne();
    startedBackups.remove().run();
    assertThat(runningAfterTick()).isZero();

    setInterval("a", 0);
    record(fileSystem, 1_000_000, 0);
    assertThat(runningAfterTick()).isZero();
  }

  @Test
  void a_failing_bucket_is_retried_after_a_pause_and_delays_no_other() throws Exception {
    FileSystem broken = createHourly("a");
    record(broken, 3600, 0);
    record(createHourly("b"), 3600, 0);
    brokenBuckets.add("a");
    assertThat(runningAfterTick()).isEqualTo(2);
    startedBackups.remove().run();
    startedBackups.remove().run();
    assertThat(backups.status(broken).orElseThrow().getError()).isEqualTo("access denied");
    assertThat(runningAfterTick()).isZero();

    brokenBuckets.clear();
    backupNanos.addAndGet(BucketBackupSchedule.retryNanos(1, 0));
    assertThat(runningAfterTick()).isOne();
    startedBackups.remove().run();
    assertThat(backups.status(broken).orElseThrow().getFailures()).isZero();
  }

  @Test
  void requests_share_only_a_backup_that_starts_after_them() throws Exception {
    create("a");
    long first = poll(0).getAttempt();
    assertThat(runningAfterTick()).isOne();
    long second = poll(0).getAttempt();
    assertThat(poll(0).getAttempt()).isEqualTo(second).isNotEqualTo(first);

    startedBackups.remove().run();
    assertThat(poll(first).hasCompleted()).isTrue();
    assertThat(poll(second).hasCompleted()).isFalse();
    assertThat(runningAfterTick()).isOne();
    startedBackups.remove().run();
    assertThat(poll(second).hasCompleted()).isTrue();
  }

  @Test
  void a_file_system_on_volumes_rejects_backups_with_the_reason() throws Exception {
    create(onVolumes("a", volume(1, 100_000)));
    assertThatThrownBy(() -> setInterval("a", 60)).hasMessageContaining("has no bucket");
    assertThatThrownBy(() -> poll(0)).hasMessageContaining("has no bucket");
  }

  @Test
  void a_lifecycle_rule_that_appears_later_is_found_without_a_backup() throws Exception {
    create("a");
    FileSystem fileSystem = routing("a").getFileSystem();
    harmfulRule = "a lifecycle rule expires current objects";
    assertThat(runningAfterTick()).isZero();

    backupNanos.addAndGet(LifecycleRuleWatch.INTERVAL.toNanos());
    assertThat(runningAfterTick()).isOne();
    startedBackups.remove().run();

    assertThat(backups.status(fileSystem).orElseThrow().getHarmfulLifecycleRule())
        .isEqualTo(harmfulRule);
    assertThat(runningAfterTick()).isZero();
  }
}

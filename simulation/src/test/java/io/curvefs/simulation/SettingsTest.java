package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.admin.support.SettingsWait;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.coordinator.table.CoordinatorTables;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.SetBackupIntervalRequest;
import io.curvefs.proto.SetTrashRequest;
import io.curvefs.runtime.concurrent.RunningWork;
import io.curvefs.runtime.simulation.SimulatedProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

/** A setting is in force when the wait of its command returns, or the wait names who lags. */
class SettingsTest {
  private static final String NAME = Scenario.FILE_SYSTEM;

  /** Returns the warnings. */
  private static List<String> await(ScriptedCluster test) throws IOException {
    List<String> warnings = new ArrayList<>();
    try (var client = test.admin.forCommands()) {
      AtomicBoolean fails = new AtomicBoolean();
      client.onUnconfirmedChange(() -> fails.set(true));
      new SettingsWait(client, warnings::add).forServersAndMounts(NAME);
      assertThat(fails.get()).as("the command fails").isEqualTo(!warnings.isEmpty());
    }
    return warnings;
  }

  private static void setTrash(ScriptedCluster test, int seconds) throws IOException {
    test.admin.coordinate(
        CoordinateRequest.newBuilder()
            .setSetTrash(SetTrashRequest.newBuilder().setFileSystem(NAME).setSeconds(seconds)));
  }

  private static void setBackupInterval(ScriptedCluster test, int seconds) throws IOException {
    test.admin.coordinate(
        CoordinateRequest.newBuilder()
            .setSetBackupInterval(
                SetBackupIntervalRequest.newBuilder().setFileSystem(NAME).setSeconds(seconds)));
  }

  private static Duration since(ScriptedCluster test, long nanos) {
    return Duration.ofNanos(test.simulation.nanos() - nanos);
  }

  @Test
  void no_deletion_after_the_trash_is_enabled_is_permanent() {
    ScriptedCluster.run(
        3,
        test -> {
          for (int i = 0; i < 5; i++) {
            setTrash(test, 0);
            test.pause(Duration.ofMillis(2300));
            InodeId file = test.create(InodeId.ROOT, "file", FileType.REGULAR);

            setTrash(test, 3600);
            long start = test.simulation.nanos();
            assertThat(await(test)).isEmpty();
            assertThat(since(test, start))
                .as("no heartbeat is awaited")
                .isLessThan(Duration.ofMillis(500));
            test.observer.namespace().mutator().unlink(InodeId.ROOT, ScriptedCluster.name("file"));

            test.pause(Duration.ofSeconds(3));
            Inode row =
                new NamespaceRows(
                        test.cluster.rows(test.observer.meta().groupOf(file)),
                        test.observer.meta().fileSystem().getId())
                    .inode(file);
            assertThat(row != null && row.hasTrashed()).as("file %d is in the trash", i).isTrue();
          }
        });
  }

  @Test
  void a_silent_mount_is_named_after_a_short_wait() {
    ScriptedCluster.run(
        3,
        test -> {
          SimulatedProcess host = test.simulation.newProcess("absent", 0);
          test.mount(host, true);
          test.pause(Duration.ofSeconds(5));
          test.isolate(host);
          long start = test.simulation.nanos();

          assertThat(await(test))
              .singleElement()
              .asString()
              .contains("mount absent:/mnt (no heartbeat");
          assertThat(since(test, start)).isLessThan(Duration.ofSeconds(6));
        });
  }

  @Test
  void only_work_under_an_old_setting_is_awaited_and_for_a_bounded_time() {
    ScriptedCluster.run(
        1,
        test -> {
          RunningWork running = test.observer.meta().runningWork();
          RunningWork.Work current = running.begin(() -> true);
          RunningWork.Work outdated = running.begin(() -> false);

          assertThat(await(test)).singleElement().asString().contains(":/mnt (still switching)");
          outdated.close();
          assertThat(await(test)).isEmpty();
          current.close();
        });
  }

  @Test
  void a_running_backup_is_not_published_after_backups_are_switched_off() {
    ScriptedCluster.run(
        1,
        test -> {
          CompletableFuture<Boolean> running = new CompletableFuture<>();
          test.cluster
              .bucket()
              .onPut(
                  (key, caller) -> {
                    if (key.contains("/meta/")) {
                      running.complete(true);
                    }
                  });
          test.cluster.bucket().setFaults(new SimulatedBucket.Faults(0, 1, 0, 0));
          setBackupInterval(test, 60);
          test.await(running);

          setBackupInterval(test, 0);
          assertThat(await(test)).isEmpty();
          test.pause(Duration.ofMinutes(1));

          assertThat(
                  new CoordinatorTables(test.cluster.rows(RaftGroupId.COORDINATOR))
                      .requireFileSystem(NAME)
                      .getHolds()
                      .getLastBackupMillis())
              .isZero();
        });
  }
}

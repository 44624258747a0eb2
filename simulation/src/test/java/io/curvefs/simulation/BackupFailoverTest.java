package io.curvefs.simulation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.MessageLite;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.backup.MetadataSnapshot;
import io.curvefs.metaserver.simulation.EntryHook.Step;
import io.curvefs.metaserver.simulation.SimulatedRaft.Uncommitted;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.BackupHold;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRequest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.rpc.HostPort;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.rpc.RpcTransport;
import io.curvefs.runtime.simulation.SimulatedProcess;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Backups read groups in parallel, and continue on a follower when a server fails. */
class BackupFailoverTest {
  private static final int PAGE_ROWS = 2;
  private static final int PAGES_BEFORE_FAULT = 7;

  /** Shortens the pages of rows, so that a small cluster has many, and counts them. */
  private static final class SmallPages implements RpcTransport {
    private final RpcTransport real;
    boolean hasRefusingFollowers;
    boolean hasSilentFollowers;
    int served;
    int inFlight;
    int inFlightMax;

    SmallPages(RpcTransport real) {
      this.real = real;
    }

    @Override
    public Scheduler scheduler() {
      return real.scheduler();
    }

    @Override
    public <T extends MessageLite> CompletableFuture<T> call(
        HostPort address, RpcMethod method, MessageLite request, Class<T> type, Duration timeout) {
      if (hasRefusingFollowers && request instanceof BackupRequest backup && backup.hasStandby()) {
        return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "not supported");
      }
      if (hasSilentFollowers && request instanceof BackupRequest backup && backup.hasStandby()) {
        return new CompletableFuture<>();
      }
      CompletableFuture<T> reply = real.call(address, method, request, type, timeout);
      // Renewals do not set the flag.
      if (!(request instanceof BackupRequest backup && backup.getRead().getKnowsPending())) {
        return reply;
      }
      inFlightMax = Math.max(inFlightMax, ++inFlight);
      return reply
          .whenComplete((page, failure) -> inFlight--)
          .thenApply(page -> type.cast(shorten((BackupReply) page)));
    }

    private BackupReply shorten(BackupReply page) {
      served++;
      return page.getRowsCount() <= PAGE_ROWS
          ? page
          : BackupReply.newBuilder().addAllRows(page.getRowsList().subList(0, PAGE_ROWS)).build();
    }

    @Override
    public void close() {}
  }

  @FunctionalInterface
  private interface PageListener {
    void after(int pages) throws IOException;
  }

  private static void run(ScriptedCluster.Script script) {
    ScriptedCluster.run(
        3,
        test -> {
          for (int i = 0; i < 12; i++) {
            test.create(
                test.create(InodeId.ROOT, "d" + i, FileType.DIRECTORY), "f", FileType.REGULAR);
          }
          script.run(test);
        });
  }

  private static MetadataSnapshot take(ScriptedCluster test, RpcTransport rpc) throws IOException {
    return MetadataSnapshot.take(
        new MetadataSnapshot.Source(rpc, test.admin.leaders()), BackupHold.Purpose.MANUAL);
  }

  private static Map<Integer, List<BackupRow>> read(MetadataSnapshot view, PageListener listener)
      throws IOException {
    Map<Integer, List<BackupRow>> rows = new TreeMap<>();
    AtomicInteger pages = new AtomicInteger();
    view.read(
        (group, page) -> {
          rows.computeIfAbsent(group, first -> new ArrayList<>()).addAll(page);
          listener.after(pages.incrementAndGet());
        });
    return rows;
  }

  private static SimulatedServer leaderOf(ScriptedCluster test, RaftGroupId group) {
    SimulatedProcess leader = test.raft.leader(group).orElseThrow();
    return test.cluster.servers().stream()
        .filter(server -> server.process().equals(leader))
        .findAny()
        .orElseThrow();
  }

  private static SimulatedServer rootLeader(ScriptedCluster test) throws IOException {
    return leaderOf(test, test.observer.meta().groupOf(InodeId.ROOT));
  }

  /** Compares a read with faults to an undisturbed read of the same state, while writes go on. */
  private static void assertNothingIsReadAgain(ScriptedCluster test, PageListener faults)
      throws IOException {
    test.pause(Duration.ofMinutes(1)); // the rows of finished transactions must not go meanwhile
    SmallPages calm = new SmallPages(test.admin.transport());
    SmallPages disturbed = new SmallPages(test.admin.transport());
    try (MetadataSnapshot reference = take(test, calm);
        MetadataSnapshot view = take(test, disturbed)) {
      for (int i = 0; i < 6; i++) {
        test.create(InodeId.ROOT, "later" + i, FileType.DIRECTORY);
      }
      Map<Integer, List<BackupRow>> expected = read(reference, pages -> {});

      assertThat(read(view, faults)).isEqualTo(expected);
      assertThat(disturbed.served).isEqualTo(calm.served).isGreaterThan(4 * PAGES_BEFORE_FAULT);
      assertThat(calm.inFlightMax).as("groups at a time").isEqualTo(expected.size()).isEqualTo(3);
    }
  }

  @Test
  void the_restart_of_a_leader_repeats_no_page() {
    run(
        test ->
            assertNothingIsReadAgain(
                test,
                pages -> {
                  if (pages == PAGES_BEFORE_FAULT) {
                    rootLeader(test).crash(Duration.ZERO);
                    test.pause(Duration.ofSeconds(10));
                  }
                }));
  }

  @Test
  void the_last_follower_still_has_the_rows_late_in_a_slow_backup() {
    run(
        test ->
            assertNothingIsReadAgain(
                test,
                pages -> {
                  if (pages < 2 * PAGES_BEFORE_FAULT) {
                    test.pause(Duration.ofSeconds(15)); // unused rows expire after two minutes
                  } else if (pages == 2 * PAGES_BEFORE_FAULT) {
                    SimulatedServer leader = rootLeader(test);
                    leader.process().suspend();
                    test.cluster.servers().stream()
                        .filter(server -> !server.equals(leader))
                        .findFirst()
                        .orElseThrow()
                        .stop();
                  }
                }));
  }

  @Test
  void a_backup_fails_when_no_server_has_its_rows_any_more() {
    run(
        test -> {
          try (MetadataSnapshot view = take(test, test.admin.transport())) {
            test.cluster.servers().forEach(server -> server.crash(Duration.ZERO));
            test.pause(Duration.ofSeconds(10));

            assertThatThrownBy(() -> read(view, pages -> {}))
                .hasMessageContaining("run the command again");
          }
        });
  }

  @Test
  void followers_that_refuse_a_standby_do_not_prevent_a_backup() {
    run(
        test -> {
          SmallPages rpc = new SmallPages(test.admin.transport());
          rpc.hasRefusingFollowers = true;
          try (MetadataSnapshot view = take(test, rpc)) {
            assertThat(read(view, pages -> {})).hasSize(3);
          }
        });
  }

  @Test
  void an_unresponsive_follower_lengthens_the_pause_by_a_tenth_of_a_second() {
    run(
        test -> {
          SmallPages rpc = new SmallPages(test.admin.transport());
          rpc.hasSilentFollowers = true;
          try (MetadataSnapshot view = take(test, rpc)) {
            assertThat(view.writePause()).isBetween(Duration.ofMillis(100), Duration.ofMillis(200));
            assertThat(read(view, pages -> {})).hasSize(3);
          }
        });
  }

  @Test
  void an_automatic_backup_outlasts_the_leader_of_a_data_group() {
    run(
        test -> {
          test.until(
              "another server than the coordinator's leader leads a group",
              () -> {
                RaftGroupId group = test.cluster.dataGroups().get(0);
                if (!test.cluster.isReady() || test.raft.leader(group).isEmpty()) {
                  return false;
                }
                if (test.raft.leader(group).equals(test.raft.leader(RaftGroupId.COORDINATOR))) {
                  test.raft.depose(group, Uncommitted.COMMITTED);
                  return false;
                }
                return true;
              });
          SimulatedServer victim = leaderOf(test, test.cluster.dataGroups().get(0));
          // The backup's name is recorded after its view was taken, and before it is read.
          CompletableFuture<Boolean> stopped =
              test.after(
                  Step.APPLIED,
                  entry -> entry.getCoordinator().hasUpdateBucketBackups(),
                  victim::stop);

          BackUpNowReply reply = BackUpNowReply.getDefaultInstance();
          while (!reply.hasCompleted()) { // a failed attempt would throw
            test.pause(Duration.ofMillis(300));
            BackUpNowRequest.Builder request =
                BackUpNowRequest.newBuilder()
                    .setFileSystem(Scenario.FILE_SYSTEM)
                    .setAttempt(reply.getAttempt());
            reply =
                test.admin
                    .coordinate(CoordinateRequest.newBuilder().setBackUpNow(request))
                    .getBackup();
          }

          assertThat(stopped).isDone();
          assertThat(reply.getRows()).isGreaterThan(48);
        });
  }
}

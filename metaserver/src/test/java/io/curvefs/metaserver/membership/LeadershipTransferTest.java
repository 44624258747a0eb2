package io.curvefs.metaserver.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.node.RaftNames;
import io.curvefs.metaserver.raft.RaftGroupReplica;
import io.curvefs.metaserver.raft.RaftHost;
import io.curvefs.metaserver.raft.RaftSettings;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.testing.RaftHosts;
import io.curvefs.proto.AdmitSession;
import io.curvefs.proto.ChangeMembers;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ServerInfo;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.curvefs.runtime.time.Scheduler;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class LeadershipTransferTest {
  private static final RaftGroupId GROUP = new RaftGroupId(1);

  /** No election is needed, and JRaft gives a new member only that timeout to respond. */
  private static final RaftSettings SETTINGS = new RaftSettings(10_000, 3600, 0, 50);

  @TempDir private Path directory;

  private static ServerInfo server(int id) {
    int port = FreePorts.one();
    return ServerInfo.newBuilder()
        .setId(id)
        .setHost("127.0.0.1")
        .setPort(port)
        .setRaftName("127.0.0.1:" + port)
        .build();
  }

  private RaftHost start(ServerInfo server, SharedRocksDbMemory resources) throws Exception {
    return RaftHosts.start(
        RaftNames.of(server),
        "test",
        directory.resolve("logs-" + server.getId()),
        resources,
        SETTINGS,
        problem -> {});
  }

  /** It would have to apply everything before it could answer anybody. */
  @Test
  void a_server_that_has_copied_a_log_but_not_applied_it_does_not_get_the_lead() throws Exception {
    ServerInfo first = server(1);
    ServerInfo second = server(2);
    CountDownLatch slow = new CountDownLatch(1);
    try (SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);
        RaftHost one = start(first, resources);
        RaftHost two = start(second, resources);
        RaftGroupReplica<Long> leader =
            one.startGroup(
                GROUP,
                directory.resolve("1"),
                List.of(RaftNames.of(first)),
                (entry, index, rows) -> index,
                kind -> {},
                problem -> {});
        RaftGroupReplica<Long> follower =
            two.startGroup(
                GROUP,
                directory.resolve("2"),
                List.of(),
                (entry, index, rows) -> {
                  awaitUninterruptibly(slow);
                  return index;
                },
                kind -> {},
                problem -> {})) {
      while (leader.leaderTerm() < 0) {
        LockSupport.parkNanos(100_000);
      }
      CompletableFuture<?>[] entries = new CompletableFuture<?>[2000];
      for (int i = 0; i < entries.length; i++) {
        entries[i] =
            leader.propose(
                LogEntry.newBuilder().setAdmitSession(AdmitSession.getDefaultInstance()).build(),
                leader.leaderTerm());
      }
      CompletableFuture.allOf(entries).join();
      leader
          .replaceMember(RaftNames.of(second), null, () -> CompletableFuture.completedFuture(false))
          .join();

      AtomicInteger unanswered = new AtomicInteger();
      LeadershipTransfer handOver =
          new LeadershipTransfer(
              Scheduler.SYSTEM,
              first,
              () -> List.of(first, second),
              () -> List.of(leader),
              address ->
                  unanswered.getAndDecrement() > 0
                      ? CompletableFuture.failedFuture(new TimeoutException())
                      : CompletableFuture.completedFuture(
                          HelloReply.newBuilder()
                              .setServer(second)
                              .addReplicas(HostedGroups.replica(follower))
                              .build()));
      ReconfigureGroupRequest lead =
          ReconfigureGroupRequest.newBuilder().setGroup(GROUP.value()).setLead(second).build();
      ReconfigureGroupRequest leave =
          ReconfigureGroupRequest.newBuilder()
              .setGroup(GROUP.value())
              .setChangeMembers(ChangeMembers.newBuilder().setRemoved(first))
              .build();
      assertThatThrownBy(() -> handOver.handle(lead).join()).hasMessageContaining("catching up");
      assertThatThrownBy(() -> handOver.handle(leave).join()).hasMessageContaining("catching up");
      assertThat(leader.leaderTerm()).isPositive();

      slow.countDown();
      while (follower.position().appliedIndex() < leader.position().lastIndex()) {
        LockSupport.parkNanos(100_000);
      }
      unanswered.set(3);
      assertThatThrownBy(() -> handOver.handle(lead).join())
          .hasMessageContaining("does not respond");
      unanswered.set(2); // a busy server
      handOver.handle(lead).join();
      while (follower.leaderTerm() < 0) {
        LockSupport.parkNanos(100_000);
      }
    } finally {
      slow.countDown();
    }
  }

  private static void awaitUninterruptibly(CountDownLatch latch) {
    try {
      latch.await();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}

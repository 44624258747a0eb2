package io.curvefs.client.vfs;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.ServerId;
import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.SharedRocksDbMemory;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReconfigureGroupReply;
import io.curvefs.proto.ReconfigureGroupRequest;
import io.curvefs.proto.ReplicaIntegrity;
import io.curvefs.proto.ReplicaIntegrity.State;
import io.curvefs.proto.ServerStatsReply;
import io.curvefs.proto.ServerStatsRequest;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Replicas whose files are sound, but whose rows differ, as after a bug. */
@Tag("extended")
@Timeout(180)
class DivergedReplicaTest {
  private static final RaftGroupId GROUP = new RaftGroupId(1);
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  @TempDir Path directory;
  private final RpcClient rpc = new RpcClient(1, ClientCredentials.none());
  private LocalCluster cluster;
  private InodeId file;

  @BeforeEach
  void start() throws IOException {
    cluster = LocalCluster.start(directory, 3, 1);
    cluster.createFileSystem("train");
    try (LocalMount mount = new LocalMount(cluster, "train")) {
      file =
          mount
              .vfs
              .entries()
              .make(
                  new CallerIdentity(1000, 1000),
                  InodeId.ROOT,
                  ByteString.copyFromUtf8("file"),
                  FileType.REGULAR,
                  0644,
                  0)
              .id();
    }
  }

  @AfterEach
  void stop() {
    cluster.close();
    rpc.close();
  }

  /** Gives the file another owner in one server's rows. */
  private void plantOwner(int server, int uid) throws IOException {
    cluster.stop(new ServerId(server));
    changeOwner(server, uid);
    cluster.start(new ServerId(server));
  }

  private void changeOwner(int server, int uid) throws IOException {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(1 << 20, 1 << 20);
        ReplicaRowStore rows =
            ReplicaRowStore.open(
                directory.resolve("server-" + server + "/groups/1/state"), memory, damage -> {})) {
      byte[] key = RowKeys.inode(1, file.value());
      WriteSet change = new WriteSet(rows);
      change.put(key, rows.get(key, Inode.parser()).toBuilder().setUid(uid));
      rows.write(change);
      rows.flush();
    }
  }

  private ServerStatsReply stats(int server) {
    return rpc.call(
            cluster.addresses().get(server - 1),
            RpcMethod.STATS,
            ServerStatsRequest.getDefaultInstance(),
            ServerStatsReply.class,
            TIMEOUT)
        .join();
  }

  /** Runs a check, and waits until each running server has concluded it with a state. */
  private void checkAndAwait(State expected) throws Exception {
    await(check(), expected, cluster.running().stream().map(ServerId::value).toList());
  }

  private long check() throws IOException {
    ReconfigureGroupRequest check =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(GROUP.value())
            .setCheck(CheckReplicas.getDefaultInstance())
            .build();
    return cluster
        .call(GROUP, RpcMethod.RECONFIGURE_GROUP, check, ReconfigureGroupReply.class, TIMEOUT)
        .getCheckIndex();
  }

  private void await(long index, State expected, List<Integer> servers) throws Exception {
    WritebackFixture.awaitThat(
        "the replicas " + servers + " report " + expected,
        () ->
            servers.stream()
                .allMatch(
                    server ->
                        stats(server).getIntegrityList().stream()
                            .anyMatch(one -> has(one, index, expected))));
  }

  private static boolean has(ReplicaIntegrity replica, long index, State state) {
    return replica.getGroup() == GROUP.value()
        && replica.getCheckIndex() >= index
        && replica.getState() == state;
  }

  private List<Integer> repairs() {
    return IntStream.rangeClosed(1, 3).mapToObj(server -> stats(server).getRepairsCount()).toList();
  }

  /** Server 3 returns with the wrong rows of server 2, and may have copied them. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void a_member_that_has_lost_its_record_does_not_outvote_a_sound_replica(boolean soundOneToo)
      throws Exception {
    checkAndAwait(State.AGREES);
    plantOwner(2, 1002);
    cluster.stop(new ServerId(3));
    checkAndAwait(State.DIFFERS);

    changeOwner(3, 1002);
    Files.write(directory.resolve("server-3/groups/1/checked"), new byte[0]);
    if (soundOneToo) {
      cluster.stop(new ServerId(1));
      Files.delete(directory.resolve("server-1/groups/1/checked"));
    }
    cluster.start(new ServerId(3));
    if (soundOneToo) {
      cluster.start(new ServerId(1));
    }
    // The first check may end before server 1 has the digests of both others.
    for (int i = 0; i < 2; i++) {
      long index = check();
      await(index, State.AGREES, List.of(2, 3));
      await(index, State.DIFFERS, List.of(1));
    }

    assertThat(repairs()).containsExactly(0, 0, 0);
  }

  @Test
  void a_member_that_was_only_down_decides_a_difference() throws Exception {
    checkAndAwait(State.AGREES);
    plantOwner(2, 1002);
    cluster.stop(new ServerId(3));
    checkAndAwait(State.DIFFERS);

    cluster.start(new ServerId(3));
    checkAndAwait(State.AGREES);

    assertThat(repairs()).containsExactly(0, 1, 0);
  }

  @Test
  void a_replica_that_differs_is_repaired_only_if_the_other_two_agree() throws Exception {
    checkAndAwait(State.AGREES);
    assertThat(repairs()).containsExactly(0, 0, 0);

    plantOwner(2, 1002);
    checkAndAwait(State.AGREES); // the new replica repeats the check as it applies the log
    assertThat(repairs()).containsExactly(0, 1, 0);
    assertThat(stats(2).getRepairs(0).getProblem()).contains("differ from those of the majority");

    plantOwner(2, 1002);
    plantOwner(3, 1003);
    checkAndAwait(State.DIFFERS);
    assertThat(stats(1).getIntegrityList()).anyMatch(replica -> replica.getDiffersMillis() > 0);
    assertThat(repairs()).containsExactly(0, 1, 0);
  }
}

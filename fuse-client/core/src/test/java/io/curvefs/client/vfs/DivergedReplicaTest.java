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
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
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

/** Replicas whose files are sound, but whose rows differ, as after a bug. */
@Tag("extended")
@Timeout(180)
class DivergedReplicaTest {
  private static final RaftGroupId GROUP = new RaftGroupId(1);
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  @TempDir Path directory;
  private final RpcClient rpc = new RpcClient(1);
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
    cluster.start(new ServerId(server));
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

  /** Runs a check, and waits until each server has concluded it with a state. */
  private void checkAndAwait(State expected) throws Exception {
    ReconfigureGroupRequest check =
        ReconfigureGroupRequest.newBuilder()
            .setGroup(GROUP.value())
            .setCheck(CheckReplicas.getDefaultInstance())
            .build();
    long index =
        cluster
            .call(GROUP, RpcMethod.RECONFIGURE_GROUP, check, ReconfigureGroupReply.class, TIMEOUT)
            .getCheckIndex();
    WritebackFixture.awaitThat(
        "all replicas report " + expected,
        () ->
            IntStream.rangeClosed(1, 3)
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

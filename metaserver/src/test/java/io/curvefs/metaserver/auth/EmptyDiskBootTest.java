package io.curvefs.metaserver.auth;

import static io.curvefs.metaserver.auth.AuthenticatedServers.await;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.node.DataDirectory;
import io.curvefs.metaserver.rebuild.ClusterRebuild;
import io.curvefs.proto.GroupLoad;
import io.curvefs.proto.HelloReply;
import io.curvefs.proto.HelloRequest;
import io.curvefs.runtime.io.LocalFiles;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksIterator;

/** After a power failure, founding servers with empty disks start before the others. */
@Timeout(120)
@Tag("extended")
class EmptyDiskBootTest {
  @TempDir Path directory;

  private AuthenticatedServers servers;
  private RpcClient client;
  private boolean open;
  private String cluster;

  @AfterEach
  void close() {
    servers.close();
  }

  @Test
  void two_empty_servers_form_no_second_cluster_and_rejoin_after_a_rebuild() throws Exception {
    formCluster(true);
    stopAllAndLoseDisks(1, 2);
    Files.createDirectories(servers.data(1).resolve("groups/0"));
    Files.createDirectories(servers.data(2).resolve("groups/0"));

    start(1, 2, 3);
    assertThat(hello(1).getReplicasList()).isEmpty();
    assertThat(hello(2).getReplicasList()).isEmpty();

    servers.stop(1);
    servers.stop(2);
    servers.stop(3);
    try (DataDirectory survivor = DataDirectory.openStopped(servers.data(3));
        ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
      assertThat(rebuild.prepare(List.of(), rows -> {}).rejoiningServers()).containsExactly(1, 2);
      rebuild.commit();
    }
    start(3, 1);
    await(() -> hello(1).getClusterUuid().equals(cluster));
    await(() -> hello(3).getReplicasList().stream().filter(GroupLoad::getLeader).count() == 2);

    servers.stop(1);
    Files.move(servers.data(1), directory.resolve("new-1"));
    Files.move(directory.resolve("lost-1"), servers.data(1));
    assertThatThrownBy(() -> start(1))
        .hasMessageContaining("rebuilt without the data of metaserver 1");
  }

  @Test
  void a_rebuild_takes_the_replicas_that_its_server_lacks_from_other_survivors() throws Exception {
    formCluster(true);
    stopAllAndLoseDisks(1);
    Files.move(servers.data(3).resolve("groups/1"), directory.resolve("moved"));

    try (DataDirectory survivor = DataDirectory.openStopped(servers.data(3));
        DataDirectory other = DataDirectory.openStopped(servers.data(2))) {
      try (ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
        assertThatThrownBy(() -> rebuild.prepare(List.of(), rows -> {}))
            .hasMessageContainingAll("groups [1]", "--from");
      }
      try (ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
        assertThat(rebuild.prepare(List.of(other), rows -> {}).groups().get(1).server())
            .isEqualTo(2);
      }
    }
    assertThat(servers.data(3).resolve("rebuilding")).doesNotExist();
    assertThat(servers.data(3).resolve("restored")).doesNotExist();
  }

  @Test
  void a_rebuild_prefers_a_sound_replica_to_one_whose_log_has_a_corrupt_entry() throws Exception {
    formCluster(true);
    stopAllAndLoseDisks(1);
    LocalFiles.deleteTree(servers.data(3).resolve("groups/0/state"));
    try (RocksDB logs = RocksDB.open(servers.data(3).resolve("groups/log").toString());
        RocksIterator entries = logs.newIterator()) {
      for (entries.seekToFirst(); entries.isValid(); entries.next()) {
        byte[] key = entries.key();
        byte[] entry = entries.value();
        // An entry that changes the members, as after an election, also has an empty marker.
        if (entry.length > 0
            && key.length > Long.BYTES
            && ByteBuffer.wrap(key).getLong(key.length - Long.BYTES) == 2) {
          entry[0] ^= 1;
          logs.put(key, entry);
        }
      }
    }

    try (DataDirectory survivor = DataDirectory.openStopped(servers.data(3));
        DataDirectory other = DataDirectory.openStopped(servers.data(2));
        ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
      assertThat(rebuild.prepare(List.of(other), rows -> {}).groups().get(0).server()).isEqualTo(2);
    }
  }

  @Test
  @Tag("long")
  @Timeout(300)
  void a_survivor_that_had_joined_is_rebuilt_and_admits_new_servers() throws Exception {
    open = true;
    servers = new AuthenticatedServers(directory, 1);
    client = servers.client(ClientCredentials.none());
    start(1, 2, 3);
    await(() -> hello(3).getReplicasList().stream().filter(r -> r.getLastIndex() > 0).count() == 2);
    stopAllAndLoseDisks(1, 2);

    try (DataDirectory survivor = DataDirectory.openStopped(servers.data(3));
        ClusterRebuild rebuild = new ClusterRebuild(survivor, WallClock.SYSTEM)) {
      assertThat(rebuild.prepare(List.of(), rows -> {}).removedServers()).containsExactly(1, 2);
      rebuild.commit();
    }
    start(3);
    servers.joinThrough(3);
    start(4, 5);

    awaitDataGroup(3, 4, 5);
  }

  @Test
  void the_server_that_generates_the_key_fetches_the_real_one_when_restarted() throws Exception {
    formCluster(false);
    stopAllAndLoseDisks(1);

    start(1, 2, 3);
    servers.stop(1);
    assertThat(servers.data(1).resolve("groups/0")).doesNotExist();

    start(1);
    awaitDataGroup(1);
    assertThat(hello(1).getClusterUuid()).isEqualTo(cluster);
  }

  private void formCluster(boolean withoutAuthentication) throws Exception {
    open = withoutAuthentication;
    servers = new AuthenticatedServers(directory, 3);
    start(1);
    if (!open) {
      servers.copyToken(1, 2, 3);
    }
    start(2, 3);
    client = open ? servers.client(ClientCredentials.none()) : servers.admin(3);
    awaitDataGroup(1, 2, 3);
    cluster = hello(3).getClusterUuid();
  }

  private void start(int... ids) throws IOException {
    for (int id : ids) {
      servers.start(id, open, () -> {});
    }
  }

  private void stopAllAndLoseDisks(int... ids) throws IOException {
    for (int id = 1; id <= 3; id++) {
      servers.stop(id);
    }
    for (int id : ids) {
      Files.move(servers.data(id), directory.resolve("lost-" + id));
    }
  }

  private void awaitDataGroup(int... ids) throws Exception {
    for (int id : ids) {
      await(() -> hello(id).getGroupsCount() > 0);
    }
  }

  private HelloReply hello(int id) throws Exception {
    return (HelloReply)
        servers.call(client, id, RpcMethod.HELLO, HelloRequest.getDefaultInstance());
  }
}

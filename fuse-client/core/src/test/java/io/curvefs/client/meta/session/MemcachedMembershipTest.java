package io.curvefs.client.meta.session;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheCluster;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.Grant;
import io.curvefs.proto.PutCacheClusterRequest;
import io.curvefs.proto.Routing;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** How a mount finds its memcached servers, from real metaservers. */
@Timeout(120)
class MemcachedMembershipTest {
  private static final CacheServer ONE =
      CacheServer.newBuilder().setHost("10.0.0.1").setPort(11211).build();
  private static final CacheServer TWO = ONE.toBuilder().setHost("10.0.0.2").setWeight(250).build();

  @TempDir private Path directory;

  private final BlockingQueue<List<CacheServer>> heard = new LinkedBlockingQueue<>();
  private final SimpleMeterRegistry registry = new SimpleMeterRegistry();
  private LocalCluster cluster;
  private MetaClient client;

  @BeforeEach
  void connect() throws IOException {
    cluster = LocalCluster.start(directory, 1, 1);
    cluster.createFileSystem("train");
    client = cluster.connect("train", MetaOptions.DEFAULTS, registry);
    client.onCacheServers(heard::add);
  }

  @AfterEach
  void close() {
    client.close();
    cluster.close();
  }

  private List<CacheServer> next() throws InterruptedException {
    client.heartbeatNow();
    return heard.poll(30, TimeUnit.SECONDS);
  }

  private void put(CacheServer... servers) throws IOException {
    PutCacheClusterRequest.Builder put =
        PutCacheClusterRequest.newBuilder().setName("c").setReplace(true);
    put.addAllServers(List.of(servers));
    cluster.coordinate(CoordinateRequest.newBuilder().setPutCacheCluster(put));
  }

  private void bind(String name) throws IOException {
    cluster.coordinate(
        CoordinateRequest.newBuilder()
            .setBindCacheCluster(
                BindCacheClusterRequest.newBuilder().setFileSystem("train").setCluster(name)));
  }

  private double requests(String operation) {
    return registry.get("curvefs.meta.requests").tag("operation", operation).counter().count();
  }

  @Test
  void a_running_mount_follows_every_change_and_asks_only_after_one() throws Exception {
    assertThat(next()).as("at once").isEmpty();
    put(ONE);
    bind("c");
    assertThat(next()).containsExactly(ONE);
    put(TWO, ONE);
    assertThat(next()).containsExactly(ONE, TWO);
    bind("");
    assertThat(next()).isEmpty();

    double asked = requests("GET_ROUTING");
    double beats = requests("HEARTBEAT");
    while (requests("HEARTBEAT") < beats + 2) {
      client.heartbeatNow();
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
    }
    assertThat(requests("GET_ROUTING")).isEqualTo(asked);
    assertThat(heard).isEmpty();
  }

  @Test
  void a_key_is_told_once_before_the_servers_that_come_with_it_and_is_never_taken_back() {
    List<String> told = new ArrayList<>();
    MemcachedMembership servers = new MemcachedMembership();
    servers.listenForKey(key -> told.add("key of " + key.length));
    servers.listen(all -> told.add(all.size() + " servers"));
    Routing.Builder closed = routingWithKey(1);

    servers.update(Routing.getDefaultInstance());
    servers.update(closed.build());
    servers.update(closed.build());
    servers.update(closed.clearCacheKey().clearCacheKeyGrant().build());
    servers.listenForKey(key -> told.add("later, key of " + key.length));

    assertThat(told).containsExactly("0 servers", "key of 32", "1 servers", "later, key of 32");
  }

  private static Routing.Builder routingWithKey(int firstByte) {
    byte[] key = new byte[32];
    key[0] = (byte) firstByte;
    return Routing.newBuilder()
        .setCacheKey(ByteString.copyFrom(key))
        .setCacheKeyGrant(Grant.newBuilder().setId(7))
        .setCacheCluster(CacheCluster.newBuilder().addServers(ONE));
  }

  @Test
  void the_key_that_all_tokens_get_from_the_previous_release_is_never_used() {
    List<String> told = new ArrayList<>();
    MemcachedMembership servers = new MemcachedMembership();
    servers.listenForKey(key -> told.add("key " + key[0]));
    servers.listen(all -> told.add(all.size() + " servers"));
    Routing previousRelease = routingWithKey(9).clearCacheKeyGrant().build();

    servers.update(previousRelease);
    assertThat(told).as("nor are the servers used without a key").containsExactly("0 servers");

    servers.update(routingWithKey(1).build());
    servers.update(previousRelease);
    servers.update(routingWithKey(2).build());
    assertThat(told).containsExactly("0 servers", "key 1", "1 servers", "key 2");
  }

  @Test
  void a_mount_that_begins_later_knows_them_from_its_beginning() throws Exception {
    put(ONE, TWO);
    bind("c");
    BlockingQueue<List<CacheServer>> second = new LinkedBlockingQueue<>();
    try (MetaClient later = cluster.connect("train")) {
      later.onCacheServers(second::add);
      assertThat(second).containsExactly(List.of(ONE, TWO));
    }
  }
}

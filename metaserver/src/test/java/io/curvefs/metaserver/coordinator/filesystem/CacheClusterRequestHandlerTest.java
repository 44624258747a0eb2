package io.curvefs.metaserver.coordinator.filesystem;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.coordinator.CoordinatorFixture;
import io.curvefs.proto.BindCacheClusterRequest;
import io.curvefs.proto.CacheClusterStatus;
import io.curvefs.proto.CacheServer;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.ListCacheClustersRequest;
import io.curvefs.proto.PutCacheClusterRequest;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** What the coordinator answers about memcached clusters. */
@Timeout(120)
class CacheClusterRequestHandlerTest extends CoordinatorFixture {
  private void put(String name, boolean replace, String... hosts) throws Exception {
    PutCacheClusterRequest.Builder request =
        PutCacheClusterRequest.newBuilder().setName(name).setReplace(replace);
    for (String host : hosts) {
      request.addServers(CacheServer.newBuilder().setHost(host).setPort(11211));
    }
    ask(CoordinateRequest.newBuilder().setPutCacheCluster(request));
  }

  private void bind(String fileSystem, String cluster) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setBindCacheCluster(
                BindCacheClusterRequest.newBuilder()
                    .setFileSystem(fileSystem)
                    .setCluster(cluster)));
  }

  private List<CacheClusterStatus> cacheClusters() throws Exception {
    return ask(CoordinateRequest.newBuilder()
            .setListCacheClusters(ListCacheClustersRequest.getDefaultInstance()))
        .getCacheClustersList();
  }

  @Test
  void a_beat_tells_a_mount_that_its_memcached_servers_changed() throws Exception {
    create("a");
    int session = open("a");
    put("c", false, "two", "one");
    assertThat(routing("a").hasCacheCluster()).isFalse();
    long before = epochOfBeat(session);
    bind("a", "c");

    assertThat(epochOfBeat(session)).isGreaterThan(before).isEqualTo(routing("a").getEpoch());
    assertThat(routing("a").getCacheCluster().getServersList())
        .extracting(CacheServer::getHost)
        .containsExactly("one", "two");

    long bound = epochOfBeat(session);
    put("c", true, "three");
    assertThat(epochOfBeat(session)).isGreaterThan(bound);
    assertThat(routing("a").getCacheCluster().getServersList())
        .extracting(CacheServer::getHost)
        .containsExactly("three");

    long replaced = epochOfBeat(session);
    bind("a", "");
    assertThat(epochOfBeat(session)).isGreaterThan(replaced);
    assertThat(routing("a").hasCacheCluster()).isFalse();
    assertThat(epochOfBeat(session)).as("nothing changed since").isEqualTo(routing("a").getEpoch());
  }

  @Test
  void a_memcached_cluster_lives_as_long_as_file_systems_use_it() throws Exception {
    put("c", false, "one");
    create("a", "c");
    create("b");
    bind("b", "c");
    CacheClusterStatus listed = cacheClusters().get(0);
    assertThat(listed.getFileSystemsList()).containsExactly("a", "b");

    assertThatThrownBy(() -> remove(listed.getCluster()))
        .hasMessageContainingAll("'c'", "a, b", "curvefs cachecluster unbind");
    bind("b", "");
    delete("a");
    remove(listed.getCluster());
    assertThat(cacheClusters()).isEmpty();
  }

  @Test
  void bad_memcached_clusters_are_refused_with_a_remedy() throws Exception {
    create("a");
    assertThatThrownBy(() -> bind("a", "c")).hasMessageContainingAll("'c'", "cachecluster add");
    assertThatThrownBy(() -> create("b", "c")).hasMessageContainingAll("'c'", "cachecluster add");
    put("c", false, "one");
    assertThatThrownBy(() -> bind("a", "d"))
        .hasMessageContainingAll("'d'", "registered clusters: c");
    assertThatThrownBy(() -> bind("b", "c"))
        .hasMessageContainingAll("'b'", "existing file systems: a");
    assertThatThrownBy(() -> put("c", false, "two")).hasMessageContaining("--replace");
    assertThatThrownBy(() -> put("C", false, "one")).hasMessageContainingAll("'C'", "lower-case");
    assertThatThrownBy(() -> put("d", false)).hasMessageContaining("1 to 128 servers, not 0");
    assertThatThrownBy(() -> put("d", false, "one", "one")).hasMessageContaining("twice");
    assertThatThrownBy(() -> put("d", false, "o ne")).hasMessageContaining("o ne:11211");
    String[] many = IntStream.rangeClosed(1, 129).mapToObj(i -> "h" + i).toArray(String[]::new);
    assertThatThrownBy(() -> put("d", false, many)).hasMessageContaining("not 129");
    assertThat(cacheClusters()).hasSize(1);
  }

  private void putBasedOn(long version, String host, int weight) throws Exception {
    ask(
        CoordinateRequest.newBuilder()
            .setPutCacheCluster(
                PutCacheClusterRequest.newBuilder()
                    .setName("c")
                    .setReplace(true)
                    .setBasedOn(version)
                    .addServers(
                        CacheServer.newBuilder().setHost(host).setPort(11211).setWeight(weight))));
  }

  @Test
  void a_change_based_on_an_old_version_is_rejected_unless_it_is_a_retry() throws Exception {
    put("c", false, "one");
    long version = cacheClusters().get(0).getCluster().getVersion();
    putBasedOn(version, "two", 300);
    putBasedOn(version, "two", 300);

    assertThatThrownBy(() -> putBasedOn(version, "three", 0))
        .hasMessageContaining("changed concurrently");
    assertThatThrownBy(() -> putBasedOn(0, "three", 10_001)).hasMessageContaining("at most 10000");
    assertThat(cacheClusters().get(0).getCluster().getServersList())
        .extracting(CacheServer::getWeight)
        .containsExactly(300);
  }
}

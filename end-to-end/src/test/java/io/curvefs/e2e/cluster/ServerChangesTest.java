package io.curvefs.e2e.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Each change of the metaservers ends in a cluster that survives the loss of another server. */
@Tag("extended")
@Timeout(300)
class ServerChangesTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final List<String> ONE_GROUP = List.of("--groups", "1");

  @Test
  @Tag("long")
  void a_single_server_becomes_three() {
    try (Cluster cluster = new Cluster(1, ONE_GROUP)) {
      Mount mount = mountAndWrite(cluster);

      cluster.join();
      cluster.join();
      cluster.balanceAndWait();

      assertSurvivesKillOfFirstServer(cluster, mount);
    }
  }

  @Test
  void a_server_returns_with_an_empty_disk_and_another_at_a_new_address() throws IOException {
    try (Cluster cluster = new Cluster(3, ONE_GROUP)) {
      Mount mount = mountAndWrite(cluster);
      awaitHealth(cluster);

      cluster.metaserver(3).stop();
      cluster.startElsewhere(3);
      awaitHealth(cluster);
      assertThat(cluster.members().out()).contains(cluster.address(3));
      cluster.metaserver(2).stop();
      DirectoryTrees.remove(cluster.dataDirectory(2));
      cluster.startMetaserver(2);

      assertSurvivesKillOfFirstServer(cluster, mount);
    }
  }

  private static Mount mountAndWrite(Cluster cluster) {
    cluster.createFileSystem("train");
    Mount mount = cluster.mount("train", "cache_size=0");
    Shell.bash(mount.root(), "echo before > file");
    return mount;
  }

  private static void assertSurvivesKillOfFirstServer(Cluster cluster, Mount mount) {
    awaitHealth(cluster);
    cluster.metaserver(1).kill();

    Shell.bash(mount.root(), "echo after >> file");
    mount.dropCaches();
    assertThat(mount.path("file")).hasContent("before\nafter\n");
  }

  private static void awaitHealth(Cluster cluster) {
    Await.until("a healthy cluster", TIMEOUT, () -> cluster.members().exit() == 0);
  }
}

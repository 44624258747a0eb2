package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Cluster;
import io.curvefs.e2e.fixture.KubeNode;
import io.curvefs.e2e.fixture.Kubelet;
import io.curvefs.runtime.rpc.testing.FreePorts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The mounter and the node service during outages, termination and memory pressure. */
@Tag("long")
class CsiMounterTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private final String metrics = "127.0.0.1:" + FreePorts.one();
  private Cluster cluster;
  private KubeNode node;
  private Kubelet kubelet;

  @BeforeEach
  void start() throws IOException {
    cluster = new Cluster(1);
    cluster.createFileSystem("train");
    node = new KubeNode(cluster);
    node.startDriver();
    kubelet =
        new Kubelet(node, cluster.members("token", "create", "--fs", "train").ok().out().strip());
  }

  @AfterEach
  void stop() {
    kubelet.close();
    node.close();
    cluster.close();
  }

  private Kubelet.Claim stage(String name, String... options) throws IOException {
    return kubelet.stage(kubelet.create(name, 1L << 30, Map.of("fileSystem", "train")), options);
  }

  @Test
  void unpublishing_waits_for_the_journal_and_metrics_survive_an_outage() throws IOException {
    node.startMounter("--metrics", metrics);
    Kubelet.Claim claim = stage("a", "writeback", "noleases", "attr_timeout=0");
    Path leaving = kubelet.publish(claim, false);
    Path staying = kubelet.publish(claim, false);
    Path reader = kubelet.publish(claim, true);

    cluster.s3().signal("STOP");
    node.runPod(leaving, "head -c 5M /dev/urandom > data; sync data").ok();
    assertThat(kubelet.tryUnpublish(claim, leaving)).isFalse();
    assertThat(kubelet.tryUnpublish(claim, reader)).isTrue();
    cluster.s3().signal("CONT");
    Await.until("the upload", TIMEOUT, () -> kubelet.tryUnpublish(claim, leaving));
    assertThat(
            cluster.objects("train").stream().mapToLong(object -> object.toFile().length()).sum())
        .isGreaterThanOrEqualTo(5 << 20);

    // Another pod's later writes do not count.
    kubelet.publish(claim, leaving, false);
    cluster.s3().signal("STOP");
    node.runPod(leaving, "head -c 1M /dev/urandom > earlier; sync earlier").ok();
    assertThat(kubelet.tryUnpublish(claim, leaving)).isFalse();
    cluster.s3().signal("CONT");
    CsiTest.awaitMetric(metrics, claim, "curvefs_writeback_bytes{", 0);
    cluster.s3().signal("STOP");
    node.runPod(staying, "head -c 1M /dev/urandom > later; sync later").ok();
    assertThat(kubelet.tryUnpublish(claim, leaving)).isTrue();
    cluster.s3().signal("CONT");

    cluster.metaserver(1).signal("STOP");
    CsiTest.awaitMetric(metrics, claim, "curvefs_csi_mount_up", 1);
    cluster.metaserver(1).signal("CONT");
  }

  @Test
  void a_terminating_mounter_serves_until_a_successor_stays_or_its_time_is_over()
      throws IOException {
    KubeNode.Container old = node.startMounter("--handover-wait=3600");
    Kubelet.Claim first = stage("a");
    old.beginTermination();

    KubeNode.Container refused = node.startMounter("-o", "writeback");
    Await.until("the refusal", TIMEOUT, () -> refused.log().contains("cannot change"));
    refused.stop();
    Await.until(
        "the old mounter's return",
        TIMEOUT,
        () -> old.log().lines().filter(line -> line.startsWith("serving CSI")).count() == 2);
    Kubelet.Claim second = stage("b");
    kubelet.release(first);

    KubeNode.Container last = node.startMounter("--handover-wait=1");
    old.awaitEnd();
    Await.until("readiness", TIMEOUT, () -> Files.exists(node.readyFile()));
    assertThat(last.processes(second.staging())).hasSize(1);

    last.stop();
    assertThat(last.log()).contains("no mounter has taken over " + second.id());
    assertThat(node.mounts()).isEmpty();
    assertThat(node.run("ls", node.state().resolveSibling("run/csi")).ok().out())
        .doesNotContain(".request");
  }

  @Test
  void a_second_mount_halves_the_memory_of_the_first() throws IOException {
    KubeNode.Container mounter = node.startMounter("--memory=1280M", "--metrics", metrics);
    Kubelet.Claim first = stage("a", "writeback");
    Path target = kubelet.publish(first, false);
    KubeNode.Container pod = CsiTest.startJob(node, target);
    assertMemoryLimit(mounter, first, 1L << 30);

    Kubelet.Claim second = stage("b");
    Await.until(
        "the resizing",
        TIMEOUT,
        () -> mounter.log().contains("took over the mount of " + first.id()));
    assertMemoryLimit(mounter, first, 512L << 20);
    assertMemoryLimit(mounter, second, 512L << 20);
    CsiTest.assertProgress(pod);
    CsiTest.awaitMetric(metrics, first, "curvefs_restarts_total{cause=\"upgrade\"", 1);
    CsiTest.awaitMetric(metrics, second, "curvefs_restarts_total{cause=\"upgrade\"", 0);
    pod.kill();
    kubelet.release(first, target);
    assertThat(mounter.processes(first.staging())).isEmpty();
  }

  private static void assertMemoryLimit(
      KubeNode.Container mounter, Kubelet.Claim claim, long bytes) {
    assertThat(mounter.processes(claim.staging()))
        .flatMap(KubeNode::arguments)
        .filteredOn(argument -> argument.startsWith("memory_limit="))
        .singleElement()
        .asString()
        .startsWith("memory_limit=" + bytes + ",");
  }
}

package io.curvefs.e2e.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.curvefs.e2e.fixture.Checkout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/**
 * The life of one Helm release under a real kubelet. Each test continues from the state of the
 * previous one. The pod "writer" appends to one open file until its mount is killed.
 */
@Tag("long")
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class KubernetesTest {
  private static final String RELEASE =
      " curvefs deploy/helm/curvefs-csi --values " + KubernetesCluster.SCRIPTS + "/values.yaml";
  private static final String MISTYPED_UPGRADE =
      "helm upgrade" + RELEASE + " --set 'mounter.mountOptions={cache_sise=1G}'";
  private static final String MOUNTERS = " -l app.kubernetes.io/component=mounter";
  private static final String RESTARTS = "{.status.containerStatuses[0].restartCount}";

  private static KubernetesCluster cluster;
  private static boolean hasFailed;

  @RegisterExtension
  final AfterEachCallback recordFailure =
      test -> hasFailed |= test.getExecutionException().isPresent();

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = new KubernetesCluster(directory);
    cluster.awaitReady();
  }

  @AfterAll
  static void stopCluster() throws IOException, InterruptedException {
    if (cluster != null) {
      cluster.stop();
    }
  }

  @BeforeEach
  void requirePreviousState() {
    assumeFalse(hasFailed, "an earlier test has failed");
  }

  @Test
  @Order(1)
  void one_helm_install_gives_a_working_file_system() {
    for (int disk = 1; disk <= 3; disk++) {
      addDisk("disk-" + disk);
    }
    cluster.apply(Manifests.volume("shared", ""));
    cluster.apply(Manifests.volume("journaled", "writeback"));
    cluster.run(
        "kubectl create secret generic bucket-keys --from-literal={access-key=access,secret-key=secret}");
    cluster.run("helm install --wait" + RELEASE);

    startPod(
        "writer",
        "shared",
        "",
        "exec 3> /data/records; for ((i = 1; ; i++)); do echo $i >&3; echo $i; sleep 0.5; done");
    assertWriterContinues();
    cluster.run(
        "kubectl wait pdb/curvefs-metaserver --timeout=-1s --for=jsonpath={.status.disruptionsAllowed}=1");
    assertThat(cluster.run("kubectl exec curvefs-metaserver-1 -- curvefs clients"))
        .contains("shared:train/");
    assertThat(cluster.run("curl -sSf http://node:9567/metrics"))
        .contains("volume=\"shared:train/\"");
  }

  @Test
  @Order(2)
  void a_writer_survives_a_rolling_restart_of_the_metaservers_and_the_loss_of_a_disk() {
    cluster.run("kubectl rollout restart statefulset curvefs-metaserver");
    cluster.run("kubectl rollout status statefulset curvefs-metaserver");
    assertWriterContinues();

    addDisk("spare");
    cluster.run("kubectl delete pvc data-curvefs-metaserver-2 --wait=false");
    cluster.run("kubectl delete pod curvefs-metaserver-2");
    awaitReady("pod/curvefs-metaserver-2");
    assertThat(get("pvc/data-curvefs-metaserver-2", "{.spec.volumeName}")).isEqualTo("spare");
    assertWriterContinues();
  }

  @Test
  @Order(3)
  void mounts_survive_the_deletion_of_the_mounter_pod() {
    cluster.run("kubectl delete " + onlyMounter());
    awaitReady(onlyMounter());
    assertWriterContinues();
  }

  @Test
  @Order(4)
  void a_mistyped_option_fails_the_upgrade_before_the_rollout() {
    String mounter = onlyMounter();
    assertThat(cluster.tryRun(MISTYPED_UPGRADE).err()).contains("UPGRADE FAILED");
    assertThat(cluster.run("kubectl logs job/curvefs-check-options")).contains("cache_sise");
    assertThat(get("daemonset/curvefs-mounter", "{.spec}")).doesNotContain("cache_sise");
    assertThat(onlyMounter()).isEqualTo(mounter);
  }

  @Test
  @Order(5)
  void mounts_survive_a_kubelet_restart_during_a_stalled_rollout() {
    String old = onlyMounter();
    cluster.run(MISTYPED_UPGRADE + " --no-hooks");
    cluster.await("kubectl logs" + MOUNTERS + " | grep cache_sise");

    // A new kubelet reports the old pod as unready until its first probe, and the rollout deletes
    // it. Without the ready file, this does not depend on how soon that probe runs.
    cluster.run("kubectl exec " + old + " -- rm /tmp/ready");
    cluster.run("kill $(< /run/kubelet.pid)");
    cluster.await("kubectl logs " + old + " | grep '^terminating'");
    assertWriterContinues();
    startPod("checkpoint", "journaled", "", "sleep infinity"); // staged by the terminating mounter

    cluster.run("helm rollback curvefs 1");
    cluster.run("kubectl wait --for=delete --timeout=-1s " + old);
    cluster.run("kubectl rollout status daemonset curvefs-mounter");
    assertWriterContinues();
  }

  @Test
  @Order(6)
  void a_drain_and_an_uninstallation_wait_for_the_write_back_journal() {
    String drain = "kubectl drain node --force --pod-selector=workload=checkpoint";
    cluster.run("kill -STOP $(< /run/curvefs.pid)"); // the S3 server
    cluster.run(
        "kubectl exec checkpoint -- dd if=/dev/urandom of=/data/model bs=1M count=30 conv=fsync");
    String checksum = cluster.run("kubectl exec checkpoint -- cksum /data/model");

    cluster.tryRun(drain + " --timeout=5s");
    cluster.await("kubectl logs daemonset/curvefs-node | grep 'ABORTED.*write-back journal'");
    assertThat(cluster.tryRun(drain + " --timeout=5s").err()).contains("pending pods");

    cluster.run("kubectl uncordon node");
    assertUninstallIsRefusedFor("checkpoint");
    cluster.run("helm rollback curvefs $(helm history curvefs -o json | jq last.revision)");

    cluster.run("kill -CONT $(< /run/curvefs.pid)");
    assertThat(cluster.run(drain)).contains("drained");
    assertThat(Integer.parseInt(cluster.run("du -sm /run/s3 | cut -f 1")))
        .isGreaterThanOrEqualTo(30);
    assertThat(cluster.run("kubectl exec writer -- cksum /data/model")).isEqualTo(checksum);
    cluster.run("kubectl uncordon node");
    assertWriterContinues();
  }

  @Test
  @Order(7)
  void a_pod_with_a_sub_path_recovers_from_a_dead_mount() {
    startPod("member", "shared", "team", "while :; do date > /data/heartbeat; sleep 1; done");
    cluster.run("kubectl exec member -- sh -c 'echo kept > /data/note'");

    String container = get(onlyMounter(), "{.status.containerStatuses[0].containerID}");
    cluster.run(
        "ctr --namespace k8s.io tasks kill --all --signal KILL "
            + container.replace("containerd://", ""));
    cluster.await("kubectl get pod member -o 'jsonpath=" + RESTARTS + "' | grep -vx 0");
    cluster.await("kubectl exec member -- grep kept /data/note");
  }

  @Test
  @Order(8)
  void uninstalling_is_refused_while_pods_use_volumes_and_then_leaves_no_process_mount_or_token() {
    assertUninstallIsRefusedFor("member");

    cluster.run("kubectl delete pods -l workload");
    cluster.run("helm uninstall curvefs");
    // The setup job and failed checks keep their finished pods, and so their logs, for a day.
    String running = "--field-selector=status.phase!=Failed,status.phase!=Succeeded";
    cluster.await("kubectl get pods " + running + " |& grep 'No resources'");
    assertThat(cluster.run("cat /proc/mounts")).doesNotContain("fuse.curvefs");
    assertThat(cluster.run("find /run/csi.curvefs.io -type f -size +0")).isEmpty();
    cluster.await("kubectl get csinode node -o 'jsonpath={.spec}' | grep -v csi.curvefs.io");
  }

  @Test
  @Order(9)
  void a_new_release_resumes_the_file_system() {
    cluster.run("helm install --wait" + RELEASE);
    startPod("reader", "shared", "", "sleep infinity");
    assertThat(cluster.run("kubectl exec reader -- cat /data/team/note")).isEqualTo("kept");
  }

  @Test
  @Order(10)
  void an_init_container_warms_its_node_so_that_the_first_epoch_sends_no_get() throws IOException {
    startPod("loader", "shared", "datasets/imagenet", "sleep infinity");
    cluster.run(
        "kubectl exec loader -- sh -ec 'for i in `seq 24`; do head -c 1M /dev/urandom > /data/$i; done'");
    cluster.apply(example("static.yaml"));
    String job = example("warmup-init-container.yaml");

    evictDataset();
    assertThat(getsOfEpoch("cold", withoutInitContainer(job))).isPositive();
    evictDataset();
    assertThat(getsOfEpoch("warm", job)).isZero();
    assertThat(cluster.run("kubectl logs job/warm -c warmup")).contains("cached 24 files");
  }

  @Test
  @Order(11)
  void an_indexed_job_fills_the_shared_cache_so_that_the_first_epoch_sends_no_get()
      throws IOException {
    cluster.run(
        "helm upgrade"
            + RELEASE
            + " --set memcached.enabled=true,memcached.listen=nodeIP,memcached.memory=256M");
    String admin = "kubectl exec curvefs-metaserver-1 -- curvefs ";
    cluster.await(admin + "cachecluster add nodes 10.1.0.1:11211");
    cluster.await(admin + "cachecluster bind nodes --fs train");
    evictDataset();

    cluster.apply(example("warmup-job.yaml"));
    awaitJob("warmup");

    assertThat(getsOfEpoch("shared", withoutInitContainer(example("warmup-init-container.yaml"))))
        .isZero();
  }

  private static String example(String name) throws IOException {
    return Files.readString(Checkout.HOME.resolve("deploy/kubernetes/examples").resolve(name))
        .replaceAll("image: .*", "image: localhost/curvefs:test");
  }

  private static String withoutInitContainer(String job) {
    return job.replaceFirst("(?s)      initContainers:.*?(?=      containers:)", "");
  }

  /** Also waits for the dataset's mount to end, because it has blocks in its memory. */
  private static void evictDataset() {
    cluster.await("! grep -q 'datasets/imagenet .*globalmount' /proc/mounts");
    cluster.run("kubectl exec loader -- curvefs warmup evict /data");
  }

  /** Runs the example's trainer, checks what it has read, and returns the GETs of its mount. */
  private static double getsOfEpoch(String name, String job) {
    String gets = "curvefs stats --once /data | grep requests.verb=GET";
    String epoch = "find /data -type f | sort | xargs cat | cksum";
    cluster.apply(
        job.replace("name: warm-training", "name: " + name)
            .replace(epoch, String.join("; ", gets, epoch, gets)));
    awaitJob(name);
    List<String> log = cluster.run("kubectl logs -c trainer job/" + name).lines().toList();
    assertThat(log).hasSize(3);
    assertThat(log.get(1)).isEqualTo(cluster.run("kubectl exec loader -- sh -c '" + epoch + "'"));
    return Double.parseDouble(log.get(2).replaceFirst(".* ", ""))
        - Double.parseDouble(log.get(0).replaceFirst(".* ", ""));
  }

  private static void awaitJob(String name) {
    cluster.await("kubectl get job " + name + " | grep -E 'Complete|Failed'");
    assertThat(get("job/" + name, "{.status.failed}"))
        .as(cluster.tryRun("kubectl logs --all-containers -l job-name=" + name).out())
        .isEmpty();
  }

  private static void addDisk(String name) {
    cluster.run("install -d -o nobody /srv/" + name);
    cluster.apply(Manifests.disk(name));
  }

  private static void startPod(String name, String claim, String subPath, String script) {
    cluster.apply(Manifests.pod(name, claim, subPath, script));
    awaitReady("pod/" + name);
  }

  private static void awaitReady(String pod) {
    cluster.await("kubectl wait --for=condition=Ready " + pod);
  }

  private static String get(String object, String jsonPath) {
    return cluster.run("kubectl get " + object + " -o 'jsonpath=" + jsonPath + "'");
  }

  private static String onlyMounter() {
    String pods = cluster.run("kubectl get pods -o name" + MOUNTERS);
    assertThat(pods).hasLineCount(1);
    return pods;
  }

  private static void assertUninstallIsRefusedFor(String pod) {
    assertThat(cluster.tryRun("helm uninstall curvefs").exit()).isNotZero();
    assertThat(cluster.run("kubectl logs job/curvefs-check-unused")).contains("curvefs/" + pod);
  }

  /** Asserts that the writer makes progress, has never failed, and has lost no record. */
  private static void assertWriterContinues() {
    long records = cluster.run("kubectl logs writer").lines().count() + 2;
    cluster.await("kubectl logs writer | grep -x " + records);
    assertThat(get("pod/writer", RESTARTS)).as("restarts of the writer").isEqualTo("0");
    cluster.run(
        "kubectl exec writer -- head -n %1$d /data/records | diff - <(seq %1$d)"
            .formatted(records));
  }
}

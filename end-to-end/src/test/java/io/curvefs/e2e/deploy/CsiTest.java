package io.curvefs.e2e.deploy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.KubeNode;
import io.curvefs.e2e.fixture.Kubelet;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.rpc.testing.FreePorts;
import io.grpc.Status;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The driver for Kubernetes, over its socket, with processes in namespaces as its pods. */
@Tag("extended")
class CsiTest {
  private static final Duration SOON = Duration.ofMinutes(2);
  private static final long MIB = 1 << 20;

  /** Root with the capabilities for files that a container has by default. */
  private static final String ROOT = "--bounding-set -all,+chown,+dac_override,+fowner,+fsetid";

  private static final String METRICS = "127.0.0.1:" + FreePorts.one();

  private static String fileSystem;
  private static String token;
  private static KubeNode node;
  private static KubeNode.Container mounter;
  private static KubeNode.Container driver;
  private static Kubelet kubelet;

  @BeforeAll
  static void start() throws IOException {
    fileSystem = SharedCluster.newFileSystemWithReadOnlyKeys();
    token = SharedCluster.newToken(fileSystem);
    node = new KubeNode(SharedCluster.get());
    mounter = startMounter();
    driver = node.startDriver();
    kubelet = new Kubelet(node, token);
  }

  @AfterAll
  static void stop() {
    kubelet.close();
    node.close();
  }

  private static KubeNode.Container startMounter() throws IOException {
    return node.startMounter("--handover-wait=3600", "--metrics", METRICS);
  }

  /** Waits until the mounter's endpoint reports a series of a volume with a value. */
  static void awaitMetric(String address, Kubelet.Claim claim, String series, double value) {
    Await.until(
        series + " of " + claim.id(),
        SOON,
        () -> {
          try (InputStream page =
              URI.create("http://" + address + "/metrics").toURL().openStream()) {
            return new String(page.readAllBytes(), StandardCharsets.UTF_8)
                .lines()
                .filter(
                    line ->
                        line.startsWith(series) && line.contains("volume=\"" + claim.id() + "\"}"))
                .anyMatch(
                    line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))) == value);
          } catch (IOException e) {
            return false; // the endpoint is moving to another mounter
          }
        });
  }

  private static String create(String name, long bytes) {
    return kubelet.create(name, bytes, Map.of("fileSystem", fileSystem));
  }

  @Test
  void a_pod_writes_and_reads_within_its_quota_while_the_driver_is_killed_and_started_again()
      throws IOException {
    Kubelet.Claim claim = kubelet.stage(create("pvc-1", 4 * MIB), "noexec", "cache_size=0");
    Path target = kubelet.publish(claim, false);
    Path readOnly = kubelet.publish(claim, true);
    assertThat(node.mounts().get(target)).contains("rw", "noexec", "nosuid", "nodev");
    assertThat(node.mounts().get(readOnly)).contains("ro", "noexec", "nosuid", "nodev");

    node.runPod(target, "head -c 1M /dev/urandom > data; md5sum < data > sum").ok();
    assertThat(node.runPod(target, "truncate -s 5M large").err()).contains("Disk quota exceeded");
    assertThat(node.runPod(readOnly, "md5sum < data | cmp - sum && touch new").err())
        .contains("Read-only file system");
    assertThat(kubelet.stats(claim, target).get(0).getTotal()).isEqualTo(4 * MIB);
    assertThat(kubelet.expand(claim.id(), 8 * MIB)).isEqualTo(8 * MIB);
    assertThat(kubelet.expand(claim.id(), MIB)).isEqualTo(8 * MIB);
    Await.until(
        "the new quota", SOON, () -> kubelet.stats(claim, target).get(0).getTotal() == 8 * MIB);
    node.runPod(target, "truncate -s 5M large").ok();

    // Each round opens a file and writes to one that stays open: both need the mount's process.
    KubeNode.Container pod =
        node.startPod(
            target,
            "round",
            "exec 3> rounds; while md5sum < data | cmp - sum; do echo >&3; echo round; sleep 0.1; done");
    driver.kill();
    long rounds = pod.log().lines().count();
    Await.until("rounds without a driver", SOON, () -> pod.log().lines().count() > rounds + 3);
    driver = node.startDriver();
    Map<Path, List<String>> mounts = node.mounts();
    kubelet.stage(claim);
    kubelet.publish(claim, target, false);
    kubelet.publish(claim, readOnly, true);
    assertThat(Kubelet.refusal(() -> kubelet.publish(claim, target, true)))
        .isEqualTo(Status.Code.ALREADY_EXISTS);
    assertThat(node.mounts()).isEqualTo(mounts);
    assertThat(pod.init().isAlive()).isTrue();
    assertThat(pod.log().lines()).containsOnly("round");
    pod.kill();

    kubelet.release(claim, target, readOnly);
    kubelet.release(claim, target, readOnly);
    assertThat(node.mounts()).doesNotContainKeys(claim.staging(), target, readOnly);
    assertThat(target).doesNotExist();
    assertThat(mounter.processes(claim.staging())).isEmpty();
  }

  @Test
  void a_user_reaches_a_claim_in_its_pod_but_not_through_the_whole_file_system()
      throws IOException {
    String user = "--reuid 1000 --regid 1000 --clear-groups";
    Kubelet.Claim claim = kubelet.stage(create("pvc-private", MIB));
    Path own = kubelet.publish(claim, false);
    Kubelet.Claim root = kubelet.stage(fileSystem + "/");
    Path whole = kubelet.publish(root, false);

    String work =
        "mkdir set; echo mine > set/file; curvefs snapshot create set v1 >&2; cat set.snapshots/v1/file";
    assertThat(node.runPod(own, user, work).ok().out()).isEqualTo("mine\n");
    assertThat(node.runPod(whole, user, "cat kubernetes/pvc-private/set/file").err())
        .contains("Permission denied");
    kubelet.release(claim, own);
    kubelet.release(root, whole);
  }

  @Test
  void a_mount_sees_the_groups_and_capabilities_of_a_pod() throws IOException {
    Kubelet.Claim claim = kubelet.stage(create("pvc-12", MIB));
    Path target = kubelet.publish(claim, false);
    node.runPod(target, ROOT, "touch shared; chgrp 2000 shared; chmod 2660 shared").ok();
    assertThat(
            node.runPod(
                    target,
                    "--reuid 1000 --regid 1000 --groups 2000",
                    "echo >> shared; stat -c %a shared")
                .ok()
                .out())
        .as("a member of the group keeps the setgid bit")
        .isEqualTo("2660\n");

    assertTreeCommandsNeedCapabilities(node, target, ROOT);
    kubelet.release(claim, target);
  }

  @Test
  @Tag("long")
  void a_mount_that_cannot_see_its_callers_trusts_only_those_with_cap_sys_admin()
      throws IOException {
    try (KubeNode other = new KubeNode(SharedCluster.get());
        Kubelet withoutSecret = new Kubelet(other, "")) {
      other.startAlone(Files.writeString(other.state().resolveSibling("token"), token));
      Kubelet.Claim claim = withoutSecret.stage(create("pvc-13", MIB));
      Path target = withoutSecret.publish(claim, false);
      assertTreeCommandsNeedCapabilities(other, target, ROOT + ",+sys_admin");
      assertThat(
              other
                  .runPod(target, ROOT, "curvefs clone tree third >&2; stat -c %u third/sub/file")
                  .ok()
                  .out())
          .as("a clone file by file, which the kernel checks")
          .isEqualTo("1000\n");
      withoutSecret.release(claim, target);
    }
  }

  private static void assertTreeCommandsNeedCapabilities(
      KubeNode on, Path target, String privileged) {
    String clone =
        """
        mkdir -p tree/sub; touch tree/sub/file; chown -R 1000:1000 tree
        curvefs clone tree second >&2
        stat -c %u:%g second/sub/file
        """;
    assertThat(on.runPod(target, privileged, clone).ok().out()).isEqualTo("1000:1000\n");
    Shell.Result removal =
        on.runPod(
            target,
            "--bounding-set -all,+dac_read_search",
            "curvefs remove second || ls second/sub");
    assertThat(removal.err()).contains("no permission to remove");
    assertThat(removal.out()).endsWith("file\n");
  }

  @Test
  void only_what_the_driver_has_made_is_deleted_and_no_link_is_followed() throws IOException {
    String id = create("pvc-2", MIB);
    assertThat(create("pvc-2", MIB))
        .isEqualTo(id)
        .isEqualTo("dynamic:" + fileSystem + "/kubernetes/pvc-2");
    Kubelet.Claim root = kubelet.stage(fileSystem + "/");
    String inRoot = "cd " + root.staging() + "; ";
    node.run(
            "bash",
            "-ec",
            inRoot
                + """
                mkdir -p sets kubernetes/taken kubernetes/pvc-2/a/b/c
                echo kept > sets/file
                ln -s sets link
                touch kubernetes/pvc-2/a/{1..30}
                ln -s ../../sets kubernetes/pvc-2/link
                """)
        .ok();

    kubelet.delete(fileSystem + "/");
    kubelet.delete(fileSystem + "/sets");
    kubelet.delete("dynamic:" + fileSystem + "/");
    kubelet.delete("dynamic:" + fileSystem + "/link");
    kubelet.delete(id + "/../../sets");
    assertThat(Kubelet.refusal(() -> kubelet.delete("dynamic:" + fileSystem + "/sets")))
        .isEqualTo(Status.Code.FAILED_PRECONDITION);
    assertThat(Kubelet.refusal(() -> create("taken", MIB))).isEqualTo(Status.Code.ALREADY_EXISTS);
    assertThat(
            Kubelet.refusal(
                () ->
                    kubelet.create(
                        "v", MIB, Map.of("fileSystem", fileSystem, "directory", "/link"))))
        .isEqualTo(Status.Code.INVALID_ARGUMENT);
    assertThat(Kubelet.refusal(() -> kubelet.stage(fileSystem + "/link")))
        .isEqualTo(Status.Code.NOT_FOUND);
    assertThat(
            Kubelet.refusal(
                () -> kubelet.stage(new Kubelet.Claim(id, root.staging(), root.capability()))))
        .isEqualTo(Status.Code.ALREADY_EXISTS);
    kubelet.delete(id);
    kubelet.delete(id);

    Await.until(
        "the volume's end",
        SOON,
        () -> node.run("bash", "-c", inRoot + "test ! -e kubernetes/pvc-2").exit() == 0);
    assertThat(node.run("bash", "-ec", inRoot + "cat sets/file; ls -d kubernetes/taken").ok().out())
        .isEqualTo("kept\nkubernetes/taken\n");
    kubelet.release(root);
  }

  @Test
  @Tag("long")
  void a_dead_mount_is_staged_anew_when_it_is_published_again() throws IOException {
    Kubelet.Claim claim = kubelet.stage(create("pvc-3", MIB));
    Path target = kubelet.publish(claim, false);
    node.runPod(target, "echo before > file; mkdir sub").ok();
    Path subPath = kubelet.bindSubPath(target, "sub");

    assertThat(mounter.others().get().flatMap(process -> KubeNode.arguments(process).stream()))
        .isNotEmpty()
        .noneMatch(argument -> argument.contains(token));
    assertThat(mounter.log() + driver.log()).contains(claim.id()).doesNotContain(token);
    assertThat(Shell.run("grep", "-rlF", token, node.state()).exit()).as("not found").isOne();

    killMount(claim);
    assertThat(node.run("cat", target.resolve("file")).err()).contains("not connected");
    awaitMetric(METRICS, claim, "curvefs_csi_mount_up", 0);
    assertThat(node.mounts()).containsKey(subPath);
    kubelet.publish(claim, target, false);
    assertThat(node.mounts()).doesNotContainKey(subPath);
    assertThat(node.runPod(target, "cat file").ok().out()).isEqualTo("before\n");

    killMount(claim);
    kubelet.release(claim, target);
    assertThat(node.mounts()).doesNotContainKeys(claim.staging(), target);
  }

  @Test
  void each_call_needs_a_token_that_allows_it() {
    String id = create("pvc-7", MIB);
    Map<String, String> parameters = Map.of("fileSystem", fileSystem);
    try (Kubelet none = new Kubelet(node, "");
        Kubelet wrong = new Kubelet(node, "no token");
        Kubelet reader = new Kubelet(node, SharedCluster.newToken(fileSystem, "--read-only"))) {
      assertThat(
              List.of(
                  Kubelet.refusal(() -> none.create("v", MIB, parameters)),
                  Kubelet.refusal(() -> none.stage(id)),
                  Kubelet.refusal(() -> wrong.delete(id))))
          .containsOnly(Status.Code.UNAUTHENTICATED);
      assertThat(Kubelet.refusal(() -> reader.delete(id))).isEqualTo(Status.Code.PERMISSION_DENIED);
    }
    assertThat(kubelet.expand(id, 2 * MIB)).isEqualTo(2 * MIB);
  }

  @Test
  void a_driver_has_loaded_what_a_connection_needs_before_it_serves(@TempDir Path directory)
      throws Exception {
    Path classes = directory.resolve("classes");
    ProcessBuilder command =
        Checkout.process(
            LocalClusterArguments.line(
                List.of(Checkout.CURVEFS, "csi", "--role", "controller"),
                List.of("--endpoint", directory.resolve("csi.sock")),
                List.of("--meta", SharedCluster.get().addresses())));
    command
        .environment()
        .merge("CURVEFS_JAVA_FLAGS", " -Xlog:class+load:" + classes, String::concat);
    Process fresh = command.start();
    try {
      assertThat(fresh.inputReader().readLine()).startsWith("serving CSI");
      assertThat(Files.readString(classes).contains(".NettyServerHandler ")).isTrue();
    } finally {
      fresh.destroy();
      fresh.waitFor();
    }
  }

  @Test
  @Tag("long")
  void a_driver_without_a_mounter_serves_readers_with_its_own_read_only_token() throws IOException {
    try (KubeNode other = new KubeNode(SharedCluster.get());
        Kubelet withoutSecret = new Kubelet(other, "")) {
      other.startAlone(
          Files.writeString(
              other.state().resolveSibling("token"),
              SharedCluster.newToken(fileSystem, "--read-only")));
      Kubelet.Claim claim = withoutSecret.stage("readers:" + fileSystem + "/", "ro");
      Path target = withoutSecret.publish(claim, false);
      assertThat(other.runPod(target, "ls && touch new").err()).contains("Read-only file system");
      withoutSecret.release(claim, target);
      assertThat(other.mounts()).isEmpty();
    }
  }

  private static void killMount(Kubelet.Claim claim) {
    Mount.kill(worker(claim));
  }

  private static ProcessHandle worker(Kubelet.Claim claim) {
    List<ProcessHandle> workers = mounter.processes(claim.staging());
    assertThat(workers).hasSize(1);
    return workers.get(0);
  }

  /** Starts a pod that reads and writes through open files and new ones, and exits on any error. */
  static KubeNode.Container startJob(KubeNode on, Path target) throws IOException {
    String script =
        """
        exec 3>> rounds 4< rounds
        for ((i = 0; ; i++)); do
          echo $i >&3
          read -r line <&4; test "$line" = $i
          mkdir $i; rmdir $i
          echo round; sleep 0.1
        done
        """;
    return on.startPod(target, "round", script);
  }

  static void assertProgress(KubeNode.Container pod) {
    long rounds = pod.log().lines().count();
    Await.until(
        "more rounds", SOON, () -> pod.log().lines().count() > rounds + 2 || !pod.init().isAlive());
    assertThat(pod.log().lines()).containsOnly("round");
    assertThat(pod.init().isAlive()).isTrue();
  }

  @Test
  void a_pod_keeps_running_while_the_mounter_is_replaced_and_a_worker_crashes() throws IOException {
    Kubelet.Claim claim = kubelet.stage(create("pvc-8", MIB), "writeback");
    Path target = kubelet.publish(claim, false);
    KubeNode.Container writer = startJob(node, target);

    KubeNode.Container old = mounter;
    old.beginTermination();
    old.init().destroy(); // as after a kubelet restart
    kubelet.publish(claim, target, false);
    awaitMetric(METRICS, claim, "curvefs_csi_mount_up", 1);
    mounter = startMounter();
    Await.until("the new mounter's readiness", SOON, () -> Files.exists(node.readyFile()));
    assertThat(old.processes(claim.staging())).isEmpty();
    old.awaitEnd();
    assertProgress(writer);
    writer.kill();

    // A writer with unflushed data would get an error.
    KubeNode.Container reader =
        node.startPod(
            target,
            "round",
            "exec 3< rounds; sync rounds; while cat /dev/fd/3 > /dev/null; do"
                + " mkdir d; rmdir d; echo round; sleep 0.1; done");
    ProcessHandle crashed = worker(claim);
    crashed.destroyForcibly();
    Mount.awaitEnd(crashed);
    assertProgress(reader);
    reader.kill();
    awaitMetric(METRICS, claim, "curvefs_restarts_total{cause=\"crash\"", 1);
    Await.until(
        "the crash in the container's log",
        SOON,
        () ->
            mounter
                .log()
                .lines()
                .anyMatch(
                    line ->
                        line.startsWith("[" + claim.id() + "] ")
                            && line.contains("killed by signal 9")));
    assertThat(SharedCluster.get().run(List.of("clients", fileSystem)).ok().out())
        .contains(claim.id());

    kubelet.release(claim, target);
    assertThat(node.mounts()).doesNotContainKeys(claim.staging(), target);
    assertThat(node.run("grep", "-rlF", claim.id(), node.state().resolveSibling("run")).exit())
        .as("the saved request, with its token, is gone")
        .isOne();
  }

  @Test
  @Tag("long")
  void a_rollout_that_cannot_take_a_mount_stays_unready_and_can_be_undone() throws IOException {
    Kubelet.Claim movable = kubelet.stage(create("pvc-9", MIB));
    Kubelet.Claim fixed = kubelet.stage(create("pvc-10", MIB), "norestart");
    Kubelet.Claim drained = kubelet.stage(create("pvc-11", MIB), "norestart");
    Path target = kubelet.publish(movable, false);
    Path fixedTarget = kubelet.publish(fixed, false);
    List<KubeNode.Container> pods = List.of(startJob(node, target), startJob(node, fixedTarget));

    KubeNode.Container stuck = node.startMounter();
    Await.until(
        "one takeover and two failures",
        SOON,
        () ->
            stuck.log().contains("took over the mount of " + movable.id())
                && stuck.log().contains(fixed.id() + " stays in")
                && stuck.log().contains(drained.id() + " stays in"));
    assertThat(stuck.log()).contains("norestart");
    kubelet.release(drained);
    Await.until("its exit", SOON, () -> mounter.processes(drained.staging()).isEmpty());
    assertThat(node.readyFile()).doesNotExist();

    stuck.stop();
    assertThat(mounter.processes(movable.staging())).hasSize(1);
    pods.forEach(CsiTest::assertProgress);
    pods.forEach(KubeNode.Container::kill);
    kubelet.release(movable, target);
    kubelet.release(fixed, fixedTarget);
  }

  @Test
  void a_mounter_does_not_keep_tokens_on_a_disk(@TempDir Path directory) throws IOException {
    assumeThat(Files.getFileStore(directory).type()).isNotIn("tmpfs", "ramfs");
    List<String> command =
        LocalClusterArguments.line(
            List.of("csi", "--role", "mounter", "--endpoint", "/dev/null/csi"),
            List.of("--meta", SharedCluster.get().addresses(), "--handover-dir", directory));
    assertThat(InProcessCommand.curvefs(command.toArray()).oneLineError())
        .contains("choose a directory on a tmpfs");
  }

  @Test
  void handover_options_are_checked() {
    List<String> csi =
        List.of("csi", "--endpoint", "/dev/null/csi", "--meta", SharedCluster.get().addresses());
    Map.of(
            List.of("--handover-dir", "/dev/null/run"), "for the role mounter",
            List.of("--role", "mounter", "--memory", "1G"), "--memory needs --handover-dir",
            List.of("--role=mounter", "--handover-dir=/dev/null/run", "--memory=x"),
                "is not a size",
            List.of("--role=mounter", "--handover-dir=/dev/null/run", "--metrics=9567"),
                "not HOST:PORT",
            List.of("--role=mounter", "--handover-dir=/dev/null/run", "--handover-wait=-1"),
                "negative",
            List.of("--role", "mounter", "--ready-file", "ready"), "needs --handover-dir")
        .forEach(
            (options, message) ->
                assertThat(
                        InProcessCommand.curvefs(LocalClusterArguments.line(csi, options).toArray())
                            .oneLineError())
                    .contains(message));
  }

  @Test
  @Tag("long")
  void mounts_outlive_the_mounters_process_and_come_back_after_its_pod() throws IOException {
    Kubelet.Claim one = kubelet.stage(create("pvc-4", MIB), "writeback");
    Kubelet.Claim other = kubelet.stage(create("pvc-5", MIB), "writeback");
    Path target = kubelet.publish(one, false);
    List<ProcessHandle> mount = mounter.processes(one.staging());

    int logged = mounter.log().length();
    mounter.processes("mounter").forEach(ProcessHandle::destroyForcibly);
    Await.until(
        "its second start", SOON, () -> mounter.log().substring(logged).contains("serving CSI"));
    kubelet.publish(one, target, false);
    assertThat(mounter.processes(one.staging())).isEqualTo(mount);

    node.runPod(target, "echo killed > file").ok();
    mounter.kill();
    assertThat(Kubelet.refusal(() -> kubelet.publish(one, target, false)))
        .isEqualTo(Status.Code.UNAVAILABLE);
    mounter = node.startMounter();
    kubelet.publish(one, target, false);
    kubelet.stage(other);
    node.runPod(target, "echo stopped >> file").ok();

    mounter.stop();
    assertThat(node.mounts()).doesNotContainKeys(one.staging(), other.staging());
    mounter = startMounter();
    kubelet.publish(one, target, false);
    assertThat(node.runPod(target, "cat file").ok().out()).isEqualTo("killed\nstopped\n");
    kubelet.release(one, target);
    kubelet.release(other);
  }

  @Test
  @Tag("long")
  void a_volume_of_many_files_and_deep_directories_is_deleted() throws IOException {
    String id = create("pvc-6", MIB);
    Kubelet.Claim claim = kubelet.stage(id);
    Path target = kubelet.publish(claim, false);
    node.runPod(
            target,
            "seq 5000 | xargs -P 4 -n 500 touch; mkdir -p 2500.d/$(printf 'd/%.0s' {1..300}) z")
        .ok();
    kubelet.release(claim, target);

    kubelet.delete(id);
    assertThat(Kubelet.refusal(() -> kubelet.stage(id))).isEqualTo(Status.Code.NOT_FOUND);
  }

  @Test
  @Tag("long")
  void the_specifications_own_test_passes() throws IOException {
    require("csi-sanity", "go install github.com/kubernetes-csi/csi-test/v5/cmd/csi-sanity@v5.6.0");
    Path parameters =
        Files.writeString(
            node.kubelet().resolveSibling("parameters.yaml"),
            "fileSystem: " + fileSystem + "\ndirectory: /sanity\n");
    Path secrets =
        Files.write(
            parameters.resolveSibling("secrets.yaml"),
            Stream.of(
                    "CreateVolume",
                    "DeleteVolume",
                    "CreateSnapshot",
                    "DeleteSnapshot",
                    "ListSnapshots",
                    "ControllerValidateVolumeCapabilities",
                    "ControllerExpandVolume",
                    "NodeStageVolume",
                    "NodePublishVolume")
                .map(call -> call + "Secret: {token: '" + token + "'}")
                .toList());
    String said =
        node.run(
                "csi-sanity",
                "-ginkgo.no-color",
                "-csi.endpoint",
                node.socket("csi"),
                "-csi.mountdir",
                node.kubelet().resolve("target"),
                "-csi.stagingdir",
                node.kubelet().resolve("staging"),
                "-csi.testvolumeparameters",
                parameters,
                "-csi.secrets",
                secrets)
            .ok()
            .out();
    System.out.println(said);
    assertThat(said).containsPattern("SUCCESS! -- [5-9]\\d Passed \\| 0 Failed");
  }

  /** Fails the test unless a program is on the PATH. */
  static void require(String program, String install) {
    assertThat(Shell.run("bash", "-c", "command -v " + program).exit())
        .withFailMessage("%s is not on the PATH: install it with '%s'", program, install)
        .isZero();
  }
}

package io.curvefs.e2e.deploy;

import static io.curvefs.e2e.fixture.Kubelet.refusal;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.csi.proto.Csi.ListSnapshotsRequest;
import io.curvefs.csi.proto.Csi.ListSnapshotsResponse;
import io.curvefs.csi.proto.Csi.Snapshot;
import io.curvefs.csi.proto.Csi.VolumeContentSource;
import io.curvefs.e2e.fixture.Await;
import io.curvefs.e2e.fixture.Checkout;
import io.curvefs.e2e.fixture.InProcessCommand;
import io.curvefs.e2e.fixture.KubeNode;
import io.curvefs.e2e.fixture.Kubelet;
import io.curvefs.e2e.fixture.Mount;
import io.curvefs.e2e.fixture.SharedCluster;
import io.curvefs.e2e.fixture.Shell;
import io.curvefs.e2e.fixture.Storage;
import io.grpc.Context;
import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Snapshots and clones through the driver's socket, observed through an ordinary mount. */
@Tag("extended")
class CsiSnapshotTest {
  private static final Duration SOON = Duration.ofMinutes(2);
  private static final long MIB = 1 << 20;

  /** A copy needs consecutive requests for each level, which leaves time to interrupt it. */
  private static final String DEEP_TREE =
      "p=$(printf 'd/%.0s' {1..600}); mkdir -p $p; echo end > $p/file";

  private static String fileSystem;
  private static Mount mount;
  private static KubeNode node;
  private static KubeNode.Container driver;
  private static Kubelet kubelet;

  @BeforeAll
  static void start() throws IOException {
    fileSystem = SharedCluster.newFileSystemWithReadOnlyKeys();
    mount =
        SharedCluster.get()
            .mount(fileSystem, "attr_timeout=0", "entry_timeout=0", "list_snapshots");
    node = new KubeNode(SharedCluster.get());
    driver = node.startDriver();
    kubelet = withToken(fileSystem);
  }

  @AfterAll
  static void stop() {
    kubelet.close();
    node.close();
    mount.unmount();
  }

  private static Kubelet withToken(String name, String... options) {
    return new Kubelet(node, SharedCluster.newToken(name, options));
  }

  private static String volume(String name, String script) {
    String id = kubelet.create(name, 8 * MIB, Map.of("fileSystem", fileSystem));
    Shell.bash(path(id), script);
    return id;
  }

  private static String copy(String name, long bytes, VolumeContentSource source) {
    return kubelet.create(name, bytes, Map.of("fileSystem", fileSystem), source);
  }

  private static VolumeContentSource ofSnapshot(String id) {
    return VolumeContentSource.newBuilder()
        .setSnapshot(VolumeContentSource.SnapshotSource.newBuilder().setSnapshotId(id))
        .build();
  }

  private static VolumeContentSource ofVolume(String id) {
    return VolumeContentSource.newBuilder()
        .setVolume(VolumeContentSource.VolumeSource.newBuilder().setVolumeId(id))
        .build();
  }

  private static Path path(String id) {
    return mount.path(id.substring(id.indexOf('/') + 1));
  }

  private static String contents(String id) {
    return Shell.bash(
        path(id), "find . -printf '%p %y %m %U:%G %n %l\\n' -type f -exec md5sum {} + | sort");
  }

  private static List<Snapshot> list(ListSnapshotsRequest.Builder request) {
    return kubelet.listSnapshots(request).getEntriesList().stream()
        .map(ListSnapshotsResponse.Entry::getSnapshot)
        .toList();
  }

  private static List<Snapshot> find(String id) {
    return list(ListSnapshotsRequest.newBuilder().setSnapshotId(id));
  }

  private static boolean exists(String glob) {
    return Shell.tryBash(mount.root(), "compgen -G '" + glob + "'").exit() == 0;
  }

  private static void assertNoTemporaryTrees() {
    assertThat(Shell.bash(mount.root(), "find . -maxdepth 4 -name '.curvefs-*'")).isEmpty();
  }

  @Test
  void a_snapshot_outlives_its_volume_and_fills_a_claim_with_its_own_quota() {
    String source =
        volume(
            "source",
            "mkdir a; head -c 1M /dev/urandom > a/data; ln a/data hard; ln -s a soft; chown -R 7:8 .; chmod 2750 .; echo old > small");
    Instant before = Instant.now();
    Snapshot snapshot = kubelet.snapshot("first", source);
    String id = snapshot.getSnapshotId();
    String expected = contents(source);
    assertThat(snapshot.getReadyToUse()).isTrue();
    assertThat(snapshot.getSizeBytes()).isEqualTo(MIB + 4);
    assertThat(snapshot.getCreationTime().getSeconds())
        .isBetween(before.getEpochSecond(), Instant.now().getEpochSecond());
    assertThat(Shell.tryBash(path(id), "rm small").err()).contains("Read-only file system");

    Shell.bash(path(source), "echo new > small");
    kubelet.delete(source);
    assertThat(kubelet.snapshot("first", source)).isEqualTo(snapshot);
    assertThat(find(id)).containsExactly(snapshot);
    String restored = copy("restored", 2 * MIB, ofSnapshot(id));
    kubelet.deleteSnapshot(id);
    kubelet.deleteSnapshot(id);
    assertThat(find(id)).isEmpty();
    assertThat(path(id).getParent()).doesNotExist();
    assertThat(copy("restored", 2 * MIB, ofSnapshot(id))).isEqualTo(restored);

    mount.dropCaches();
    assertThat(contents(restored)).isEqualTo(expected);
    Await.until(
        "the recount",
        SOON,
        () ->
            Long.parseLong(Shell.bash(path(restored), "df -B1 --output=avail . | tail -1").strip())
                <= MIB);
    assertThat(Shell.tryBash(path(restored), "echo >> small; truncate -s 1M more").err())
        .contains("truncate", "Disk quota exceeded");
    assertThat(kubelet.expand(restored, 4 * MIB)).isEqualTo(4 * MIB);
    kubelet.delete(restored);
    assertThat(path(restored)).doesNotExist();
    assertNoTemporaryTrees();
  }

  @Test
  void a_clone_is_independent_and_a_retry_leaves_it_alone() {
    String source = volume("original", "echo one > file");
    String clone = copy("clone", MIB, ofVolume(source));
    Shell.bash(path(clone), "echo two >> file");
    assertThat(copy("clone", MIB, ofVolume(source))).isEqualTo(clone);
    assertThat(path(source).resolve("file")).hasContent("one");
    assertThat(path(copy("second", MIB, ofVolume(clone))).resolve("file")).hasContent("one\ntwo");
    assertThat(
            List.of(
                refusal(() -> copy("clone", 2 * MIB, ofVolume(source))),
                refusal(() -> copy("second", MIB, ofVolume(source))),
                refusal(() -> copy("original", MIB, ofVolume(clone))),
                refusal(() -> kubelet.create("clone", MIB, Map.of("fileSystem", fileSystem)))))
        .containsOnly(Status.Code.ALREADY_EXISTS);
    assertNoTemporaryTrees();
  }

  @Test
  void a_clone_has_the_data_of_a_file_with_more_chunks_than_fit_in_a_batch() {
    String source = kubelet.create("sparse", 2048 * MIB, Map.of("fileSystem", fileSystem));
    Shell.bash(
        path(source),
        "for i in {0..17}; do echo -n $((i + 10)) | dd of=file bs=64M seek=$i conv=notrunc; done");

    String clone = copy("sparse-clone", 2048 * MIB, ofVolume(source));

    assertThat(
            Shell.bash(
                path(clone),
                "stat -c %s file; for i in 0 16 17; do dd if=file bs=2 skip=$((i << 25)) count=1; done"))
        .isEqualTo((17 * 64 * MIB + 2) + "\n102627");
  }

  @Test
  void a_rejected_request_names_the_cause_and_leaves_nothing() {
    String source = volume("large", "truncate -s 1M a b");
    String id = kubelet.snapshot("large", source).getSnapshotId();
    assertThatThrownBy(() -> copy("no", MIB, ofVolume(source)))
        .hasMessageContainingAll("OUT_OF_RANGE", "2097152 bytes");
    assertThatThrownBy(
            () ->
                kubelet.create(
                    "no", 2 * MIB, Map.of("fileSystem", fileSystem, "inodes", "1"), ofSnapshot(id)))
        .hasMessageContainingAll("OUT_OF_RANGE", "more inodes");
    assertThatThrownBy(() -> copy("no", MIB, ofVolume("other/data")))
        .hasMessageContaining("a storage class of 'other'");
    assertThatThrownBy(() -> kubelet.snapshot("no", id))
        .hasMessageContaining("already part of a snapshot");
    assertThat(
            List.of(
                refusal(() -> copy("no", MIB, ofSnapshot(source))),
                refusal(() -> copy("no", MIB, ofVolume(source + "x"))),
                refusal(() -> kubelet.snapshot("no", source + "x"))))
        .containsOnly(Status.Code.NOT_FOUND);
    assertThat(refusal(() -> kubelet.snapshot("large", fileSystem + "/")))
        .isEqualTo(Status.Code.ALREADY_EXISTS);
    try (Kubelet reader = withToken(fileSystem, "--read-only")) {
      assertThat(
              List.of(
                  refusal(() -> reader.snapshot("no", source)),
                  refusal(() -> reader.deleteSnapshot(id))))
          .containsOnly(Status.Code.PERMISSION_DENIED);
    }
    assertThat(Shell.bash(mount.root(), "ls kubernetes .snapshots/.csi").lines())
        .doesNotContain("no", "no.snapshots");
    assertNoTemporaryTrees();
  }

  @Test
  void a_file_system_on_volumes_rejects_snapshots() {
    String other = SharedCluster.newFileSystem(Storage.VOLUME);
    try (Kubelet caller = withToken(other)) {
      assertThatThrownBy(() -> caller.snapshot("no", other + "/"))
          .hasMessageContaining("need a file system in a bucket");
    }
  }

  @Test
  void a_listing_continues_after_its_last_entry_was_deleted() {
    String source = volume("listed", "true");
    List<Snapshot> all =
        Stream.of("a", "b/odd name", "c").map(name -> kubelet.snapshot(name, source)).toList();
    ListSnapshotsRequest.Builder request =
        ListSnapshotsRequest.newBuilder().setSourceVolumeId(source).setMaxEntries(2);
    assertThat(list(request)).isEqualTo(all.subList(0, 2));
    request.setStartingToken(kubelet.listSnapshots(request).getNextToken());
    kubelet.deleteSnapshot(all.get(1).getSnapshotId());
    assertThat(list(request)).containsExactly(all.get(2));
    assertThat(kubelet.listSnapshots(request).getNextToken()).isEmpty();
    assertThat(refusal(() -> list(request.setStartingToken("7")))).isEqualTo(Status.Code.ABORTED);
  }

  @Test
  void a_snapshot_from_the_command_is_a_source_and_is_deleted_only_with_the_volume_around_it() {
    String outer = volume("outer", "mkdir set; echo v1 > set/file");
    InProcessCommand.curvefs("snapshot", "create", path(outer).resolve("set"), "v1").ok();
    String tree = fileSystem + "/kubernetes/outer/set";
    String id = tree + ".snapshots/v1";
    kubelet.deleteSnapshot(id);
    assertThat(find(id)).extracting(Snapshot::getSourceVolumeId).containsExactly(tree);
    assertThat(contents(copy("imported", MIB, ofSnapshot(id)))).isEqualTo(contents(tree));
    assertThat(contents(copy("of-static", MIB, ofVolume(id)))).isEqualTo(contents(tree));
    for (int version = 2; version <= 4; version++) {
      InProcessCommand.curvefs("snapshot", "create", path(outer).resolve("set"), "v" + version)
          .ok();
    }
    kubelet.delete(outer);
    assertThat(path(outer)).doesNotExist();
  }

  @Test
  void the_stored_layout_is_frozen_and_the_command_can_delete_from_it() {
    String source = volume("layout", "true");
    String id = kubelet.snapshot("layout", source).getSnapshotId();
    assertThat(id).isEqualTo(fileSystem + "/.snapshots/.csi/layout.snapshots/data");
    String read = "getfattr --only-values -n trusted.csi.source ";
    assertThat(Shell.bash(path(id), "stat -c %a:%u ../..; " + read + ".."))
        .isEqualTo("700:0\n" + source);
    assertThat(Shell.bash(path(copy("layout-copy", MIB, ofSnapshot(id))), read + "."))
        .isEqualTo(id);
    InProcessCommand.curvefs("snapshot", "delete", path(id).getParent(), "data").ok();
    assertThat(find(id)).isEmpty();
  }

  @Test
  @Tag("long")
  void a_killed_controller_publishes_nothing_and_its_successor_finishes() throws IOException {
    String source = volume("deep", DEEP_TREE);
    killDuring(
        () -> kubelet.snapshot("deep", source), ".snapshots/.csi/deep.snapshots/.curvefs-*/d");
    assertThat(list(ListSnapshotsRequest.newBuilder().setSourceVolumeId(source))).isEmpty();
    String id = kubelet.snapshot("deep", source).getSnapshotId();
    assertThat(contents(id)).isEqualTo(contents(source));

    for (String partial : List.of(".curvefs-snapshot-*/d", ".curvefs-restore-*/volume/d")) {
      killDuring(
          () -> copy("deep-clone", MIB, ofVolume(source)), "kubernetes/.curvefs-*/" + partial);
      assertThat(mount.path("kubernetes/deep-clone")).doesNotExist();
    }
    assertThat(contents(copy("deep-clone", MIB, ofVolume(source)))).isEqualTo(contents(source));
    assertNoTemporaryTrees();
  }

  private static void killDuring(Runnable call, String glob) throws IOException {
    cancelDuring(call, glob);
    driver.kill();
    driver = node.startDriver();
  }

  /** Gives up on a call, as at a sidecar's timeout, once a matching path exists. */
  private static void cancelDuring(Runnable call, String glob) {
    CompletableFuture<Void> result;
    try (Context.CancellableContext context = Context.current().withCancellation()) {
      result = CompletableFuture.runAsync(context.wrap(call));
      Await.until(glob, SOON, () -> result.isDone() || exists(glob));
    }
    assertThatThrownBy(result::join).hasMessageContaining("CANCELLED");
  }

  @Test
  @Tag("long")
  void a_copy_continues_after_a_timeout_and_a_retry_learns_its_outcome() {
    String source = volume("slow", DEEP_TREE + "; truncate -s 2M large");
    cancelDuring(
        () -> kubelet.snapshot("slow", source), ".snapshots/.csi/slow.snapshots/.curvefs-*");
    Await.until("the snapshot", SOON, () -> exists(".snapshots/.csi/slow.snapshots/data"));

    cancelDuring(
        () -> copy("slow-clone", MIB, ofVolume(source)), "kubernetes/.curvefs-*/.curvefs-*");
    Shell.bash(path(source), "rm -r large d");
    Await.until("the failure", SOON, () -> !exists("kubernetes/.curvefs-*"));
    assertThat(refusal(() -> copy("slow-clone", MIB, ofVolume(source))))
        .isEqualTo(Status.Code.OUT_OF_RANGE);
    assertThat(path(copy("slow-clone", MIB, ofVolume(source)))).isEmptyDirectory();
  }

  @Test
  @Tag("long")
  void a_source_cannot_be_deleted_during_a_copy() {
    String source = volume("used", DEEP_TREE);
    cancelDuring(() -> kubelet.snapshot("used", source), ".snapshots/.csi/used.snapshots");
    assertThat(refusal(() -> kubelet.delete(source))).isEqualTo(Status.Code.FAILED_PRECONDITION);
    Await.until("the snapshot", SOON, () -> exists(".snapshots/.csi/used.snapshots/data"));
    String id = kubelet.snapshot("used", source).getSnapshotId();

    cancelDuring(() -> copy("user", MIB, ofSnapshot(id)), "kubernetes/.curvefs-*");
    assertThatThrownBy(() -> kubelet.deleteSnapshot(id))
        .hasMessageContainingAll("FAILED_PRECONDITION", "kubernetes/user");
    Await.until("the volume", SOON, () -> exists("kubernetes/user"));
    assertThat(contents(copy("user", MIB, ofSnapshot(id)))).isEqualTo(contents(source));
    kubelet.deleteSnapshot(id);
    kubelet.delete(source);
  }

  @Test
  @Tag("long")
  void a_partly_deleted_volume_is_not_copied() {
    String source = volume("deleted", DEEP_TREE + "; touch first");
    CompletableFuture<Void> deletion = CompletableFuture.runAsync(() -> kubelet.delete(source));
    Await.until("the first removal", SOON, () -> !Files.exists(path(source).resolve("first")));
    CompletableFuture<Status.Code> snapshot =
        CompletableFuture.supplyAsync(() -> refusal(() -> kubelet.snapshot("partial", source)));
    assertThat(List.of(refusal(() -> copy("partial", MIB, ofVolume(source))), snapshot.join()))
        .isSubsetOf(Status.Code.NOT_FOUND, Status.Code.ABORTED);
    deletion.join();
    assertNoTemporaryTrees();
  }

  @Test
  @Tag("long")
  void concurrent_calls_and_their_retries_each_get_one_snapshot() {
    String source = volume("busy", "echo data > file");
    List<CompletableFuture<Snapshot>> calls =
        IntStream.range(0, 12)
            .mapToObj(
                i ->
                    CompletableFuture.supplyAsync(
                        () -> kubelet.snapshot("busy-" + i / 2, source),
                        work -> new Thread(work).start()))
            .toList();
    assertThat(calls.stream().map(CompletableFuture::join).distinct().toList())
        .hasSize(6)
        .isEqualTo(list(ListSnapshotsRequest.newBuilder().setSourceVolumeId(source)));
  }

  @Test
  @Tag("long")
  void a_pod_mounts_a_snapshot_and_runs_the_cron_job_example() throws IOException {
    node.startMounter();
    String source = volume("mounted", "echo data > file");
    Kubelet.Claim claim = kubelet.stage(source);
    Path target = kubelet.publish(claim, false);
    String example =
        Files.readString(Checkout.HOME.resolve("deploy/kubernetes/examples/snapshot-cronjob.yaml"));
    String command =
        example.replaceFirst("(?s).*- (exec curvefs [^\n]*).*", "$1").replace("/data", "/mnt");
    node.runPod(target, "--bounding-set -all,+chown,+dac_override,+fowner,+fsetid", command).ok();
    assertThat(node.runPod(target, "cat .snapshots/*/file").ok().out()).isEqualTo("data\n");
    kubelet.release(claim, target);

    claim = kubelet.stage(kubelet.snapshot("mounted", source).getSnapshotId(), "ro");
    kubelet.delete(source);
    assertThat(path(source)).doesNotExist();
    target = kubelet.publish(claim, true);
    assertThat(node.runPod(target, "ls -A; cat file").ok().out()).isEqualTo("file\ndata\n");
    kubelet.release(claim, target);
  }
}

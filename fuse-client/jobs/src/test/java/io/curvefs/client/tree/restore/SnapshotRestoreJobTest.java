package io.curvefs.client.tree.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import com.google.protobuf.MessageLite;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.caller.TreeServices;
import io.curvefs.client.job.JobBudget;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.meta.namespace.SnapshotDirectoryRule;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJob;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.diff.SnapshotDiffJob;
import io.curvefs.client.tree.diff.TreeDiff;
import io.curvefs.client.tree.snapshot.SnapshotCreateJob;
import io.curvefs.client.tree.snapshot.SnapshotDeleteJob;
import io.curvefs.client.tree.snapshot.SnapshotDirectory;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.DeleteSnapshot;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Rename;
import io.curvefs.proto.RollBackTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SnapshotTree;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Diffs, restores and rollbacks that are disturbed at a chosen request, without a kernel. */
@Timeout(120)
class SnapshotRestoreJobTest {
  private static final List<String> CHANGES =
      List.of("ADDED new0", "ADDED new1", "REMOVED old0", "REMOVED old1");

  private static LocalCluster cluster;
  private static FaultyLink link;
  private static LocalMount mount;
  private static LocalMount other;
  private static int number;
  private static long nextSlice = 1L << 60;

  private InodeId parent;
  private InodeId tree;

  @BeforeAll
  static void start(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
    cluster.createFileSystem("fs");
    link = new FaultyLink(cluster);
    other = new LocalMount(cluster, "fs");
    cluster.connectThrough(link.address());
    mount = new LocalMount(cluster, "fs");
  }

  @AfterAll
  static void stop() throws IOException {
    link.heal();
    mount.close();
    other.close();
    link.close();
    cluster.close();
  }

  @BeforeEach
  void makeTree() throws IOException {
    parent = directory(InodeId.ROOT, "test" + ++number);
    tree = directory(parent, "tree");
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static TreeServices services(LocalMount of) {
    return of.vfs.trees();
  }

  private static InodeId directory(InodeId in, String name) throws IOException {
    return other
        .vfs
        .entries()
        .make(new CallerIdentity(0, 0), in, name(name), FileType.DIRECTORY, 0755, 0)
        .id();
  }

  /** Creates files whose objects do not exist, so reading any data would fail. */
  private void fill(String prefix, int files) throws IOException {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(tree.value());
    for (int i = 0; i < files; i++) {
      NewEntry.Builder file = batch.addEntriesBuilder().setName(name(prefix + i));
      file.getInodeBuilder().setType(FileType.REGULAR).setMode(0644).setLength(100);
      file.addChunksBuilder()
          .getChunkBuilder()
          .addExtentsBuilder()
          .setSlice(nextSlice++)
          .setLength(100)
          .setSliceLength(100);
    }
    other.namespace.batches().create(batch.build());
  }

  private TreeJobContext context() {
    return new TreeJobContext(JobCaller.ROOT, parent, 4);
  }

  private InodeId snapshots() throws IOException {
    return other.namespace.fetchChild(parent, name("tree.snapshots"));
  }

  /** Takes the snapshot v1, and then makes {@link #CHANGES}. */
  private InodeId snapshotAndChange() throws IOException {
    fill("old", 3);
    context()
        .run(
            new SnapshotCreateJob(
                services(other),
                SnapshotTree.newBuilder().setSource(name("tree")).setName(name("v1")).build()));
    other.namespace.mutator().unlink(tree, name("old0"));
    other.namespace.mutator().unlink(tree, name("old1"));
    fill("new", 2);
    return other.namespace.fetchChild(snapshots(), name("v1"));
  }

  private static List<String> names(InodeId directory) throws IOException {
    return other
        .namespace
        .batches()
        .names(directory, ByteString.EMPTY, 100)
        .getEntriesList()
        .stream()
        .map(entry -> entry.getName().toStringUtf8())
        .toList();
  }

  private static List<String> diff(InodeId snapshot, InodeId with) throws IOException {
    TreeJobContext job = new TreeJobContext(JobCaller.ROOT, with, 4);
    job.run(new SnapshotDiffJob(services(mount), snapshot));
    return job.status().getSkippedList().stream()
        .map(found -> found.getChange().getKind() + " " + found.getPath().toStringUtf8())
        .sorted()
        .toList();
  }

  private static TreeJob rollback(InodeId snapshot) {
    return rollback(snapshot, "saved");
  }

  private static TreeJob rollback(InodeId snapshot, String saveAs) {
    return new RollbackJob(
        services(mount),
        snapshot,
        RollBackTree.newBuilder().setSource(name("tree")).setSaveAs(name(saveAs)).build());
  }

  private static boolean isCreate(MessageLite request) {
    return request instanceof MutateRequest change && change.getCreateBatch().getEntriesCount() > 0;
  }

  /** Runs a job, and holds back its first matching request while something else happens. */
  private void disturb(TreeJob work, Predicate<MessageLite> at, TreeJob meanwhile)
      throws Exception {
    TreeJobContext job = context();
    CompletableFuture<Boolean> reached = link.failAt(at, FaultyLink.Loss.REQUEST);
    FutureTask<Boolean> task =
        new FutureTask<>(
            () -> {
              try {
                job.run(work);
                return true;
              } finally {
                reached.complete(false);
              }
            });
    new Thread(task).start();
    try {
      assertThat(reached.get()).as("the job sent the request").isTrue();
      meanwhile.run(job);
    } finally {
      link.heal();
    }
    task.get();
  }

  @Test
  void a_diff_merges_listings_of_several_pages_with_a_few_requests() throws IOException {
    fill("a", 700);
    fill("z", 700);
    InodeId snapshot = snapshotAndChange();
    double lists = mount.requests("LIST_DIRECTORY");
    double contents = mount.requests("GET_CONTENTS");

    assertThat(diff(snapshot, tree)).isEqualTo(CHANGES);

    assertThat(mount.requests("LIST_DIRECTORY") - lists).isEqualTo(2 * 2);
    assertThat(mount.requests("GET_CONTENTS") - contents).isLessThanOrEqualTo(2 * (1 + 6));
  }

  @Test
  void a_cancelled_preparation_leaves_nothing() throws Exception {
    InodeId snapshot = snapshotAndChange();
    for (TreeJob work :
        List.of(
            rollback(snapshot), new SnapshotRestoreJob(services(mount), snapshot, name("copy")))) {
      assertThatThrownBy(
              () -> disturb(work, SnapshotRestoreJobTest::isCreate, TreeJobContext::cancel))
          .hasMessageContaining(ErrorCode.EINTR.text());
    }
    assertThat(diff(snapshot, tree)).isEqualTo(CHANGES);
    assertThat(names(parent)).containsExactly("tree", "tree.snapshots");
    assertThat(names(snapshots())).containsExactly("v1");
  }

  @Test
  void a_rollback_that_has_begun_to_apply_ignores_cancellation() throws Exception {
    InodeId snapshot = snapshotAndChange();
    other.namespace.setAttributes(SetAttributes.newBuilder().setInode(tree.value()).setMode(0777));
    disturb(
        rollback(snapshot),
        request ->
            request instanceof MutateRequest change
                && change.getCreateBatch().getParent() == tree.value(),
        TreeJobContext::cancel);
    assertThat(diff(snapshot, tree)).isEmpty();
    assertThat(names(snapshots())).containsExactly("saved", "v1");
    assertThat(diff(snapshot, other.namespace.fetchChild(snapshots(), name("saved"))))
        .containsAll(CHANGES);
  }

  @Test
  void a_snapshot_that_is_deleted_meanwhile_is_not_taken_for_an_empty_one() throws Exception {
    InodeId snapshot = snapshotAndChange();
    SnapshotDirectory directory =
        new SnapshotDirectory(other.namespace, other.meta, null, JobCaller.ROOT, snapshots());
    assertThatThrownBy(
            () ->
                disturb(
                    rollback(snapshot),
                    request ->
                        request instanceof ReadRequest read
                            && read.getListDirectory().getInode() == snapshot.value(),
                    job -> directory.delete(context(), name("v1"))))
        .hasMessageContaining("'v1' was deleted");
    assertThat(names(tree)).containsExactly("new0", "new1", "old2");
  }

  @Test
  void of_two_restores_to_one_name_the_later_fails_and_cleans_up() throws Exception {
    InodeId snapshot = snapshotAndChange();
    String lookalike = RestoreStaging.PREFIX + "0123456789abcdef";
    directory(parent, lookalike);
    assertThatThrownBy(
            () ->
                disturb(
                    new SnapshotRestoreJob(services(mount), snapshot, name("copy")),
                    SnapshotRestoreJobTest::isCreate,
                    job ->
                        context()
                            .run(new SnapshotRestoreJob(services(other), snapshot, name("copy")))))
        .hasMessageContaining(ErrorCode.EEXIST.text());
    assertThat(names(parent)).containsExactly(lookalike, "copy", "tree", "tree.snapshots");
    assertThat(diff(snapshot, other.namespace.fetchChild(parent, name("copy")))).isEmpty();
  }

  @Test
  void a_plan_is_rejected_only_beyond_the_size_of_the_whole_budget() throws IOException {
    InodeId snapshot = snapshotAndChange();
    fill("more", 100);

    assertThat(plan(snapshot, 26_000).directories()).isNotEmpty();
    assertThatThrownBy(() -> plan(snapshot, 13_000))
        .hasMessageContaining("restore to a new directory");
  }

  private RollbackPlan plan(InodeId snapshot, long budgetBytes) throws IOException {
    JobReservation reservation = new JobBudget(budgetBytes, 16).newReservation(0, 0, 1);
    assertThat(reservation.tryAdmit(true)).isTrue();
    RollbackPlan plan = new RollbackPlan(JobCaller.ROOT, reservation.allowance(0));
    context().run(job -> new TreeDiff(services(mount), job, plan).run(snapshot, tree));
    return plan;
  }

  @Test
  void entries_written_after_the_automatic_snapshot_are_kept() throws Exception {
    InodeId snapshot = snapshotAndChange();
    InodeId added = directory(tree, "added");
    InodeId file = other.namespace.fetchChild(tree, name("new0"));
    List<TreeJobContext> jobs = new ArrayList<>();
    disturb(
        rollback(snapshot),
        request -> request instanceof MutateRequest change && change.hasSwapEntries(),
        job -> {
          jobs.add(job);
          other.namespace.setAttributes(
              SetAttributes.newBuilder().setInode(file.value()).setLength(7));
          directory(added, "late");
          fill("old", 1);
          other.namespace.mutator().unlink(tree, name("new1"));
        });
    assertThat(diff(snapshot, tree)).isEmpty();
    assertThat(jobs.get(0).status().getSkippedList())
        .extracting(problem -> problem.getPath().toStringUtf8())
        .containsExactlyInAnyOrder("new0", "added/late", "old0");

    context().run(rollback(snapshot, "again"));
    InodeId replaced = other.namespace.fetchChild(snapshots(), name("saved.replaced"));
    assertThat(names(other.namespace.fetchChild(replaced, name("" + tree.value()))))
        .containsExactly("added", "new0", "old0");
    assertThat(other.namespace.freshAttributes(file).length()).isEqualTo(7);
    assertThat(names(added)).containsExactly("late");
  }

  @Test
  @Tag("extended")
  void a_small_rollback_is_one_transaction_and_a_large_one_is_batched() throws IOException {
    List<InodeId> subdirectories = List.of(directory(tree, "a"), directory(tree, "b"));
    InodeId snapshot = snapshotAndChange();
    for (InodeId subdirectory : subdirectories) {
      directory(subdirectory, "new");
    }
    double before = mount.requests("SWAP_ENTRIES");
    context().run(rollback(snapshot, "small"));
    assertThat(mount.requests("SWAP_ENTRIES") - before).isOne();
    assertThat(other.namespace.fetchChild(tree, name("old0")).partition())
        .isEqualTo(tree.partition());

    fill("more", 1000);
    context().run(rollback(snapshot, "large"));
    assertThat(mount.requests("SWAP_ENTRIES") - before).isEqualTo(1 + 8);
    assertThat(diff(snapshot, tree)).isEmpty();
    assertThat(names(snapshots())).containsExactly("large", "small", "v1");
  }

  private static Rename pair(InodeId one, String name, InodeId another) {
    return Rename.newBuilder()
        .setParent(one.value())
        .setName(name(name))
        .setNewParent(another.value())
        .setNewName(name(name))
        .build();
  }

  @Test
  void a_swap_rejects_cycles_repeated_names_and_snapshots() throws IOException {
    InodeId a = directory(tree, "a");
    InodeId b = directory(tree, "b");
    InodeId snapshot = snapshotAndChange();
    Map.of(
            pair(tree, "b", a), ErrorCode.EINVAL,
            pair(tree, "a", parent), ErrorCode.BAD_REQUEST,
            pair(tree, "old0", snapshot), ErrorCode.EROFS)
        .forEach(
            (second, error) ->
                assertThatThrownBy(
                        () -> mount.namespace.batches().swap(List.of(pair(tree, "a", b), second)))
                    .isInstanceOfSatisfying(
                        ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(error)));
    assertThat(diff(snapshot, tree)).isEqualTo(CHANGES);
  }

  @CanIgnoreReturnValue
  private static InodeId snapshot(InodeId directory, String source, String name)
      throws IOException {
    SnapshotTree request =
        SnapshotTree.newBuilder().setSource(name(source)).setName(name(name)).build();
    new TreeJobContext(JobCaller.ROOT, directory, 4)
        .run(new SnapshotCreateJob(services(other), request));
    return other.namespace.fetchChild(
        other.namespace.fetchChild(directory, name(source + ".snapshots")), name(name));
  }

  private static void deleteSnapshot(InodeId directory, String source) throws IOException {
    DeleteSnapshot request =
        DeleteSnapshot.newBuilder().setSource(name(source)).setName(name("v1")).build();
    new TreeJobContext(JobCaller.ROOT, directory, 4)
        .run(new SnapshotDeleteJob(services(other), request));
  }

  /** Lists as the kernel would with room for one entry, so that every offset is used. */
  private static List<String> readdir(InodeId directory) throws IOException {
    mount.dropCaches();
    List<String> found = new ArrayList<>();
    long handle = mount.vfs.directories().open(directory);
    long[] offset = {0};
    for (int before = -1; before < found.size(); ) {
      int size = found.size();
      before = size;
      mount
          .vfs
          .directories()
          .readWithAttributes(
              handle,
              offset[0],
              (name, inode, type, next, attributes, leased) -> {
                if (found.size() > size) {
                  return false;
                }
                offset[0] = next;
                return found.add(name.toStringUtf8());
              });
    }
    mount.vfs.directories().release(handle);
    return found.subList(2, found.size());
  }

  @Test
  void listings_omit_snapshot_directories_of_every_release_but_not_those_of_users()
      throws IOException {
    for (String source : List.of("a", "old", "shared", "z")) {
      directory(tree, source);
    }
    directory(tree, "empty.snapshots");
    directory(directory(tree, "mine.snapshots"), "v1");
    directory(directory(tree, "shared.snapshots"), "notes");
    List<String> before = readdir(tree);

    for (String source : List.of("a", "old", "shared", "z")) {
      snapshot(tree, source, "v1");
    }
    InodeId old = other.namespace.fetchChild(tree, name("old.snapshots"));
    other.namespace.removeXattr(old, SnapshotDirectoryRule.MARKER);
    directory(old, "before-restore-20261229T120000.000Z.replaced");
    other.vfs.entries().symlink(new CallerIdentity(0, 0), old, name("latest"), name("v1"));

    assertThat(readdir(tree)).hasSize(7).isEqualTo(before);
    assertThat(readdir(old)).contains("latest", "v1");
    assertThat(names(snapshot(tree, "", "v1"))).isEqualTo(before);
    assertThat(readdir(tree)).isEqualTo(before);

    other
        .namespace
        .mutator()
        .removeDirectory(old, name("before-restore-20261229T120000.000Z.replaced"));
    deleteSnapshot(tree, "old");
    deleteSnapshot(tree, "z");
    assertThat(readdir(tree)).isEqualTo(before);
  }

  @Test
  void only_a_hidden_directory_with_entries_blocks_rmdir_and_rename() throws IOException {
    snapshot(tree, "", "v1");
    Supplier<JobCaller> root = () -> JobCaller.ROOT;
    assertThatThrownBy(() -> mount.vfs.entries().removeDirectory(root, parent, name("tree")))
        .hasMessageContaining(ErrorCode.ENOTEMPTY.text());
    deleteSnapshot(tree, "");
    InodeId next = directory(parent, "next");
    snapshot(next, "", "v1");
    deleteSnapshot(next, "");

    mount.vfs.entries().rename(root, parent, name("next"), parent, name("tree"));
    mount.vfs.entries().removeDirectory(root, parent, name("tree"));

    assertThat(names(parent)).isEmpty();
  }

  @Test
  void an_empty_hidden_directory_stays_unless_the_caller_may_remove_it() throws IOException {
    snapshot(tree, "", "v1");
    deleteSnapshot(tree, "");
    mount.namespace.setAttributes(SetAttributes.newBuilder().setInode(tree.value()).setMode(0755));
    Supplier<JobCaller> stranger = () -> new JobCaller(77, 77, Set.of(), 0, true);
    directory(parent, "next");

    assertThatThrownBy(() -> mount.vfs.entries().removeDirectory(stranger, parent, name("tree")))
        .hasMessageContaining(ErrorCode.ENOTEMPTY.text());
    assertThatThrownBy(
            () -> mount.vfs.entries().rename(stranger, parent, name("next"), parent, name("tree")))
        .hasMessageContaining(ErrorCode.ENOTEMPTY.text());
    assertThat(names(tree)).containsExactly(".snapshots");
  }

  @Test
  void diff_and_rollback_ignore_nested_snapshot_directories() throws IOException {
    directory(tree, "inner");
    snapshot(tree, "inner", "v1");
    InodeId snapshot = snapshot(parent, "tree", "v1");
    InodeId nested = other.namespace.fetchChild(tree, name("inner.snapshots"));
    directory(nested, "late.replaced");
    snapshot(tree, "", "v1");
    assertThat(diff(snapshot, tree)).isEmpty();
    InodeId added = directory(tree, "added");
    snapshot(added, "", "v1");
    deleteSnapshot(added, "");

    context().run(rollback(snapshot));

    assertThat(names(tree)).containsExactly(".snapshots", "inner", "inner.snapshots");
    assertThat(names(nested)).containsExactly("late.replaced", "v1");
    assertThat(names(snapshots())).containsExactly("saved", "v1");
  }

  private static JobCaller withCovered(InodeId directory, String name) {
    return JobCaller.ROOT.withMountPoints(
        MountPoints.covering(List.of(MountPoints.Entry.of(directory, name(name)))));
  }

  @Test
  void a_rollback_keeps_what_a_mount_hid_from_the_snapshot() throws IOException {
    InodeId above = directory(tree, "above");
    InodeId hidden = directory(above, "hidden");
    directory(hidden, "kept");
    snapshotAs(withCovered(above, "hidden"));
    InodeId snapshot = other.namespace.fetchChild(snapshots(), name("v1"));
    assertThat(names(other.namespace.fetchChild(snapshot, name("above")))).isEmpty();
    assertThat(diff(snapshot, tree)).isEmpty();
    directory(above, "added");

    TreeJobContext job = context();
    job.run(rollback(snapshot));

    assertThat(job.status().getNoticesList())
        .extracting(notice -> notice.getPath().toStringUtf8())
        .containsExactly("tree/above/hidden");
    assertThat(names(above)).containsExactly("hidden");
    assertThat(names(hidden)).containsExactly("kept");

    other.namespace.mutator().renameNoReplace(tree, name("above"), tree, name("moved"));
    assertThatThrownBy(() -> context().run(rollback(snapshot, "second")))
        .hasMessageContaining("would remove its parent");
    assertThat(names(tree)).containsExactly("moved");
  }

  @Test
  void a_mount_on_the_snapshot_directory_protects_the_snapshots() throws IOException {
    InodeId snapshot = snapshotAndChange();
    TreeJob delete =
        new SnapshotDeleteJob(
            services(mount),
            DeleteSnapshot.newBuilder().setSource(name("tree")).setName(name("v1")).build());

    for (TreeJob work : List.of(delete, rollback(snapshot))) {
      TreeJobContext job = new TreeJobContext(withCovered(parent, "tree.snapshots"), parent, 1);
      assertThatThrownBy(() -> job.run(work)).hasMessageContaining("is a mount point");
    }
    assertThat(names(snapshots())).containsExactly("v1");
  }

  private static JobCaller user(int uid) {
    return new JobCaller(uid, uid, Set.of(), 0, true);
  }

  private void snapshotAs(JobCaller caller) throws IOException {
    SnapshotTree request =
        SnapshotTree.newBuilder().setSource(name("tree")).setName(name("v1")).build();
    new TreeJobContext(caller, parent, 4).run(new SnapshotCreateJob(services(other), request));
  }

  private static void chown(InodeId inode, int uid) throws IOException {
    other.namespace.setAttributes(SetAttributes.newBuilder().setInode(inode.value()).setUid(uid));
  }

  @Test
  void in_a_sticky_directory_another_user_cannot_provide_a_trees_snapshots() throws IOException {
    other.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(parent.value()).setMode(01777));
    chown(tree, 1);
    assertThatThrownBy(() -> snapshotAs(user(2)))
        .hasMessageContaining("needs write access to the tree");
    assertThat(names(parent)).containsExactly("tree");

    snapshotAs(user(1));
    InodeId snapshot = other.namespace.fetchChild(snapshots(), name("v1"));
    fill("new", 1);
    chown(snapshots(), 2);
    for (JobCaller caller : List.of(user(1), JobCaller.ROOT)) {
      assertThatThrownBy(() -> new TreeJobContext(caller, parent, 4).run(rollback(snapshot)))
          .hasMessageContaining("belongs to uid 2");
    }
    assertThat(names(tree)).containsExactly("new0");

    chown(snapshots(), 1);
    context().run(rollback(snapshot));
    assertThat(names(tree)).isEmpty();
  }

  @Test
  void a_rollback_refuses_the_snapshot_of_another_tree() throws IOException {
    InodeId foreign = snapshotAndChange();
    makeTree();
    assertThatThrownBy(() -> context().run(rollback(foreign))).hasMessageContaining("another tree");
    assertThat(names(tree)).isEmpty();
  }
}

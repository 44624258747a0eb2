package io.curvefs.client.tree.trash;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.caller.MountPoints;
import io.curvefs.client.meta.session.DeleterScope;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.trash.TrashTotals;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChooseTrashRetention;
import io.curvefs.proto.Deleter;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Quota;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.TrashListing;
import io.curvefs.proto.TrashSelection;
import io.curvefs.proto.TrashUsage;
import io.curvefs.proto.TreeProblem;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Who deleted an entry, and who may list and restore it through a mount. */
@Timeout(120)
class TrashJobsTest {
  private static final JobCaller ALICE = new JobCaller(1000, 1000, Set.of(), 0, true);
  private static final JobCaller BOB = new JobCaller(1001, 1001, Set.of(), 0, true);

  private static LocalCluster cluster;
  private static LocalMount mount;
  private static int number;

  /** The directory of this test and its jobs, which everyone may write to. */
  private InodeId top;

  @BeforeAll
  static void mount(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 2);
    cluster.setTrash(3600);
    cluster.createFileSystem("trash");
    mount = new LocalMount(cluster, "trash");
  }

  @AfterAll
  static void unmount() throws IOException {
    mount.close();
    cluster.close();
  }

  @BeforeEach
  void makeTop() throws IOException {
    top = directory(JobCaller.ROOT, ROOT, "top" + ++number, 0777);
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static InodeId make(JobCaller owner, InodeId parent, String name, FileType type, int mode)
      throws IOException {
    CallerIdentity identity = new CallerIdentity(owner.uid(), owner.gid());
    return mount.vfs.entries().make(identity, parent, name(name), type, mode, 0).id();
  }

  private static InodeId directory(JobCaller owner, InodeId parent, String name, int mode)
      throws IOException {
    return make(owner, parent, name, FileType.DIRECTORY, mode);
  }

  private static InodeId file(JobCaller owner, InodeId parent, String name) throws IOException {
    return make(owner, parent, name, FileType.REGULAR, 0600);
  }

  private static void as(JobCaller user, DeleterScope.Work<IOException> work) throws IOException {
    DeleterScope.run(Deleter.newBuilder().setUid(user.uid()).setJob("slurm job 7").build(), work);
  }

  private static void unlink(JobCaller user, InodeId parent, String name) throws IOException {
    as(user, () -> mount.vfs.entries().unlink(parent, name(name)));
  }

  private static void rmdir(JobCaller user, InodeId parent, String name) throws IOException {
    long inode = mount.namespace.fetchChild(parent, name(name)).value();
    as(user, () -> mount.vfs.entries().removeDirectory(parent, name(name)));
    // The inode's Raft group may apply the removal just after the parent's group has answered.
    TrashClient trash = new TrashClient(mount.meta);
    while (trash.named(parent, name(name)).stream().noneMatch(entry -> entry.getId() == inode)) {
      mount.meta.scheduler().pause(Duration.ofMillis(1));
    }
  }

  private static void deleteNewFile(JobCaller user, InodeId parent, String name)
      throws IOException {
    file(user, parent, name);
    unlink(user, parent, name);
  }

  private static void chmod(InodeId inode, int mode) throws IOException {
    mount.namespace.setAttributes(SetAttributes.newBuilder().setInode(inode.value()).setMode(mode));
  }

  private static TrashSelection.Builder select(String path) {
    return TrashSelection.newBuilder().addPaths(name(path));
  }

  private List<TreeProblem> lines(JobCaller caller, TrashSelection.Builder selection)
      throws IOException {
    TreeJobContext job = new TreeJobContext(caller, top, 1);
    job.offerInput(selection.build().toByteString());
    job.offerInput(ByteString.EMPTY);
    job.run(new TrashListJob(mount.namespace, mount.meta));
    return job.status().getSkippedList();
  }

  private List<String> list(JobCaller caller, String path) throws IOException {
    return lines(caller, select(path)).stream().map(line -> line.getPath().toStringUtf8()).toList();
  }

  /** Returns the failures. */
  private List<Integer> restore(JobCaller caller, TrashSelection.Builder selection)
      throws IOException {
    TreeJobContext job = new TreeJobContext(caller, top, 1);
    job.run(new TrashRestoreJob(mount.vfs.trees(), selection.build()));
    return job.status().getSkippedList().stream().map(TreeProblem::getErrno).toList();
  }

  /** Lists a directory through the mount's caches. */
  private static List<String> names(InodeId directory) throws IOException {
    return mount.namespace.listWithAttributes(directory, ByteString.EMPTY).entries().stream()
        .map(entry -> entry.name().toStringUtf8())
        .toList();
  }

  @Test
  void every_kind_of_removal_records_its_deleter() throws IOException {
    deleteNewFile(ALICE, top, "unlinked");
    directory(ALICE, top, "empty", 0755);
    rmdir(ALICE, top, "empty");
    file(ALICE, top, "replaced");
    file(ALICE, top, "new");
    as(ALICE, () -> mount.vfs.entries().rename(top, name("new"), top, name("replaced")));
    InodeId tree = directory(ALICE, top, "tree", 0755);
    for (int i = 0; i < 8; i++) {
      file(ALICE, directory(ALICE, tree, "d" + i, 0755), "f");
    }
    RemoveTree remove = RemoveTree.newBuilder().setName(name("tree")).build();
    as(
        ALICE,
        () ->
            new TreeJobContext(ALICE, top, 4)
                .run(new RemoveJob(mount.namespace, remove, (parent, entries) -> {})));

    List<TreeProblem> lines = lines(ALICE, select(""));

    assertThat(lines)
        .extracting(line -> line.getPath().toStringUtf8() + " " + line.getTrash().getFiles())
        .containsExactly("/empty 0", "/replaced 1", "/tree 8", "/unlinked 1");
    assertThat(lines)
        .extracting(line -> line.getTrash().getDeleter())
        .allMatch(
            deleter -> deleter.getJob().equals("slurm job 7") && !deleter.getHost().isEmpty());
  }

  @Test
  void the_owner_sees_who_deleted_an_entry_but_only_the_deleter_and_root_restore_it()
      throws IOException {
    file(ALICE, top, "of-alice");
    unlink(BOB, top, "of-alice");
    file(ALICE, top, "unknown");
    mount.vfs.entries().unlink(top, name("unknown"));
    deleteNewFile(BOB, ROOT, "outside");

    assertThat(list(ALICE, "")).containsExactly("/of-alice", "/unknown");
    assertThat(lines(ALICE, select("")).get(0).getTrash().getDeleter().getUid())
        .isEqualTo(BOB.uid());
    assertThat(restore(ALICE, select("/of-alice"))).containsExactly(ErrorCode.ENODATA.code());
    assertThat(list(BOB, "")).containsExactly("/of-alice");
    assertThat(list(new JobCaller(0, 0, null, 0, true), "")).isEmpty();
    assertThat(list(JobCaller.ROOT, "")).containsExactly("/of-alice", "/unknown");
    assertThat(list(JobCaller.ROOT, "/..")).isEmpty();
  }

  @Test
  void a_restored_file_is_visible_at_once_with_its_owner_and_mode() throws IOException {
    InodeId secret = file(ALICE, top, "secret");
    InodeId own = directory(BOB, top, "own", 0700);
    unlink(BOB, top, "secret");
    assertThat(names(own)).isEmpty();

    assertThat(restore(BOB, select("/secret").setTo(name("/own")))).isEmpty();

    assertThat(names(own)).containsExactly("secret");
    assertThat(mount.namespace.attributes(secret).nlink()).isEqualTo(1);
    assertThat(BOB.may(mount.namespace.attributes(secret), JobCaller.READ)).isFalse();
  }

  @Test
  void a_directory_comes_back_without_what_others_deleted_from_it() throws IOException {
    InodeId shared = directory(ALICE, top, "shared", 0777);
    deleteNewFile(ALICE, shared, "a");
    deleteNewFile(BOB, shared, "b");
    rmdir(BOB, top, "shared");

    assertThat(list(BOB, "/shared")).containsExactly("/shared", "/shared/b");
    assertThat(lines(BOB, select("")).get(0).getTrash().getFiles()).isEqualTo(1);
    assertThat(restore(BOB, select("/shared"))).isEmpty();
    assertThat(names(shared)).containsExactly("b");
    assertThat(restore(ALICE, select(""))).isEmpty();
    assertThat(names(shared)).containsExactly("a", "b");
  }

  @Test
  void a_directory_that_became_private_hides_its_trash_also_once_it_is_deleted()
      throws IOException {
    InodeId outer = directory(ALICE, top, "outer", 0755);
    deleteNewFile(BOB, directory(ALICE, outer, "inner", 0777), "f");
    assertThat(list(BOB, "")).containsExactly("/outer/inner/f");

    chmod(outer, 0711);
    assertThatThrownBy(() -> list(BOB, "/outer")).hasMessageContaining("name a path below it");
    assertThat(list(BOB, "")).isEmpty();
    assertThat(list(BOB, "/outer/inner")).containsExactly("/outer/inner/f");

    chmod(outer, 0700);
    TrashSelection.Builder elsewhere = select("/outer/inner/f").setTo(name(""));
    assertThatThrownBy(() -> list(BOB, "/outer/inner"))
        .hasMessageContaining(ErrorCode.EACCES.text());
    assertThat(restore(BOB, elsewhere)).containsExactly(ErrorCode.EACCES.code());

    rmdir(ALICE, outer, "inner");
    rmdir(ALICE, top, "outer");
    assertThat(restore(BOB, elsewhere)).containsExactly(ErrorCode.ENODATA.code());
  }

  /** Makes out/sub/NAME, and removes the whole tree. */
  private InodeId deleteGeneration(String name) throws IOException {
    InodeId out = directory(ALICE, top, "out", 0755);
    deleteNewFile(ALICE, directory(ALICE, out, "sub", 0755), name);
    rmdir(ALICE, out, "sub");
    rmdir(ALICE, top, "out");
    for (long now = WallClock.SYSTEM.millis(); WallClock.SYSTEM.millis() < now + 2; ) {
      Thread.onSpinWait(); // deletions are ordered by their milliseconds
    }
    return out;
  }

  @Test
  void a_directory_that_was_made_again_gets_one_generation_at_a_time() throws IOException {
    InodeId first = deleteGeneration("first");
    for (String name : List.of("second", "third", "fourth")) {
      deleteGeneration(name);
    }
    InodeId sub = directory(ALICE, directory(ALICE, top, "out", 0755), "sub", 0755);

    assertThat(restore(ALICE, select("/out"))).isEmpty();
    assertThat(names(sub)).containsExactly("fourth");
    assertThat(restore(ALICE, select("/out").setInode(first.value()))).isEmpty();
    assertThat(names(sub)).containsExactly("first", "fourth");
    assertThat(restore(ALICE, select("/out"))).isEmpty();
    assertThat(names(sub)).containsExactly("first", "fourth", "third");
    assertThat(restore(ALICE, select("/out/sub/second"))).isEmpty();
    assertThat(names(sub)).hasSize(4);
    assertThat(restore(ALICE, select("/out"))).containsExactly(ErrorCode.EEXIST.code());
  }

  @Test
  void a_parent_that_another_user_deleted_is_created_anew_if_mkdir_could() throws IOException {
    InodeId shared = directory(BOB, top, "shared", 0777);
    deleteNewFile(ALICE, shared, "f");
    rmdir(BOB, top, "shared");
    assertThat(list(ALICE, "")).containsExactly("/shared/f");
    assertThat(list(ALICE, "/shared")).containsExactly("/shared/f");

    chmod(top, 0755);
    assertThat(restore(ALICE, select("/shared"))).containsExactly(ErrorCode.EACCES.code());
    chmod(top, 0777);
    assertThat(restore(ALICE, select("/shared"))).isEmpty();

    InodeId made = mount.namespace.fetchChild(top, name("shared"));
    assertThat(names(made)).containsExactly("f");
    assertThat(mount.namespace.attributes(made).uid()).isEqualTo(ALICE.uid());
    assertThat(BOB.may(mount.namespace.attributes(made), JobCaller.SEARCH)).isFalse();
    assertThat(list(BOB, "")).containsExactly("/shared");
  }

  @Test
  void a_listing_reveals_no_deleted_directory_whose_name_the_caller_could_not_list()
      throws IOException {
    InodeId outer = directory(BOB, top, "outer", 0711);
    deleteNewFile(ALICE, directory(BOB, outer, "secret", 0777), "f");
    rmdir(BOB, outer, "secret");
    assertThat(list(ALICE, "")).isEmpty();

    rmdir(BOB, top, "outer");
    assertThat(list(ALICE, "")).isEmpty();
    assertThat(list(ALICE, "/outer")).isEmpty();
    assertThat(list(ALICE, "/outer/secret")).containsExactly("/outer/secret/f");
  }

  @Test
  void a_restore_needs_the_permissions_of_a_rename() throws IOException {
    InodeId source = directory(ALICE, top, "source", 0777);
    directory(ALICE, top, "closed", 0755);
    file(ALICE, source, "f");
    unlink(BOB, source, "f");
    directory(ALICE, source, "d", 0755);
    rmdir(BOB, source, "d");
    List<Integer> failures = new ArrayList<>();

    failures.addAll(restore(BOB, select("/source/f").setTo(name("/closed"))));
    failures.addAll(restore(BOB, select("/source/d").setTo(name(""))));
    for (int mode : new int[] {0755, 01777}) {
      chmod(source, mode);
      failures.addAll(restore(BOB, select("/source/f")));
      failures.addAll(restore(BOB, select("/source/f").setTo(name(""))));
    }

    assertThat(failures).hasSize(6).containsOnly(ErrorCode.EACCES.code());
    chmod(source, 0777);
    assertThat(restore(BOB, select("/source"))).isEmpty();
    assertThat(names(source)).containsExactly("d", "f");
  }

  @Test
  void removing_one_hard_link_gives_no_claim_to_the_file() throws IOException {
    mount.vfs.entries().link(file(ALICE, top, "first"), top, name("second"));
    unlink(BOB, top, "second");
    unlink(ALICE, top, "first");

    assertThat(list(BOB, "")).isEmpty();
  }

  @Test
  void directories_under_other_mounts_are_left_alone() throws IOException {
    deleteNewFile(ALICE, directory(ALICE, top, "covered", 0755), "f");

    MountPoints covered = MountPoints.covering(List.of(MountPoints.Entry.of(top, name("covered"))));
    assertThat(list(ALICE.withMountPoints(covered), "")).isEmpty();
    assertThat(list(ALICE, "")).containsExactly("/covered/f");
    rmdir(BOB, top, "covered");
    assertThat(list(ALICE.withMountPoints(covered), "")).isEmpty();
  }

  @Test
  void a_restore_stays_within_the_quota() throws IOException {
    deleteNewFile(ALICE, top, "a");
    deleteNewFile(ALICE, top, "b");
    new QuotaClient(mount.meta).set(top, Quota.newBuilder().setInodesMax(1).build());
    mount.namespace.invalidateAll();

    assertThatThrownBy(() -> restore(ALICE, select("")))
        .hasMessageContaining(ErrorCode.EDQUOT.text());
    assertThat(names(top)).isEmpty();
  }

  private TrashTotals empty(JobCaller caller, String path) throws IOException {
    TreeJobContext job = new TreeJobContext(caller, top, 1);
    job.run(new TrashEmptyJob(mount.namespace, mount.meta, select(path).build()));
    return TrashEmptyJob.totals(job.progress().getCountsMap(), TrashEmptyJob.PURGED);
  }

  @Test
  void a_user_empties_only_what_they_both_owned_and_deleted() throws IOException {
    deleteNewFile(ALICE, top, "own");
    file(ALICE, top, "lost");
    unlink(BOB, top, "lost");
    file(BOB, top, "taken");
    unlink(ALICE, top, "taken");
    deleteGeneration("f");
    JobCaller rootInContainer = new JobCaller(0, 0, Set.of(), 0b11111, true);

    assertThat(empty(BOB, "")).isEqualTo(TrashTotals.NONE);
    assertThat(empty(rootInContainer, "")).isEqualTo(TrashTotals.NONE);
    assertThat(empty(ALICE, "/own")).isEqualTo(new TrashTotals(1, 0, 0));
    assertThat(empty(ALICE, "")).isEqualTo(new TrashTotals(1, 2, 0));

    assertThat(list(JobCaller.ROOT, "")).containsExactly("/lost", "/taken");
    assertThat(empty(JobCaller.ROOT, "").files()).isEqualTo(2);
  }

  @Test
  void emptying_keeps_the_directories_through_which_others_restore() throws IOException {
    InodeId outer = directory(ALICE, top, "outer", 0777);
    InodeId inner = directory(ALICE, outer, "inner", 0777);
    deleteNewFile(ALICE, inner, "a");
    deleteNewFile(BOB, inner, "b");
    deleteNewFile(BOB, inner, "c");
    rmdir(ALICE, outer, "inner");
    rmdir(ALICE, top, "outer");

    assertThat(empty(ALICE, "")).isEqualTo(new TrashTotals(1, 0, 0));

    assertThat(restore(BOB, select("/outer/inner/b"))).isEmpty();
    assertThat(empty(BOB, "/outer/inner")).isEqualTo(new TrashTotals(1, 0, 0));
    assertThat(empty(ALICE, "")).isEqualTo(new TrashTotals(0, 2, 0));
  }

  private void retain(JobCaller caller, InodeId directory, ChooseTrashRetention.Builder choice)
      throws IOException {
    new TreeJobContext(caller, directory, 1)
        .run(new TrashRetentionJob(mount.vfs.trees(), choice.build()));
  }

  @Test
  void a_shorter_retention_covers_what_owners_delete_below_the_directory_while_it_is_set()
      throws IOException {
    InodeId run = directory(ALICE, top, "run", 0777);
    InodeId step = directory(ALICE, run, "step", 0777);
    InodeId moved = directory(ALICE, run, "moved", 0777);
    ChooseTrashRetention.Builder brief = ChooseTrashRetention.newBuilder().setSeconds(600);
    deleteNewFile(ALICE, run, "before");
    assertThatThrownBy(() -> retain(BOB, run, brief)).hasMessageContaining("owner");

    retain(ALICE, run, brief);
    deleteNewFile(ALICE, step, "unlinked");
    file(ALICE, step, "replaced");
    file(ALICE, top, "new");
    as(ALICE, () -> mount.vfs.entries().rename(top, name("new"), step, name("replaced")));
    file(ALICE, directory(ALICE, run, "tree", 0755), "batched");
    RemoveTree remove = RemoveTree.newBuilder().setName(name("tree")).build();
    as(
        ALICE,
        () ->
            new TreeJobContext(ALICE, run, 1)
                .run(new RemoveJob(mount.namespace, remove, (parent, entries) -> {})));
    file(BOB, step, "of-bob");
    unlink(ALICE, step, "of-bob");
    mount.vfs.entries().rename(run, name("moved"), top, name("moved"));
    deleteNewFile(ALICE, moved, "outside");
    retain(ALICE, run, ChooseTrashRetention.newBuilder());
    deleteNewFile(ALICE, step, "after");

    assertThat(retentions(ALICE, select("").addPaths(name("/run/tree"))))
        .isEqualTo(
            Map.of(
                "/run/step/unlinked", 600L,
                "/run/step/replaced", 600L,
                "/run/tree/batched", 600L,
                "/run/tree", 3600L,
                "/run/before", 3600L,
                "/run/step/after", 3600L,
                "/run/step/of-bob", 3600L,
                "/moved/outside", 3600L));
  }

  @Test
  void only_a_directory_of_root_shortens_the_retention_for_other_users() throws IOException {
    InodeId shared = directory(BOB, top, "shared", 0777);
    InodeId scratch = directory(JobCaller.ROOT, top, "scratch", 0777);
    ChooseTrashRetention.Builder brief = ChooseTrashRetention.newBuilder().setSeconds(600);
    retain(BOB, shared, brief);
    retain(JobCaller.ROOT, scratch, brief);

    deleteNewFile(BOB, directory(ALICE, shared, "alice", 0777), "of-bob");
    deleteNewFile(ALICE, shared, "of-alice");
    deleteNewFile(ALICE, scratch, "of-alice");
    InodeId nested = directory(BOB, scratch, "nested", 0777);
    retain(BOB, nested, ChooseTrashRetention.newBuilder().setSeconds(300));
    deleteNewFile(ALICE, nested, "of-alice");

    assertThat(retentions(JobCaller.ROOT, select("")))
        .isEqualTo(
            Map.of(
                "/shared/alice/of-bob", 600L,
                "/shared/of-alice", 3600L,
                "/scratch/of-alice", 600L,
                "/scratch/nested/of-alice", 600L));
  }

  private Map<String, Long> retentions(JobCaller caller, TrashSelection.Builder selection)
      throws IOException {
    Map<String, Long> seconds = new HashMap<>();
    for (TreeProblem line : lines(caller, selection)) {
      TrashListing entry = line.getTrash();
      seconds.put(
          line.getPath().toStringUtf8(),
          (entry.getKeptUntilMillis() - entry.getRemovedMillis()) / 1000);
    }
    return seconds;
  }

  @Test
  void the_usage_of_the_trash_counts_what_the_caller_could_list() throws IOException {
    deleteGeneration("f");
    deleteNewFile(BOB, top, "b");
    TrashUsageJob usage = new TrashUsageJob(mount.namespace, mount.meta);
    TrashUsage alice = TrashUsage.newBuilder().setUid(ALICE.uid()).setInodes(3).build();

    assertThat(usage.measure(new TreeJobContext(ALICE, top, 1))).containsExactly(alice);
    assertThat(usage.measure(new TreeJobContext(JobCaller.ROOT, top, 1)))
        .containsExactly(alice, TrashUsage.newBuilder().setUid(BOB.uid()).setInodes(1).build());
  }
}

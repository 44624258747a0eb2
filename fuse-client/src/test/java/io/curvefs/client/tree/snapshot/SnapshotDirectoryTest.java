package io.curvefs.client.tree.snapshot;

import static io.curvefs.id.InodeId.ROOT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.job.JobReservation;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchRemover.NamedInode;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.meta.namespace.NamespaceMutator;
import io.curvefs.client.meta.trash.TrashClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.remove.RemoveJob;
import io.curvefs.client.vfs.SnapshotCachePolicy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Create;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.Preallocate;
import io.curvefs.proto.Quota;
import io.curvefs.proto.QuotaUse;
import io.curvefs.proto.RemoveTree;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetSecurityAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.SnapshotInfo;
import io.curvefs.proto.SnapshotMark;
import io.curvefs.proto.Timestamp;
import io.curvefs.proto.TreeProblem;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Immutability and deletion of snapshots, with requests that bypass the checks of a mount. */
@Timeout(180)
class SnapshotDirectoryTest {
  private static final int OWNER = 5;
  private static final int CREATOR = 6;
  private static final int FILES = 600;
  private static final SnapshotMark MARK =
      SnapshotMark.newBuilder().setSource(9).setGeneration(8).setDataVersion(7).build();
  private static final ByteString V1 = name("v1");
  private static final ByteString NEW = name("new");

  private static LocalCluster cluster;
  private static int number;

  private LocalMount mount;
  private NamespaceClient namespace;
  private SnapshotDirectory snapshots;
  private final TreeJobContext job = new TreeJobContext(JobCaller.ROOT, ROOT, 4);

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
    cluster.setTrash(3600);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    cluster.createFileSystem("fs" + ++number);
    mount = new LocalMount(cluster, "fs" + number);
    namespace = mount.namespace;
    snapshots =
        SnapshotDirectory.findOrCreate(
            namespace, mount.meta, null, JobCaller.ROOT, ROOT, ByteString.EMPTY);
  }

  @AfterEach
  void unmount() throws IOException {
    mount.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static Create.Builder directory(InodeId parent, ByteString name) {
    return Create.newBuilder()
        .setParent(parent.value())
        .setName(name)
        .setType(FileType.DIRECTORY)
        .setUid(OWNER);
  }

  /** Builds a tree without any permissions: files f0, f1, ... and the empty directory "sub". */
  private InodeId build(StagingName staging) throws IOException {
    NamespaceClient builder = namespace.forSnapshotJob();
    InodeId top =
        builder.mutator().create(directory(snapshots.id(), staging.name()).setSnapshot(MARK)).id();
    builder.mutator().create(directory(top, name("sub")).setSnapshot(MARK));
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(top.value());
    for (int i = 0; i < FILES; i++) {
      batch
          .addEntriesBuilder()
          .setName(name("f" + i))
          .addXattrs(Xattr.newBuilder().setName(name("user.a")))
          .getInodeBuilder()
          .setType(FileType.REGULAR)
          .setLength(10)
          .getExtrasBuilder()
          .setSnapshot(MARK);
    }
    builder.batches().create(batch.build());
    return top;
  }

  private InodeId publish() throws IOException {
    try (StagingName staging = snapshots.stage(V1)) {
      InodeId top = build(staging);
      snapshots.publish(staging, SnapshotInfo.newBuilder().setName(V1).setCreator(CREATOR).build());
      return top;
    }
  }

  private static void assertFail(ErrorCode code, ThrowingCallable... calls) {
    for (int i = 0; i < calls.length; i++) {
      assertThatThrownBy(calls[i], "call %d", i)
          .isInstanceOfSatisfying(
              ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
    }
  }

  private int entries() throws IOException {
    return namespace.batches().names(snapshots.id(), ByteString.EMPTY, 10).getEntriesCount();
  }

  @Test
  @Tag("extended")
  void the_kernel_may_cache_a_snapshot_only_from_its_completion_until_its_deletion()
      throws IOException {
    MetaOptions withLeases = MountOptions.parse("", true, Path.of("/root")).meta();
    try (LocalMount reader =
        new LocalMount(cluster, "fs" + number, withLeases, 64 << 20, objects -> objects)) {
      SnapshotCachePolicy policy = reader.vfs.snapshots();
      Duration ordinary = Duration.ofMinutes(1);
      Attributes sub;
      try (StagingName staging = snapshots.stage(V1)) {
        InodeId top = build(staging);
        sub = reader.vfs.paths().lookup(top, name("sub"));
        assertThat(policy.isComplete(top)).isFalse();
        assertThat(policy.areMissingNamesFinal(sub.id())).isFalse();
        snapshots.publish(staging, SnapshotInfo.newBuilder().setName(V1).build());
        assertThat(policy.areMissingNamesFinal(sub.id())).isTrue();
        assertThat(policy.attributeTimeout(reader.vfs.paths().lookup(top, name("f0")), ordinary))
            .isEqualTo(SnapshotCachePolicy.TIMEOUT);
      }
      assertThat(policy.isComplete(snapshots.id())).isFalse();
      assertThat(policy.attributeTimeout(sub, ordinary)).isLessThanOrEqualTo(Duration.ofSeconds(1));
      policy.rejectIfDeleted(sub);

      snapshots.delete(job, V1);

      assertThat(policy.attributeTimeout(sub, ordinary)).isZero();
      assertFail(ErrorCode.ENOENT, () -> policy.rejectIfDeleted(sub));
    }
  }

  @Test
  void the_root_of_a_mount_keeps_the_ordinary_timeouts_even_in_a_snapshot() throws IOException {
    MetaOptions withLeases = MountOptions.parse("", true, Path.of("/root")).meta();
    try (LocalMount reader =
            new LocalMount(cluster, "fs" + number, withLeases, 64 << 20, objects -> objects);
        StagingName staging = snapshots.stage(V1)) {
      InodeId top = build(staging);
      snapshots.publish(staging, SnapshotInfo.newBuilder().setName(V1).build());
      SnapshotCachePolicy policy = new SnapshotCachePolicy(reader.namespace, top);
      Attributes root = reader.namespace.attributes(top);
      Duration ordinary = Duration.ofMinutes(1);

      assertThat(policy.isComplete(reader.vfs.paths().lookup(top, name("sub")).id())).isTrue();
      assertThat(policy.isComplete(top)).isFalse();
      assertThat(policy.attributeTimeout(root, ordinary)).isEqualTo(ordinary);
    }
  }

  @Test
  void the_stored_mark_is_frozen() {
    SnapshotInfo.Builder info =
        SnapshotInfo.newBuilder()
            .setName(V1)
            .setTime(Timestamp.newBuilder().setSeconds(1))
            .setCreator(3)
            .setFiles(4)
            .setDirectories(5)
            .setBytes(6);
    assertThat(
            InodeExtras.newBuilder()
                .setSnapshot(MARK.toBuilder().setInfo(info))
                .build()
                .toByteString())
        .isEqualTo(ByteString.fromHex("4a1808091008180722100a027631120208021803200428053006"));
  }

  @Test
  void the_metaservers_reject_every_change() throws IOException {
    InodeId top = publish();
    ByteString f0 = name("f0");
    ByteString sub = name("sub");
    InodeId file = namespace.fetchChild(top, f0);
    long id = file.value();
    NamespaceMutator names = namespace.mutator();
    InodeId live = names.create(directory(ROOT, f0).setType(FileType.REGULAR)).id();
    names.create(directory(ROOT, sub));
    InodeId trashed = names.create(directory(ROOT, NEW).setType(FileType.REGULAR)).id();
    names.unlink(ROOT, NEW);
    NewEntry entry =
        NewEntry.newBuilder()
            .setName(NEW)
            .setInode(Inode.newBuilder().setType(FileType.REGULAR))
            .build();
    Map<Long, Inode> before = namespace.remover().inodes(List.of(top, file));

    assertFail(
        ErrorCode.EROFS,
        () -> names.create(directory(top, NEW)),
        () -> names.create(directory(ROOT, NEW).setSnapshot(MARK)),
        () ->
            namespace
                .batches()
                .create(CreateBatch.newBuilder().setParent(top.value()).addEntries(entry).build()),
        () ->
            namespace
                .batches()
                .create(
                    CreateBatch.newBuilder().setParent(top.value()).setDirectory(entry).build()),
        () -> names.unlink(top, f0),
        () -> names.removeDirectory(top, sub),
        () ->
            namespace
                .remover()
                .remove(top, List.of(new NamedInode(f0, Inode.newBuilder().setId(id).build()))),
        () -> names.link(file, ROOT, NEW),
        () -> names.link(live, top, NEW),
        () -> names.rename(top, f0, ROOT, NEW),
        () -> names.rename(top, sub, ROOT, NEW),
        () -> names.rename(ROOT, f0, top, f0),
        () -> names.rename(ROOT, sub, top, sub),
        () -> names.rename(ROOT, sub, top, NEW),
        () -> names.rename(snapshots.id(), V1, snapshots.id(), NEW),
        () -> names.exchange(ROOT, f0, snapshots.id(), V1),
        () -> new TrashClient(mount.meta).restore(top, List.of(trashed)),
        () -> new QuotaClient(mount.meta).set(top, Quota.newBuilder().setInodesMax(1).build()),
        () -> namespace.content().commit(CommitExtents.newBuilder().setInode(id).setLength(20)),
        () -> namespace.setAttributes(SetAttributes.newBuilder().setInode(id).setLength(0)),
        () ->
            namespace.setAttributes(
                SetAttributes.newBuilder()
                    .setInode(live.value())
                    .setSnapshotInfo(SnapshotInfo.getDefaultInstance())),
        () -> namespace.setXattr(SetXattr.newBuilder().setInode(id).setName(name("user.a"))),
        () -> namespace.removeXattr(file, name("user.a")),
        () ->
            namespace.setAcl(
                SetSecurityAttributes.newBuilder().setInode(id).setAcl(ByteString.EMPTY)),
        () ->
            namespace
                .content()
                .preallocate(
                    Preallocate.newBuilder()
                        .setInode(id)
                        .setSpan(FileSpan.newBuilder().setEnd(99))));

    assertThat(namespace.remover().inodes(List.of(top, file))).isEqualTo(before);
    NamespaceMutator ofJob = namespace.forSnapshotJob().mutator();
    assertFail(
        ErrorCode.EINVAL,
        () -> ofJob.unlink(ROOT, f0),
        () -> ofJob.rename(ROOT, sub, ROOT, NEW),
        () -> ofJob.create(directory(top, NEW)));
  }

  @Test
  void a_snapshot_is_charged_no_bytes_and_its_marks_are_not_cached() throws IOException {
    new QuotaClient(mount.meta).set(snapshots.id(), Quota.newBuilder().setBytesMax(1).build());
    InodeId top = publish();
    InodeId file = namespace.fetchChild(top, name("f0"));
    namespace
        .forSnapshotJob()
        .content()
        .commit(CommitExtents.newBuilder().setInode(file.value()).setLength(99));

    assertThat(new QuotaClient(mount.meta).count(List.of(), Duration.ofMinutes(1)).uses().values())
        .singleElement()
        .extracting(QuotaUse::getBytes, QuotaUse::getInodes)
        .containsExactly(0L, FILES + 2L);
    assertThat(namespace.usage(ROOT).bytes()).isZero();
    assertThat(namespace.lastKnown(file).isInSnapshot()).isTrue();
    assertThat(namespace.lastKnown(file).extras().getSnapshot().getSerializedSize()).isZero();
    snapshots.delete(job, V1);
    assertThat(namespace.usage(ROOT).bytes()).isZero();
  }

  private SnapshotDirectory as(int uid) {
    return new SnapshotDirectory(
        namespace, mount.meta, null, new JobCaller(uid, uid, Set.of(), 0, true), snapshots.id());
  }

  @Test
  void a_reader_who_takes_the_first_snapshot_does_not_lock_out_the_owner() throws IOException {
    InodeId scratch = namespace.mutator().create(directory(ROOT, NEW).setMode(0777)).id();
    namespace.mutator().create(directory(scratch, NEW).setGid(7).setMode(0755));
    JobCaller reader = new JobCaller(CREATOR, CREATOR, Set.of(), 0, true);

    snapshots = SnapshotDirectory.findOrCreate(namespace, mount.meta, null, reader, scratch, NEW);

    as(CREATOR).stage(V1).close();
    as(OWNER).stage(V1).close();
    assertFail(ErrorCode.EACCES, () -> as(7).stage(V1), () -> as(8).stage(V1));
  }

  @Test
  @Tag("extended")
  void the_creator_and_the_owner_delete_a_snapshot_without_the_trash() throws IOException {
    setDirectoryMode(01777);
    for (int uid : List.of(OWNER, CREATOR)) {
      publish();
      assertFail(ErrorCode.EPERM, () -> as(7).delete(job, V1));
      assertThat(as(uid).delete(job, V1)).isTrue();
      assertThat(entries()).isZero();
    }
    assertThat(snapshots.delete(job, V1)).isFalse();
    assertThat(job.status().getCountsMap())
        .containsEntry(SnapshotDirectory.REMOVED, 2 * (FILES + 2L));
    TrashClient trash = new TrashClient(mount.meta);
    for (RaftGroupId group : mount.meta.groups()) {
      assertThat(trash.onePerDirectory(group, ByteString.EMPTY, 1).getInodesList()).isEmpty();
    }
  }

  private void setDirectoryMode(int mode) throws IOException {
    namespace.setAttributes(
        SetAttributes.newBuilder().setInode(snapshots.id().value()).setMode(mode));
  }

  @Test
  void no_name_is_removed_from_a_directory_that_the_caller_may_not_change() throws IOException {
    publish();
    try (StagingName abandoned = snapshots.stage(NEW)) {
      build(abandoned);
    }
    setDirectoryMode(0755);

    assertFail(
        ErrorCode.EACCES, () -> as(OWNER).delete(job, V1), () -> as(CREATOR).delete(job, V1));
    assertThat(as(OWNER).delete(job, NEW)).isFalse();
    setDirectoryMode(01777);
    assertThat(as(7).removeAbandoned(job)).isEmpty();
    assertThat(entries()).isEqualTo(2);

    assertThat(as(OWNER).removeAbandoned(job)).hasSize(1);
  }

  @Test
  void an_interrupted_deletion_is_invisible_and_a_rerun_completes_it() throws IOException {
    publish();
    Inode top = snapshots.list().get(0);
    assertThat(SnapshotDirectory.isPublished(namespace, top)).isTrue();
    List<InodeId> first = List.of(namespace.fetchChild(new InodeId(top.getId()), name("f0")));
    TreeJobContext interrupted =
        new TreeJobContext(
            JobCaller.ROOT,
            ROOT,
            1,
            JobReservation.unlimited(),
            () ->
                assertDoesNotThrow(
                    () ->
                        namespace.remover().inodes(first).values().stream()
                            .allMatch(file -> file.getNlink() == 0)));

    assertThatThrownBy(() -> snapshots.delete(interrupted, V1))
        .isInstanceOf(TreeJobException.class);

    assertThat(interrupted.status().getCountsOrThrow(SnapshotDirectory.REMOVED))
        .isBetween(1L, FILES - 1L);
    assertThat(snapshots.list()).isEmpty();
    assertThat(SnapshotDirectory.isPublished(namespace, top)).isFalse();
    assertThat(snapshots.delete(job, V1)).isTrue();
    assertThat(entries()).isZero();
  }

  @Test
  @Tag("extended")
  void a_staging_tree_is_removed_only_after_its_session_has_ended() throws Exception {
    try (StagingName own = snapshots.stage(V1)) {
      build(own);
      try (LocalMount other = new LocalMount(cluster, "fs" + number)) {
        build(
            StagingName.reserve(
                other.namespace,
                other.meta.scheduler(),
                snapshots.id(),
                SnapshotLayout.STAGING_PREFIX));
        assertThat(snapshots.removeAbandoned(job)).isEmpty();
        assertThat(snapshots.list()).isEmpty();
      }
      while (snapshots.removeAbandoned(job).isEmpty()) {
        Thread.sleep(20);
      }
      assertThat(entries()).isOne();
      job.cancel();
      snapshots.discard(job, own);
      assertThat(entries()).isZero();
    }
  }

  @Test
  void removing_an_enclosing_tree_deletes_snapshots_only_on_request() throws IOException {
    publish();
    namespace.mutator().create(directory(snapshots.id(), NEW));
    RemoveJob remove =
        new RemoveJob(
            namespace,
            RemoveTree.newBuilder().setName(name(".snapshots")).build(),
            (parent, batch) -> {});

    job.run(remove);
    assertThat(job.status().getSkippedList())
        .extracting(TreeProblem::getPath)
        .containsExactly(name(".snapshots/v1"));
    assertThat(entries()).isOne();

    new TreeJobContext(JobCaller.ROOT, ROOT, 4)
        .run(remove.withSnapshots(SnapshotDirectory.deleter(mount.namespace, mount.meta)));
    assertFail(ErrorCode.ENOENT, () -> namespace.fetchChild(ROOT, name(".snapshots")));
  }
}

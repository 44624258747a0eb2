package io.curvefs.client.tree.snapshot;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.bulk.BatchClient;
import io.curvefs.client.meta.session.MappedFileClient;
import io.curvefs.client.meta.usage.QuotaClient;
import io.curvefs.client.testing.FaultyLink;
import io.curvefs.client.testing.LocalCluster;
import io.curvefs.client.testing.LocalMount;
import io.curvefs.client.tree.TaskGroup;
import io.curvefs.client.tree.TreeJobContext;
import io.curvefs.client.tree.TreeJobException;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.vfs.CallerIdentity;
import io.curvefs.client.vfs.EntryOperations;
import io.curvefs.client.vfs.OpenMode;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.ServerId;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3ObjectStore;
import io.curvefs.objectstore.testing.MemoryS3Server;
import io.curvefs.objectstore.testing.S3ErrorResponse;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.CreateBatch;
import io.curvefs.proto.FileType;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.NewEntry;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.Quota;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.ScannedChunk;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetXattr;
import io.curvefs.proto.SnapshotTree;
import io.curvefs.proto.TreeStatus;
import io.curvefs.runtime.rpc.ClientCredentials;
import io.curvefs.runtime.rpc.RpcClient;
import io.curvefs.runtime.rpc.RpcMethod;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Snapshot jobs on a real metaserver, whose uploads of inline blocks always fail. */
@Timeout(120)
class SnapshotCreateJobTest {
  private static final CallerIdentity OWNER = new CallerIdentity(7, 8);
  private static final JobCaller USER = new JobCaller(10, 20, Set.of(), 0, true);
  private static final String TOO_LARGE_FOR_INLINE = "x".repeat(70_000);
  private static final long FAR = 5L << 30;

  private static LocalCluster cluster;
  private static int number;

  private MemoryS3Server s3;
  private FaultyLink link;
  private LocalMount mount;
  private LocalMount other;
  private InodeId source;

  @BeforeAll
  static void startCluster(@TempDir Path directory) throws IOException {
    cluster = LocalCluster.start(directory, 1, 3);
  }

  @AfterAll
  static void stopCluster() {
    cluster.close();
  }

  @BeforeEach
  void mount() throws IOException {
    s3 = MemoryS3Server.start();
    s3.bucket(LocalCluster.BUCKET);
    CoordinateRequest.Builder create = CoordinateRequest.newBuilder();
    create
        .getCreateFsBuilder()
        .setName("fs" + ++number)
        .setUuid(UUID.randomUUID().toString())
        .setSmallWrites(true)
        .setObjectStore(
            cluster.bucket().toBuilder().setEndpoint(s3.endpoint()).setAccessKey("leader"));
    cluster.coordinate(create);
    s3.beforeRequest(
        request -> {
          if (request.method().equals("PUT")
              && request.accessKey().equals("leader")
              && request.key().contains("/data/")) {
            throw new S3ErrorResponse(403, "AccessDenied", "Access Denied");
          }
        });
    link = new FaultyLink(cluster);
    cluster.connectThrough(link.address());
    mount = connect();
    cluster.connectThrough(null);
    other = connect();
    other.namespace.setAttributes(
        SetAttributes.newBuilder().setInode(InodeId.ROOT.value()).setMode(0777));
    source = make(InodeId.ROOT, "src", FileType.DIRECTORY, 0777);
  }

  private LocalMount connect() throws IOException {
    return new LocalMount(
        cluster,
        "fs" + number,
        MetaOptions.DEFAULTS,
        32 << 20,
        unused -> {
          unused.close();
          return S3ObjectStore.open(s3.location(LocalCluster.BUCKET), S3ConnectionLimits.DEFAULTS);
        });
  }

  @AfterEach
  void unmount() throws IOException {
    link.heal();
    mount.close();
    other.close();
    link.close();
    s3.close();
  }

  private static ByteString name(String text) {
    return ByteString.copyFromUtf8(text);
  }

  @CanIgnoreReturnValue
  private InodeId make(InodeId parent, String name, FileType type, int mode) throws IOException {
    return other.vfs.entries().make(OWNER, parent, name(name), type, mode, 0).id();
  }

  @CanIgnoreReturnValue
  private InodeId file(String name, long offset, String text) throws IOException {
    InodeId file = make(source, name, FileType.REGULAR, 0644);
    long handle = other.vfs.handles().open(file, OpenMode.WRITE).handle();
    other.vfs.writes().write(handle, offset, UTF_8.encode(text));
    other.vfs.writes().flushOnClose(handle);
    other.vfs.handles().release(handle);
    return file;
  }

  private void truncate(InodeId file) throws IOException {
    other.namespace.setAttributes(SetAttributes.newBuilder().setInode(file.value()).setLength(0));
  }

  private InodeId resolve(String path) throws IOException {
    InodeId id = InodeId.ROOT;
    for (String part : path.split("/", -1)) {
      id = other.namespace.fetchChild(id, name(part));
    }
    return id;
  }

  private String read(String path, long offset) throws IOException {
    other.dropCaches();
    long handle = other.vfs.handles().open(resolve(path), OpenMode.READ).handle();
    try {
      ByteBuffer data = ByteBuffer.allocate(100_000);
      other.vfs.reads().read(handle, offset, data);
      return UTF_8.decode(data.flip()).toString();
    } finally {
      other.vfs.handles().release(handle);
    }
  }

  private List<String> list(String path) throws IOException {
    return other
        .namespace
        .batches()
        .names(resolve(path), ByteString.EMPTY, 100)
        .getEntriesList()
        .stream()
        .map(entry -> entry.getName().toStringUtf8())
        .toList();
  }

  private static TreeJobContext context(JobCaller caller) {
    return new TreeJobContext(caller, InodeId.ROOT, 4);
  }

  @CanIgnoreReturnValue
  private TreeStatus snapshot(TreeJobContext job, String name, int keep) throws IOException {
    SnapshotTree request =
        SnapshotTree.newBuilder().setSource(name("src")).setName(name(name)).setKeep(keep).build();
    job.run(new SnapshotCreateJob(mount.vfs.trees(), request));
    return job.status();
  }

  /**
   * Creates the snapshot "v", and runs a task after its view is taken and before anything is
   * shared.
   */
  @CanIgnoreReturnValue
  private TreeStatus snapshotAround(TreeJobContext job, TaskGroup.Task meanwhile) throws Exception {
    CompletableFuture<Boolean> stopped =
        link.failAt(
            request -> request instanceof MutateRequest change && change.getCreate().hasSnapshot(),
            FaultyLink.Loss.REQUEST);
    FutureTask<TreeStatus> task = new FutureTask<>(() -> snapshot(job, "v", 0));
    new Thread(task).start();
    stopped.get();
    meanwhile.run();
    link.heal();
    return task.get();
  }

  private void awaitCollection() throws Exception {
    try (RpcClient rpc = new RpcClient(1, ClientCredentials.none())) {
      for (int group : other.meta.fileSystem().getPartitionGroupsList()) {
        while (!scan(rpc, group, true).isEmpty()
            || scan(rpc, group, false).stream()
                .anyMatch(row -> row.getHolder() != ScannedChunk.Holder.NAMED)) {
          Thread.sleep(20);
        }
      }
    }
  }

  private List<ScannedChunk> scan(RpcClient rpc, int group, boolean garbage) {
    ReadRequest.Builder read = ReadRequest.newBuilder();
    read.getTargetBuilder().setGroup(group).setFileSystem(other.meta.fileSystem().getId());
    read.getScanChunksBuilder().setGarbage(garbage);
    return rpc.call(
            cluster.addresses().get(0),
            RpcMethod.READ,
            read.build(),
            ReadReply.class,
            Duration.ofMinutes(1))
        .join()
        .getScannedList();
  }

  private void cancelFirstHold() throws IOException {
    CoordinateRequest.Builder request = CoordinateRequest.newBuilder();
    request.getChangeHoldsBuilder().setFileSystem(other.meta.fileSystem().getId()).setCancel(1);
    cluster.coordinate(request);
  }

  private long objects() {
    return s3.bucket(LocalCluster.BUCKET).keys().stream()
        .filter(key -> key.contains("/data/"))
        .count();
  }

  @Test
  @Tag("extended")
  void data_dropped_after_the_view_stays_readable_and_deleting_the_snapshot_spares_the_source()
      throws Exception {
    InodeId inline = file("inline", 0, "small");
    InodeId sparse = file("sparse", FAR, "far");
    assertThat(other.data.smallWrites().acceptedBytes()).isPositive();
    InodeId truncated = file("truncated", 0, TOO_LARGE_FOR_INLINE);
    file("deleted", 0, TOO_LARGE_FOR_INLINE);
    file("kept", 0, TOO_LARGE_FOR_INLINE);
    file("kept-sparse", FAR, TOO_LARGE_FOR_INLINE);

    snapshotAround(
        context(USER),
        () -> {
          truncate(inline);
          truncate(sparse);
          truncate(truncated);
          other.vfs.entries().unlink(source, name("deleted"));
          make(source, "later", FileType.REGULAR, 0644);
        });
    awaitCollection();

    assertThat(list("src.snapshots/v")).hasSize(6).doesNotContain("later");
    assertThat(read("src.snapshots/v/inline", 0)).isEqualTo("small");
    assertThat(read("src.snapshots/v/sparse", FAR)).isEqualTo("far");
    assertThat(read("src.snapshots/v/truncated", 0)).isEqualTo(TOO_LARGE_FOR_INLINE);
    assertThat(read("src.snapshots/v/deleted", 0)).isEqualTo(TOO_LARGE_FOR_INLINE);

    new SnapshotDirectory(mount.namespace, mount.meta, null, USER, resolve("src.snapshots"))
        .delete(context(USER), name("v"));
    awaitCollection();

    assertThat(objects()).isEqualTo(2);
    assertThat(read("src/kept", 0)).isEqualTo(TOO_LARGE_FOR_INLINE);
    assertThat(read("src/kept-sparse", FAR)).isEqualTo(TOO_LARGE_FOR_INLINE);
  }

  @Test
  void a_job_whose_view_is_lost_starts_again() throws Exception {
    make(source, "first", FileType.REGULAR, 0644);

    TreeStatus status =
        snapshotAround(
            context(USER),
            () -> {
              make(source, "second", FileType.REGULAR, 0644);
              cluster.stop(new ServerId(1));
              cluster.start(new ServerId(1));
            });

    assertThat(status.getCountsMap())
        .containsEntry(SnapshotCounts.RESTARTS, 1L)
        .containsEntry(CloneCounts.DIRECTORIES, 1L);
    assertThat(list("src.snapshots")).containsExactly("v");
    assertThat(list("src.snapshots/v")).containsExactly("first", "second");
  }

  @Test
  void a_tree_whose_hold_has_lapsed_is_not_published() throws Exception {
    InodeId file = file("f", 0, TOO_LARGE_FOR_INLINE);

    TreeStatus status =
        snapshotAround(
            context(USER),
            () -> {
              truncate(file);
              cancelFirstHold();
            });

    assertThat(status.getCountsMap()).containsEntry(SnapshotCounts.RESTARTS, 1L);
    assertThat(list("src.snapshots")).containsExactly("v");
    assertThat(read("src.snapshots/v/f", 0)).isEmpty();
  }

  @Test
  void a_snapshot_has_the_data_that_a_mapped_writer_sends_when_it_is_recalled() throws IOException {
    InodeId mapped = file("mapped", 0, "old");
    AtomicInteger recalls = new AtomicInteger();
    MappedFileClient writer = other.meta.mappedFiles();
    writer.start(
        file -> {
          try {
            long handle = other.vfs.handles().open(file, OpenMode.WRITE).handle();
            other.vfs.writes().write(handle, 0, UTF_8.encode("new"));
            other.vfs.writes().flushOnClose(handle);
            other.vfs.handles().release(handle);
            recalls.incrementAndGet();
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        },
        List.of());
    writer.add(mapped);
    writer.update(mapped);
    snapshot(context(JobCaller.ROOT), "v", 0);
    assertThat(read("src.snapshots/v/mapped", 0)).isEqualTo("new");

    writer.remove(mapped);
    writer.update(mapped);
    snapshot(context(JobCaller.ROOT), "w", 0);
    assertThat(recalls).hasValue(1);
  }

  @Test
  void a_cancelled_job_leaves_nothing() throws IOException {
    make(source, "f", FileType.REGULAR, 0644);
    TreeJobContext job = context(USER);

    assertThatThrownBy(() -> snapshotAround(job, job::cancel))
        .hasRootCauseMessage(ErrorCode.EINTR.text());

    assertThat(list("src.snapshots")).isEmpty();
  }

  @Test
  void a_failed_flush_fails_the_snapshot_only_if_the_file_is_in_the_tree() throws IOException {
    InodeId file = make(InodeId.ROOT, "f", FileType.REGULAR, 0644);
    s3.beforeRequest(
        request -> {
          throw new S3ErrorResponse(403, "AccessDenied", "Access Denied");
        });
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.writes().write(handle, 0, UTF_8.encode(TOO_LARGE_FOR_INLINE));
    snapshot(context(USER), "outside", 0);

    other.vfs.entries().rename(InodeId.ROOT, name("f"), source, name("f"));
    assertThatThrownBy(() -> snapshot(context(USER), "inside", 1))
        .hasMessageContaining("cannot flush")
        .isInstanceOfSatisfying(
            TreeJobException.class, e -> assertThat(e.problem().getPath()).isEqualTo(name("f")));
    assertThat(list("src.snapshots")).containsExactly("outside");

    s3.beforeRequest(request -> {});
    snapshot(context(USER), "inside", 0);
    mount.vfs.handles().release(handle);
    assertThat(read("src.snapshots/inside/f", 0)).isEqualTo(TOO_LARGE_FOR_INLINE);
  }

  @Test
  void a_job_reports_why_it_waits_for_a_view() throws Exception {
    CoordinateRequest.Builder hold = CoordinateRequest.newBuilder();
    hold.getChangeHoldsBuilder().setFileSystem(other.meta.fileSystem().getId());
    for (int i = 1; i <= 16; i++) {
      hold.getChangeHoldsBuilder().getPlaceBuilder().setKind(ObjectHold.Kind.SNAPSHOT).setNonce(i);
      cluster.coordinate(hold);
    }
    TreeJobContext job = context(USER);
    FutureTask<TreeStatus> task = new FutureTask<>(() -> snapshot(job, "v", 0));
    new Thread(task).start();
    while (!job.status().getWaiting().equals("other snapshots are in progress")) {
      assertThat(task).isNotDone();
      Thread.sleep(10);
    }

    cancelFirstHold();
    assertThat(task.get().getWaiting()).isEmpty();
    assertThat(list("src.snapshots")).containsExactly("v");
  }

  @Test
  void an_unreadable_file_fails_the_snapshot() throws IOException {
    make(make(source, "d", FileType.DIRECTORY, 0555), "secret", FileType.REGULAR, 0600);

    assertThatThrownBy(() -> snapshot(context(USER), "v", 0))
        .isInstanceOfSatisfying(
            TreeJobException.class,
            e -> {
              assertThat(e.problem().getPath()).isEqualTo(name("d/secret"));
              assertThat(e.problem().getErrno()).isEqualTo(ErrorCode.EACCES.code());
            });

    assertThat(list("src.snapshots")).isEmpty();
  }

  @Test
  void a_users_snapshot_has_the_owners_and_attributes_of_its_source_and_unflushed_writes()
      throws IOException {
    InodeId file = make(source, "f", FileType.REGULAR, 0644);
    make(source, "device", FileType.CHARACTER_DEVICE, 0600);
    ByteString value = name("v".repeat(60_000));
    for (int i = 0; i < 3; i++) {
      other.namespace.setXattr(
          SetXattr.newBuilder()
              .setInode(file.value())
              .setName(name("trusted." + i))
              .setValue(value));
    }
    long handle = mount.vfs.handles().open(file, OpenMode.WRITE).handle();
    mount.vfs.writes().write(handle, 0, UTF_8.encode("unflushed"));

    snapshot(context(USER), "v", 0);

    mount.vfs.handles().release(handle);
    for (String path : List.of("", "/f", "/device")) {
      assertThat(other.namespace.freshAttributes(resolve("src.snapshots/v" + path)))
          .extracting(Attributes::uid, Attributes::gid)
          .containsExactly(7, 8);
    }
    assertThat(other.meta.reads().xattr(resolve("src.snapshots/v/f"), name("trusted.2")))
        .isEqualTo(value);
    assertThat(read("src.snapshots/v/f", 0)).isEqualTo("unflushed");
  }

  @Test
  void keep_deletes_the_oldest_of_a_series_except_those_of_other_users() throws IOException {
    snapshot(context(USER), "v3-paper", 1);
    snapshot(context(JobCaller.ROOT), "v11", 0);
    snapshot(context(USER), "v10", 0);
    snapshot(context(USER), "v9", 0);
    snapshot(context(USER), "before-restore-1", 0);

    TreeStatus status = snapshot(context(USER), "v8", 2);

    assertThat(list("src.snapshots"))
        .containsExactly("before-restore-1", "v11", "v3-paper", "v8", "v9");
    assertThat(status.getCountsMap()).containsEntry(SnapshotCounts.OTHER_SERIES, 2L);
    assertThat(status.getCountsMap()).containsEntry(TreeJobContext.SKIPPED, 1L);
  }

  @Test
  void a_page_of_files_costs_two_mutations_and_no_live_read() throws IOException {
    CreateBatch.Builder batch = CreateBatch.newBuilder().setParent(source.value());
    for (int i = 0; i < 4 * BatchClient.ENTRIES; i++) {
      NewEntry.Builder entry = batch.addEntriesBuilder().setName(name("f" + i));
      entry.getInodeBuilder().setType(FileType.REGULAR).setMode(0644).setLength(1);
      entry
          .addChunksBuilder()
          .getChunkBuilder()
          .addExtentsBuilder()
          .setSlice((1L << 60) + i)
          .setLength(1)
          .setSliceLength(1);
    }
    other.namespace.batches().create(batch.build());

    snapshot(context(USER), "v", 0);

    assertThat(mount.requests("SHARE_FILES")).isEqualTo(4);
    assertThat(mount.requests("CREATE_BATCH")).isEqualTo(4 + 1);
    assertThat(mount.requests("DRAIN_INLINE_BLOCKS")).isZero();
  }

  private void limitSnapshots(InodeId directory, long bytes) throws Exception {
    QuotaClient quotas = new QuotaClient(other.meta);
    quotas.set(directory, Quota.newBuilder().setSnapshotBytesMax(bytes).build());
    // A recount moves between groups, so one report without it is not conclusive.
    for (int idle = 0; idle < 5; ) {
      Thread.sleep(20);
      idle = quotas.count(List.of(), Duration.ofMinutes(1)).isRecounting() ? 0 : idle + 1;
    }
  }

  private long snapshotBytes(InodeId directory) throws IOException {
    return new QuotaClient(other.meta)
        .count(List.of(directory.value()), Duration.ofMinutes(1))
        .uses()
        .get(directory)
        .getSnapshotBytes();
  }

  private void assertOverLimit(String name, String message) {
    assertThatThrownBy(() -> snapshot(context(USER), name, 0))
        .isInstanceOfSatisfying(
            TreeJobException.class,
            e -> assertThat(e.problem().getErrno()).isEqualTo(ErrorCode.EDQUOT.code()))
        .hasMessageContaining(message);
  }

  @Test
  @Tag("extended")
  void a_snapshot_limit_counts_users_earlier_snapshots_and_exempts_root() throws Exception {
    file("f", 0, "0123456789");
    snapshot(context(USER), "v1", 0);
    snapshot(context(JobCaller.ROOT), "nightly1", 0);
    limitSnapshots(InodeId.ROOT, 25);
    SnapshotLimits.chargeExisting(other.namespace, InodeId.ROOT);

    assertThat(snapshotBytes(InodeId.ROOT)).isEqualTo(10);

    snapshot(context(USER), "v2", 0);
    assertOverLimit("v3", "limits the snapshots here to 25 B, and the others already have 20 B");
    snapshot(context(JobCaller.ROOT), "nightly2", 0);
    assertThat(list("src.snapshots")).containsExactly("nightly1", "nightly2", "v1", "v2");
    assertThat(snapshotBytes(InodeId.ROOT)).isEqualTo(20);

    new SnapshotDirectory(mount.namespace, mount.meta, null, USER, resolve("src.snapshots"))
        .delete(context(USER), name("v1"));
    snapshot(context(USER), "v3", 0);
    limitSnapshots(InodeId.ROOT, 0);
    assertOverLimit("v4", "forbids");
  }

  @Test
  @Tag("extended")
  void a_snapshot_that_another_job_has_overtaken_does_not_exceed_the_limit() throws Exception {
    file("f", 0, "0123456789");
    limitSnapshots(InodeId.ROOT, 15);
    SnapshotTree first =
        SnapshotTree.newBuilder().setSource(name("src")).setName(name("w")).build();

    assertThatThrownBy(
            () ->
                snapshotAround(
                    context(USER),
                    () -> context(USER).run(new SnapshotCreateJob(other.vfs.trees(), first))))
        .hasMessageContaining("do not fit");

    assertThat(list("src.snapshots")).containsExactly("w");
    assertThat(snapshotBytes(InodeId.ROOT)).isEqualTo(10);
  }

  @Test
  @Tag("extended")
  void snapshots_are_neither_stored_nor_moved_outside_their_limit() throws Exception {
    file("f", 0, "0123456789");
    InodeId inner = make(source, "inner", FileType.DIRECTORY, 0777);
    limitSnapshots(inner, 100);
    assertOverLimit("v1", "stored outside");
    new QuotaClient(other.meta).set(inner, null);
    limitSnapshots(source, 100);
    assertOverLimit("v1", "stored outside");

    limitSnapshots(resolve("src.snapshots"), 15);
    snapshot(context(USER), "v1", 0);
    assertOverLimit("v2", "do not fit");

    EntryOperations entries = mount.vfs.entries();
    mount.dropCaches();
    assertThatThrownBy(() -> entries.rename(source, name("inner"), InodeId.ROOT, name("out")))
        .hasMessage(ErrorCode.EXDEV.text());
    entries.rename(source, name("f"), InodeId.ROOT, name("out"));
    entries.rename(source, name("inner"), source, name("renamed"));
  }
}

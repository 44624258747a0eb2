package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.InlineUploadQueues;
import io.curvefs.metaserver.service.NamespaceService;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.supply.BlockGroupAcquirer;
import io.curvefs.metaserver.supply.SpaceBorrower;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryBlockGroups;
import io.curvefs.metaserver.testing.NoLenders;
import io.curvefs.metaserver.testing.OneGroup;
import io.curvefs.metaserver.transaction.GroupLeaderClient;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.metaserver.transaction.TransactionDriver;
import io.curvefs.metaserver.transaction.TransactionFinisher;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.fault.FaultyObjectStore;
import io.curvefs.objectstore.fault.FaultyObjectStore.Operation;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CreatePartition;
import io.curvefs.proto.DropFileSystem;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FenceSmallWrites;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.InlineBacklog;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.ParticipateRequest;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.proto.UploadQueueStart;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.InlineBlocks;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Inline blocks in a real Raft group. The test's thread runs the uploader and moves its clock. */
@Timeout(120)
class InlineBlockUploaderTest {
  private static final FileSystem FIRST = fileSystem(1);
  private static final FileSystem SECOND = fileSystem(2);

  private final MemoryObjectStore bucket = new MemoryObjectStore();
  private final FaultyObjectStore faulty = new FaultyObjectStore(bucket, 1);
  private final ObjectStoreProvider stores = of -> of.equals(FIRST) ? faulty : bucket;
  private final BlockingQueue<Runnable> tasks = new LinkedBlockingQueue<>();
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(1);
  private final GroupLeaderClient noOtherGroups =
      (group, request, deadline) -> CompletableFuture.failedFuture(new AssertionError(request));
  private LocalGroup local;
  private NamespaceService service;
  private InlineBlockUploader uploader;
  private FileSystem current = FIRST;
  private boolean diskIsLow;
  private long nanos;
  private long sequence;

  private static FileSystem fileSystem(int id) {
    return FileSystem.newBuilder()
        .setId(id)
        .setUuid("00000000-0000-0000-0000-00000000000" + id)
        .build();
  }

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    local = new LocalGroup(directory);
    OneGroup placement = new OneGroup(null);
    service =
        new NamespaceService(
            placement,
            session -> CompletableFuture.completedFuture(true),
            new TransactionDriver(
                placement,
                noOtherGroups,
                new TransactionFinisher(Scheduler.SYSTEM, noOtherGroups),
                Scheduler.SYSTEM),
            timer,
            timer,
            timer,
            new BlockGroupAcquirer(
                new MemoryBlockGroups(0, 1),
                new SpaceBorrower(new NoLenders(), Scheduler.SYSTEM),
                System::nanoTime),
            timer);
    uploader =
        new InlineBlockUploader(
            () -> List.of(local.group()),
            () -> Map.of(1, FIRST, 2, SECOND),
            stores,
            () -> diskIsLow,
            () -> nanos,
            tasks::add);
    service
        .keepOpen(
            local.group(),
            KeepOpenRequest.newBuilder().setTarget(target()).setFullList(true).build())
        .get();
  }

  @AfterEach
  void stop() {
    local.close();
    timer.shutdownNow();
  }

  @Test
  void blocks_are_readable_until_they_are_uploaded_and_one_entry_drops_them() throws Exception {
    long file = create("f");
    send(commit(file, 1, 3, 100));
    advance(0);
    assertThat(read(file, 2).getInlineBlock()).isEqualTo(InlineBlocks.of(2, data(2, 100)));
    assertThat(backlog().bytes()).isEqualTo(300);
    assertThat(bucket.keys()).isEmpty();

    long before = lastIndex();
    advance(1);

    assertThat(bucket.keys()).hasSize(3);
    assertThat(bucket.bytes(key(2))).isEqualTo(data(2, 100).toByteArray());
    assertThat(read(file, 2).hasInlineBlock()).isFalse();
    assertThat(backlog().bytes()).isZero();
    assertThat(lastIndex()).isEqualTo(before + 1);
    assertThat(local.group().rows().get(RowKeys.uploadQueueStart(1), UploadQueueStart.parser()))
        .isEqualTo(UploadQueueStart.newBuilder().setLogIndex(before + 1).build());
  }

  @Test
  void deleted_and_merged_data_costs_neither_a_put_nor_a_delete() throws Exception {
    send(commit(create("journal"), 1, 1, 100));
    unlink("journal");
    collect(); // before the uploader sees the block
    long log = create("log");
    MutateRequest.Builder appends = commit(log, 2, 2, 50);
    send(appends);
    MutateRequest.Builder merge = request();
    merge
        .getCompactBuilder()
        .setInode(log)
        .setIndex(2)
        .addAllBefore(appends.getCommit().getChunks(0).getExtentsList())
        .addAfter(extent(4, 0, 100))
        .addInlineBlocks(InlineBlocks.of(4, data(4, 100)));
    send(merge);

    advance(1);
    collect();

    assertThat(bucket.keys()).containsExactly(key(4));
    assertThat(bucket.metrics().snapshot().deletes()).isZero();
    assertThat(backlog().blocks()).isZero();
    assertThat(hasRows(RowKeys.garbage())).isFalse();
  }

  @Test
  void a_deferred_block_is_uploaded_after_a_minute_and_delays_no_other() throws Exception {
    send(commit(create("log"), 1, 1, 100).setDeferUpload(true));
    advance(58);
    send(commit(create("f"), 2, 1, 100));
    advance(1);

    assertThat(bucket.keys()).containsExactly(key(2));
    assertThat(backlog().bytes()).isEqualTo(100);
    assertThat(backlog().ageSeconds()).isZero();

    advance(1);
    advance(1);

    assertThat(bucket.keys()).containsExactlyInAnyOrder(key(1), key(2));
    assertThat(backlog().bytes()).isZero();
  }

  @Test
  void a_drain_a_removal_and_a_new_leader_each_end_a_deferral() throws Exception {
    send(commit(create("drained"), 1, 1, 100).setDeferUpload(true));
    drain();
    assertThat(bucket.keys()).containsExactly(key(1));

    send(commit(create("removed"), 2, 1, 100).setDeferUpload(true));
    unlink("removed");
    collect();
    advance(0);
    assertThat(backlog().blocks()).isZero();
    assertThat(bucket.metrics().snapshot().deletes()).isZero();

    send(commit(create("inherited"), 3, 1, 100).setDeferUpload(true));
    local.restart();
    advance(1);
    assertThat(bucket.keys()).containsExactlyInAnyOrder(key(1), key(3));
  }

  @Test
  void blocks_beyond_the_budget_are_not_deferred() throws Exception {
    long file = create("log");
    int bytes = InlineBlocks.COMMIT_BYTES_MAX;
    int slice = 1;
    for (; slice <= InlineUploadQueues.BYTES_MAX / bytes; slice++) {
      send(commit(file, slice, 1, bytes).setDeferUpload(true));
    }

    send(commit(file, slice, 1, 100).setDeferUpload(true));
    advance(1);

    assertThat(bucket.keys()).containsExactly(key(slice));
  }

  @Test
  void a_block_that_only_a_snapshot_uploaded_is_deleted() throws Exception {
    current =
        current.toBuilder()
            .clearPartitionGroups()
            .setHolds(ObjectHolds.newBuilder().setHadSnapshot(true))
            .build();
    send(commit(create("f"), 1, 1, 100));
    unlink("f");
    bucket.put(key(1), List.of(data(1, 100).asReadOnlyByteBuffer())).join();

    collect();

    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void an_unlinked_open_file_is_uploaded_later() throws Exception {
    MutateRequest.Builder open = creation("f");
    open.getCreateBuilder().setOpenNumber(1);
    send(commit(send(open).getInode().getId(), 1, 1, 100));
    unlink("f");
    advance(4);
    assertThat(bucket.keys()).isEmpty();
    advance(1);
    assertThat(bucket.keys()).containsExactly(key(1));
  }

  @Test
  void garbage_collection_waits_for_a_put_in_flight() throws Exception {
    faulty.hold(Operation.PUT);
    send(commit(create("f"), 1, 1, 100));
    advance(1);
    unlink("f");
    collect();
    assertThat(hasRows(RowKeys.garbage())).isTrue();

    faulty.release(Operation.PUT);
    drain();
    assertThat(bucket.keys()).containsExactly(key(1));
    collect();
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void a_new_leader_repeats_uploads_and_deletes_what_the_old_one_may_have_uploaded()
      throws Exception {
    send(commit(create("deleted"), 1, 1, 100));
    faulty.loseReplyOfNth(Operation.PUT, 1, Kind.UNREACHABLE);
    long kept = create("kept");
    advance(0);
    nanos += TimeUnit.SECONDS.toNanos(1);
    send(commit(kept, 2, 1, 100));
    advance(0);
    assertThat(bucket.keys()).containsExactly(key(1));
    unlink("deleted");

    local.restart();
    assertThat(backlog().blocks()).isEqualTo(2);
    advance(1);
    collect();
    assertThat(bucket.keys()).as("a mount may still need it for a merge").contains(key(1));
    local.leadership().opens().report(new SessionId(3), Map.of(), 0);
    collect();

    assertThat(bucket.keys()).containsExactly(key(2));
    assertThat(backlog().blocks()).isZero();
  }

  @Test
  void a_new_leader_keeps_a_replaced_block_readable_while_a_merge_may_need_it() throws Exception {
    long file = create("f");
    MutateRequest.Builder base = commit(file, 1, 1, 100);
    send(base);
    MutateRequest.Builder compaction = request();
    compaction
        .getCompactBuilder()
        .setInode(file)
        .setIndex(1)
        .addAllBefore(base.getCommit().getChunks(0).getExtentsList())
        .addAfter(extent(2, 0, 100))
        .addInlineBlocks(InlineBlocks.of(2, data(2, 100)));
    send(compaction);

    local.restart();
    advance(1);
    collect();
    assertThat(bucket.keys()).containsExactlyInAnyOrder(key(1), key(2));

    local.leadership().opens().report(new SessionId(3), Map.of(), 0);
    collect();
    assertThat(bucket.keys()).containsExactly(key(2));
  }

  @Test
  void a_failing_bucket_declines_only_its_own_new_commits_until_it_recovers() throws Exception {
    long file = create("f");
    faulty.failOften(Operation.PUT, 1, Kind.ACCESS_DENIED);
    MutateRequest.Builder accepted = commit(file, 1, 1, 100);
    MutateReply first = send(accepted);
    advance(1);

    assertThat(send(accepted).getInode()).isEqualTo(first.getInode());
    assertDeclined(commit(file, 2, 1, 100), "cannot upload");
    assertThat(read(file, 1).hasInlineBlock()).isTrue();
    assertThat(askDrain(0, 0, List.of()).getProblem()).isNotEmpty();

    useSecondFileSystem();
    send(commit(create("f"), 3, 1, 100));
    drain();
    assertThat(bucket.keys()).containsExactly(key(3));

    current = FIRST;
    faulty.heal();
    advance(2);
    assertThat(bucket.keys()).contains(key(1));
    send(commit(file, 2, 1, 100));
  }

  @Test
  void a_leader_without_bucket_access_holds_one_commit_until_an_upload_succeeds() throws Exception {
    faulty.failOften(Operation.PUT, 1, Kind.ACCESS_DENIED);
    send(commit(create("temporary"), 1, 1, 100));
    advance(1);
    unlink("temporary");
    advance(2);
    assertThat(backlog().blocks()).isZero();

    long file = create("f");
    send(commit(file, 2, 1, 100));
    assertDeclined(commit(file, 3, 1, 100), "upload");
    local.restart();
    assertDeclined(commit(file, 3, 1, 100), "upload");

    faulty.heal();
    advance(0);
    assertThat(bucket.keys()).containsExactly(key(2));
    send(commit(file, 3, 1, 100));
    send(commit(file, 4, 1, 100));
  }

  @Test
  void a_low_disk_a_hanging_store_and_the_fence_decline_commits() throws Exception {
    long file = create("f");
    diskIsLow = true;
    advance(0);
    assertDeclined(commit(file, 1, 1, 100), "disk");
    diskIsLow = false;
    advance(0);

    faulty.hold(Operation.PUT);
    send(commit(file, 1, 64, 100));
    send(commit(file, 65, 1, 100));
    advance(10);
    assertThat(faulty.held(Operation.PUT)).isEqualTo(64);
    assertThat(backlog().ageSeconds()).isEqualTo(10);
    assertDeclined(commit(file, 66, 1, 100), "behind");

    local.apply(
        LogEntry.newBuilder()
            .setFenceSmallWrites(FenceSmallWrites.newBuilder().setFileSystem(1).setEpoch(1)));
    faulty.release(Operation.PUT);
    drain();
    assertThat(bucket.keys()).hasSize(65);
    assertDeclined(commit(file, 66, 1, 100), "not active");
  }

  @Test
  @Tag("extended")
  void the_budget_limits_the_blocks_and_the_bytes_of_each_file_system() throws Exception {
    long file = create("f");
    for (int slice = 1; slice <= InlineUploadQueues.BLOCKS_MAX; slice += 64) {
      send(commit(file, slice, 64, 1));
    }
    assertDeclined(commit(file, 9999, 1, 1), "full");

    useSecondFileSystem();
    file = create("f");
    int bytes = InlineBlocks.COMMIT_BYTES_MAX;
    for (int slice = 1; slice <= InlineUploadQueues.BYTES_MAX / bytes; slice++) {
      send(commit(file, slice, 1, bytes));
    }
    assertDeclined(commit(file, 9999, 1, 1), "full");
    advance(1);
    send(commit(file, 9999, 1, 1));
  }

  @Test
  void a_drain_ignores_other_files_and_later_commits() throws Exception {
    long file = create("f");
    send(commit(create("other"), 1, 1, 100));
    send(commit(file, 2, 1, 100));
    faulty.hold(Operation.PUT);
    InlineBacklog left = askDrain(0, 0, List.of(file));
    assertThat(left.getBytes()).isEqualTo(100);

    send(commit(file, 3, 1, 100));
    faulty.release(Operation.PUT);
    while (left.getBlocks() > 0) {
      left = askDrain(5000, left.getUpTo(), List.of(file));
    }
    assertThat(bucket.keys()).containsExactly(key(2));
  }

  @Test
  void dropping_a_file_system_waits_for_its_puts_and_leaves_no_rows() throws Exception {
    long file = create("f");
    faulty.hold(Operation.PUT);
    send(commit(file, 1, 1, 100));
    advance(1);
    send(commit(file, 2, 1, 100));

    CompletableFuture<?> dropped =
        ParticipantRequestHandler.handle(
            local.group(),
            ParticipateRequest.newBuilder()
                .setDropFileSystem(DropFileSystem.newBuilder().setFileSystem(1))
                .build(),
            timer);
    useSecondFileSystem(); // a later entry
    assertThat(dropped).isNotDone();

    current = FIRST;
    faulty.release(Operation.PUT);
    await(dropped);
    advance(1);
    assertThat(bucket.keys()).containsExactly(key(1));
    assertThat(backlog().blocks()).isZero();
    assertThat(RowKeys.tablesOf(1)).noneMatch(this::hasRows);
  }

  @Test
  void invalid_blocks_are_rejected() throws Exception {
    long file = create("f");
    MutateRequest.Builder bad = commit(file, 1, 1, 100);
    bad.getCommitBuilder().getInlineBlocksBuilder(0).setData(data(2, 100));
    assertRejected(bad, ErrorCode.BAD_REQUEST, "checksum");
    bad.getCommitBuilder().setInlineBlocks(0, InlineBlocks.of(1, data(1, 99)));
    assertRejected(bad, ErrorCode.BAD_REQUEST, "whole slice");
    bad.getCommitBuilder().setInlineBlocks(0, InlineBlocks.of(2, data(2, 100)));
    assertRejected(bad, ErrorCode.BAD_REQUEST, "one chunk");
    bad.getCommitBuilder().setShared(true);
    assertRejected(bad, ErrorCode.BAD_REQUEST, "shared");
    assertRejected(commit(file, 1, 2, 32_769), ErrorCode.BAD_REQUEST, "limits");
    assertRejected(commit(file, 1, 65, 1), ErrorCode.BAD_REQUEST, "limits");
  }

  @Test
  void the_stored_rows_are_frozen() throws Exception {
    MutateRequest.Builder commit = commit(create("f"), 7, 1, 9);
    commit
        .getCommitBuilder()
        .setInlineBlocks(0, InlineBlocks.of(7, ByteString.copyFromUtf8("123456789")));
    send(commit);
    String index = "%02x".formatted(lastIndex());

    assertRow("330000000100000000000000020000000000000007", "080712093132333435363738391d839206e3");
    assertRow(
        "340000000100000000000000" + index + "0000000000000007", "08" + index + "1002180720072809");
    assertRow("3500000001", "08" + index);
  }

  private void assertRow(String key, String value) {
    assertThat(local.group().rows().get(HexFormat.of().parseHex(key)))
        .isEqualTo(HexFormat.of().parseHex(value));
  }

  private void assertDeclined(MutateRequest.Builder request, String reason) {
    assertRejected(request, ErrorCode.INLINE_DECLINED, reason);
  }

  private void assertRejected(MutateRequest.Builder request, ErrorCode code, String reason) {
    long before = lastIndex();
    assertThatThrownBy(() -> send(request))
        .cause()
        .hasMessageContaining(reason)
        .isInstanceOfSatisfying(
            ErrorCodeException.class, e -> assertThat(e.errorCode()).isEqualTo(code));
    assertThat(lastIndex()).isEqualTo(before);
  }

  /** Lets the uploader see the new blocks, moves the clock, and finishes what is due then. */
  private void advance(int seconds) throws Exception {
    round();
    nanos += TimeUnit.SECONDS.toNanos(seconds);
    round();
    round(); // drops what the previous round uploaded
  }

  private void round() throws Exception {
    uploader.runRound();
    while (!tasks.isEmpty() || backlog().all().stream().anyMatch(queue -> queue.isDropping())) {
      tasks.take().run();
    }
  }

  private <T> T await(CompletableFuture<T> future) throws Exception {
    CompletableFuture<T> waking = future.whenComplete((result, failure) -> tasks.add(() -> {}));
    while (!future.isDone()) {
      tasks.take().run();
    }
    return waking.get();
  }

  private void drain() throws Exception {
    InlineBacklog left;
    do {
      left = askDrain(5000, 0, List.of());
    } while (left.getBlocks() > 0);
  }

  private InlineBacklog askDrain(int waitMillis, long upTo, List<Long> inodes) throws Exception {
    ReadRequest.Builder read = ReadRequest.newBuilder().setTarget(target().clearSession());
    read.getDrainInlineBlocksBuilder().setWaitMillis(waitMillis).setUpTo(upTo).addAllInodes(inodes);
    return await(uploader.drain(local.group(), read.build())).getInlineBacklog();
  }

  private ReadReply read(long inode, long slice) throws Exception {
    ReadRequest.Builder read = ReadRequest.newBuilder().setTarget(target().clearSession());
    read.getGetInlineBlockBuilder().setInode(inode).setSlice(slice);
    return service.read(local.group(), read.build(), Deadline.in(Duration.ofMinutes(1))).get();
  }

  private void collect() throws Exception {
    new GarbageCollector(
            stores,
            new CloneReferenceCheck(Scheduler.SYSTEM, noOtherGroups),
            one -> HoldsReply.newBuilder().setHolds(one.getHolds()).build())
        .collect(local.group(), local.leadership(), current);
  }

  private void useSecondFileSystem() throws Exception {
    local.apply(
        LogEntry.newBuilder().setCreatePartition(CreatePartition.newBuilder().setFileSystem(2)));
    current = SECOND;
  }

  private long create(String name) throws Exception {
    return send(creation(name)).getInode().getId();
  }

  private MutateRequest.Builder creation(String name) {
    MutateRequest.Builder request = request();
    request
        .getCreateBuilder()
        .setParent(InodeId.ROOT.value())
        .setName(ByteString.copyFromUtf8(name))
        .setType(FileType.REGULAR);
    return request;
  }

  private void unlink(String name) throws Exception {
    MutateRequest.Builder request = request();
    request
        .getUnlinkBuilder()
        .setParent(InodeId.ROOT.value())
        .setName(ByteString.copyFromUtf8(name));
    send(request);
  }

  /** Commits consecutive slices to the chunk whose index is the first slice's id. */
  private MutateRequest.Builder commit(long inode, int firstSlice, int slices, int bytesEach) {
    CommitExtents.Builder commit = CommitExtents.newBuilder().setInode(inode).setLength(1L << 40);
    ChunkExtents.Builder chunk = commit.addChunksBuilder().setIndex(firstSlice);
    for (int i = 0; i < slices; i++) {
      int slice = firstSlice + i;
      chunk.addExtents(extent(slice, i * bytesEach, bytesEach));
      commit.addInlineBlocks(InlineBlocks.of(slice, data(slice, bytesEach)));
    }
    return request().setCommit(commit);
  }

  private static Extent.Builder extent(long slice, int offset, int bytes) {
    return Extent.newBuilder()
        .setSlice(slice)
        .setChunkOffset(offset)
        .setLength(bytes)
        .setSliceLength(bytes);
  }

  private static ByteString data(long slice, int length) {
    byte[] bytes = new byte[length];
    new Random(slice).nextBytes(bytes);
    return ByteString.copyFrom(bytes);
  }

  private String key(long slice) {
    return ObjectKeys.block(current.getUuid(), slice, 0, 100);
  }

  private Target.Builder target() {
    return Target.newBuilder().setGroup(1).setFileSystem(current.getId()).setSession(3);
  }

  private MutateRequest.Builder request() {
    return MutateRequest.newBuilder()
        .setTarget(target())
        .setTime(WallClock.SYSTEM.now())
        .setSequence(++sequence);
  }

  private MutateReply send(MutateRequest.Builder request) throws Exception {
    return service.mutate(local.group(), request.build(), Deadline.in(Duration.ofMinutes(1))).get();
  }

  private InlineUploadQueues backlog() {
    return local.leadership().uploads();
  }

  private long lastIndex() {
    return local.group().raft().position().lastIndex();
  }

  private boolean hasRows(byte[] prefix) {
    return !local.group().rows().scan(prefix, null, 1).isEmpty();
  }
}

package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.curvefs.id.SessionId;
import io.curvefs.id.SliceId;
import io.curvefs.metaserver.hold.BackupSliceFilter;
import io.curvefs.metaserver.hold.HoldTable;
import io.curvefs.metaserver.state.PagedRowScanner;
import io.curvefs.metaserver.state.RetainedObjects;
import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.metaserver.testing.MemoryRows;
import io.curvefs.metaserver.transaction.ParticipantRequestHandler;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.CompleteHold;
import io.curvefs.proto.CoordinatorOutcome;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.FreeTruncatedChunks;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ObjectHold.Kind;
import io.curvefs.proto.PlaceHold;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RemoveGarbageRows;
import io.curvefs.proto.RetainObjects;
import io.curvefs.proto.ScanChunks;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.Slice;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import io.curvefs.slice.ChunkLayout;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The collector of a real group, with holds that change at chosen moments. */
@Timeout(120)
class HeldGarbageTest {
  private static final int ID = LocalGroup.FILE_SYSTEM;
  private static final String PREFIX = "00000000-0000-4000-8000-000000000001";
  private static final int SESSION = 5;
  private static final int LENGTH = 10;

  private final MemoryObjectStore bucket = new MemoryObjectStore();
  private final WriteSet coordinator = new WriteSet(new MemoryRows());
  private LocalGroup local;
  private int holdReads;
  private Callable<?> beforeReferenceCheck = () -> null;
  private final GarbageCollector collector = newCollector();

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    local = new LocalGroup(directory);
    coordinator.put(
        RowKeys.fileSystem(ID),
        FileSystem.newBuilder().setId(ID).setUuid(PREFIX).addPartitionGroups(1));
  }

  @AfterEach
  void stop() {
    local.close();
  }

  @Test
  void only_garbage_that_the_backup_refers_to_waits_for_the_next_backup() throws Exception {
    write(2, 1);
    write(3, 2);
    remove(2);
    backUp();
    write(4, 3);
    remove(3);
    remove(4);

    collect();
    assertThat(bucket.keys()).containsExactly(key(2));
    assertThat(heldBytes()).isEqualTo(LENGTH);

    local.restart();
    collect();
    assertThat(bucket.keys()).containsExactly(key(2));
    assertThat(holdReads).as("no request without garbage").isEqualTo(1);

    backUp();
    collect();
    assertThat(bucket.keys()).isEmpty();
    assertThat(heldBytes()).isZero();
  }

  @Test
  void old_garbage_is_held_if_a_clone_kept_it_until_the_backup() throws Exception {
    write(2, 1);
    cloneFile(2, 3, 1);
    remove(2);
    backUp();
    remove(3);
    // the clone's garbage would otherwise be in the same round
    local.apply(
        LogEntry.newBuilder()
            .setRemoveGarbageRows(
                RemoveGarbageRows.newBuilder()
                    .addKeys(
                        ByteString.copyFrom(
                            local
                                .group()
                                .rows()
                                .scan(RowKeys.garbageOf(ID, 3), null, 1)
                                .get(0)
                                .key()))));

    collect();

    assertThat(bucket.keys()).containsExactly(key(1));
  }

  @Test
  void a_backup_during_the_reference_check_keeps_the_objects_of_its_clones() throws Exception {
    write(2, 1);
    cloneFile(2, 3, 1);
    remove(2);
    beforeReferenceCheck =
        () -> {
          beforeReferenceCheck = () -> null;
          backUp();
          remove(3);
          return null;
        };

    collect();
    collect();

    assertThat(bucket.keys()).containsExactly(key(1));
    assertThat(heldBytes()).isEqualTo(LENGTH);
  }

  @Test
  void a_snapshot_keeps_an_object_that_its_file_dropped_as_unshared() throws Exception {
    collectAfterSnapshot();
    write(2, 1);
    long hold = place(Kind.SNAPSHOT);
    remove(2);
    collect();
    create(3, 1, true);
    change(HoldChange.newBuilder().setCancel(hold));
    collect();
    assertThat(bucket.keys()).containsExactly(key(1));

    remove(3);
    collect();
    assertThat(bucket.keys()).isEmpty();
  }

  @Test
  void clones_of_other_files_do_not_delay_garbage_from_after_a_snapshot() throws Exception {
    collectAfterSnapshot();
    write(2, 1);
    write(3, 2);
    AtomicLong copy = new AtomicLong(100);
    beforeReferenceCheck =
        () -> {
          cloneFile(2, copy.incrementAndGet(), 1);
          return null;
        };
    remove(3);
    collect();
    assertThat(bucket.keys()).containsExactly(key(1));
  }

  @Test
  void a_snapshot_keeps_an_object_that_a_long_truncation_drops_after_it() throws Exception {
    write(2, 1);
    upload(2);
    local.apply(commit(2, 1, 2, false));
    long hold = place(Kind.SNAPSHOT);
    truncateFirstChunk(2);
    create(3, 2, true);
    change(HoldChange.newBuilder().setCancel(hold));
    collect();
    local.apply(
        LogEntry.newBuilder()
            .setFreeTruncatedChunks(
                FreeTruncatedChunks.newBuilder().setFileSystem(ID).setInode(2).setExtentsMax(1)));
    collect();
    assertThat(bucket.keys()).containsExactly(key(2));
  }

  @Test
  void the_last_check_of_an_earlier_gc_finds_objects_dropped_during_its_scan() throws Exception {
    write(2, 1);
    backUp();
    truncateFirstChunk(2);
    collect();
  }

  @Test
  @Tag("extended")
  void many_retained_slices_are_counted_listed_and_deleted_once() throws Exception {
    int count = 9000;
    backUp();
    RetainObjects.Builder retain = RetainObjects.newBuilder().setFileSystem(ID).setHold(1);
    for (int counter = 1; counter <= count; counter++) {
      upload(counter);
      retain.addSlicesBuilder().setId(slice(counter)).setLength(LENGTH).setBlocks(1);
    }
    local.apply(LogEntry.newBuilder().setRetainObjects(retain));
    local.apply(LogEntry.newBuilder().setRetainObjects(retain));
    assertThat(heldBytes()).isEqualTo((long) count * LENGTH);

    List<Slice> listed = new ArrayList<>();
    ScanChunks.Builder scan = ScanChunks.newBuilder().setGarbage(true);
    do {
      ReadReply page = PagedRowScanner.of(local.group().rows(), ID).chunks(scan.build());
      listed.addAll(page.getSlicesList());
      scan.setAfter(page.getScanAfter());
    } while (!scan.getAfter().isEmpty());
    assertThat(listed).isEqualTo(retain.getSlicesList());

    change(HoldChange.newBuilder().setReleaseUpTo(1));
    place(Kind.SNAPSHOT);
    collect();
    assertThat(bucket.keys()).isEmpty();
    assertThat(heldBytes()).isZero();
  }

  private void collectAfterSnapshot() throws Exception {
    change(HoldChange.newBuilder().setCancel(place(Kind.SNAPSHOT)));
    write(9, 9);
    remove(9);
    collect();
  }

  /** Empties a file, and leaves its other chunks to a pending truncation. */
  private void truncateFirstChunk(long inode) throws Exception {
    local.apply(
        Effect.newBuilder()
            .setSetAttributes(
                SetAttributes.newBuilder().setInode(inode).setLength(0).setExtentsMax(1)));
  }

  private FileSystem fileSystem() {
    return Objects.requireNonNull(coordinator.get(RowKeys.fileSystem(ID), FileSystem.parser()));
  }

  private void change(HoldChange.Builder change) {
    assertThat(HoldTable.apply(change.setFileSystem(ID).build(), WallClock.SYSTEM, coordinator))
        .isEqualTo(CoordinatorOutcome.Kind.DONE);
  }

  private long place(Kind kind) {
    change(HoldChange.newBuilder().setPlace(PlaceHold.newBuilder().setKind(kind)));
    return fileSystem().getHolds().getGeneration();
  }

  private void backUp() {
    long hold = place(Kind.MANUAL_BACKUP);
    BackupSliceFilter filter = new BackupSliceFilter(SESSION + 1, List.of(SESSION));
    for (byte[] prefix : List.of(RowKeys.appliedIndex(), RowKeys.chunks(ID))) {
      local.group().rows().forEachRow(prefix, row -> filter.observe(1, row));
    }
    change(
        HoldChange.newBuilder()
            .setComplete(
                CompleteHold.newBuilder().setId(hold).setReferences(filter.toReferences())));
    change(HoldChange.newBuilder().setPublished(hold));
  }

  private HoldsReply readHolds() {
    holdReads++;
    HoldsReply.Builder reply = HoldsReply.newBuilder().setHolds(fileSystem().getHolds());
    coordinator.forEachRow(
        HoldKeys.backupReferences(ID),
        row -> reply.addReferences(row.parse(BackupReferences.parser())));
    return reply.build();
  }

  private GarbageCollector newCollector() {
    CloneReferenceCheck check =
        new CloneReferenceCheck(
            Scheduler.SYSTEM,
            (group, request, deadline) -> {
              try {
                beforeReferenceCheck.call();
              } catch (Exception e) {
                throw new AssertionError(e);
              }
              return ParticipantRequestHandler.handle(local.group(), request, Runnable::run);
            });
    return new GarbageCollector(any -> bucket, check, any -> readHolds());
  }

  private void collect() throws IOException {
    for (int rounds = 1;
        collector.collect(local.group(), local.leadership(), fileSystem());
        rounds++) {
      assertThat(rounds).isLessThan(3);
    }
  }

  private long heldBytes() {
    return RetainedObjects.bytes(local.group().rows(), HoldKeys.retainedBytes(ID));
  }

  private static long slice(int counter) {
    return SliceId.of(new SessionId(SESSION), counter).value();
  }

  private static String key(int counter) {
    return ObjectKeys.block(PREFIX, slice(counter), 0, LENGTH);
  }

  private void upload(int counter) {
    bucket.put(key(counter), List.of(ByteBuffer.allocate(LENGTH))).join();
  }

  private void write(long inode, int counter) throws Exception {
    upload(counter);
    create(inode, counter, false);
  }

  private void cloneFile(long source, long copy, int counter) throws Exception {
    local.apply(
        Effect.newBuilder()
            .setShareChunks(ShareChunks.newBuilder().setInode(source).addIndexes(0)));
    create(copy, counter, true);
  }

  private void create(long inode, int counter, boolean shared) throws Exception {
    Inode.Builder file = Inode.newBuilder().setId(inode).setType(FileType.REGULAR).setNlink(1);
    local.apply(
        Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)),
        commit(inode, 0, counter, shared));
  }

  private static Effect.Builder commit(long inode, int chunk, int counter, boolean shared) {
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(inode)
            .setLength((long) chunk * ChunkLayout.CHUNK_BYTES + LENGTH)
            .setShared(shared);
    commit
        .addChunksBuilder()
        .setIndex(chunk)
        .addExtentsBuilder()
        .setSlice(slice(counter))
        .setLength(LENGTH)
        .setSliceLength(LENGTH);
    return Effect.newBuilder().setCommitExtents(commit);
  }

  private void remove(long inode) throws Exception {
    local.apply(
        Effect.newBuilder().setChangeLinks(ChangeLinks.newBuilder().setInode(inode).setDelta(-1)));
  }
}

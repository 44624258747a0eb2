package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.HoldsReply;
import io.curvefs.runtime.time.Scheduler;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DeletionSchedulerTest {
  private static final int ID = LocalGroup.FILE_SYSTEM;
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setId(ID).setUuid("00000000-0000-0000-0000-000000000001").build();

  private LocalGroup local;
  private long now;
  private int rounds;
  private final List<FileSystem> described = new ArrayList<>();
  private boolean storeHangs;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    local = new LocalGroup(directory.resolve("group"));
  }

  @AfterEach
  void stop() {
    local.close();
  }

  private void addDeletedFiles(int files, int chunks, int chunkBytes) {
    ReplicaRowStore store = (ReplicaRowStore) local.group().rows();
    WriteSet rows = new WriteSet(store);
    long slice = 1;
    for (int inode = 10; inode < 10 + files; inode++) {
      rows.put(RowKeys.garbage(ID, inode, 1), Garbage.newBuilder().setWholeInode(true));
      for (int index = 0; index < chunks; index++) {
        Extent.Builder extent =
            Extent.newBuilder().setSlice(slice++).setLength(chunkBytes).setSliceLength(chunkBytes);
        rows.put(RowKeys.chunk(ID, inode, index), Chunk.newBuilder().addExtents(extent));
      }
    }
    store.write(rows);
  }

  private DeletionScheduler scheduler(Executor threads) {
    ObjectStoreProvider stores =
        fileSystem -> {
          rounds++;
          described.add(fileSystem);
          if (storeHangs) {
            now += TimeUnit.MINUTES.toNanos(1);
            throw new ObjectStoreException(ObjectStoreException.Kind.UNREACHABLE, "timed out");
          }
          return new MemoryObjectStore();
        };
    return new DeletionScheduler(
        () ->
            new GarbageCollector(
                stores,
                new CloneReferenceCheck(Scheduler.SYSTEM, null),
                any -> HoldsReply.getDefaultInstance(),
                new QueueScanner(() -> now, () -> 0)),
        () -> now,
        threads);
  }

  private void tick(DeletionScheduler scheduler) {
    scheduler.schedule(List.of(local.group()), () -> Map.of(ID, FILE_SYSTEM));
  }

  private List<Row> garbage() {
    return local.group().rows().scan(RowKeys.garbage(), null, 10);
  }

  @Test
  void small_files_fill_several_batches_in_a_round() {
    addDeletedFiles(4100, 1, 100);
    tick(scheduler(Runnable::run));
    assertThat(garbage()).isEmpty();
    assertThat(rounds).isEqualTo(2);
  }

  @Test
  void large_files_fill_rounds_of_a_bounded_size() {
    addDeletedFiles(2, 1100, 64 << 20);
    tick(scheduler(Runnable::run));
    assertThat(garbage()).isEmpty();
    assertThat(local.group().rows().scan(RowKeys.chunks(ID, 10), null, 1)).isEmpty();
    assertThat(rounds).isEqualTo(3);
  }

  @Test
  void each_round_knows_the_groups_that_the_file_system_has_grown_into() {
    addDeletedFiles(1, 1100, 64 << 20);
    FileSystem grown = FILE_SYSTEM.toBuilder().addPartitionGroups(2).build();
    scheduler(Runnable::run)
        .schedule(List.of(local.group()), () -> Map.of(ID, rounds == 0 ? FILE_SYSTEM : grown));
    assertThat(described).containsExactly(FILE_SYSTEM, grown);
  }

  @Test
  void a_failure_pauses_deletion_for_at_most_a_minute() {
    addDeletedFiles(1, 1, 100);
    DeletionScheduler scheduler = scheduler(Runnable::run);
    storeHangs = true;
    tick(scheduler);
    storeHangs = false;
    tick(scheduler);
    assertThat(garbage()).hasSize(1);
    now += TimeUnit.MINUTES.toNanos(1);
    tick(scheduler);
    assertThat(garbage()).isEmpty();
  }

  @Test
  void a_file_system_occupies_one_thread() {
    List<Runnable> started = new ArrayList<>();
    DeletionScheduler scheduler = scheduler(started::add);
    tick(scheduler);
    tick(scheduler);
    assertThat(started).hasSize(1);
    started.get(0).run();
    tick(scheduler);
    assertThat(started).hasSize(2);
  }

  @Test
  void a_row_that_a_compaction_has_withdrawn_since_the_scan_is_not_collected() {
    addDeletedFiles(1, 1, 100);
    Row scanned = garbage().get(0);
    assertThat(GarbageCollector.isCollectable(local.group(), local.leadership(), scanned)).isTrue();
    ReplicaRowStore store = (ReplicaRowStore) local.group().rows();
    WriteSet withdrawal = new WriteSet(store);
    withdrawal.delete(scanned.key());
    store.write(withdrawal);
    assertThat(GarbageCollector.isCollectable(local.group(), local.leadership(), scanned))
        .isFalse();
  }
}

package io.curvefs.metaserver.gc;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.ReplicaRowStore;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.metaserver.testing.LocalGroup;
import io.curvefs.objectstore.testing.MemoryObjectStore;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Garbage;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InsertInode;
import io.curvefs.proto.Trashed;
import io.curvefs.runtime.time.ClockJumpFilter;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDB;

/**
 * The background work after a large removal costs the same for each file, however many there are.
 */
@Timeout(120)
class ReclamationCostTest {
  private static final int FILES = 4500;
  private static final int FIRST_INODE = 10;
  private static final FileSystem FILE_SYSTEM =
      FileSystem.newBuilder().setId(LocalGroup.FILE_SYSTEM).setTrashSeconds(1).build();

  @TempDir Path directory;
  private LocalGroup local;

  @BeforeEach
  void start() throws Exception {
    local = new LocalGroup(directory.resolve("group"));
  }

  @AfterEach
  void stop() {
    local.close();
  }

  /** Runs steps until none is left, and checks that they emptied a table in one pass. */
  private void assertOnePass(byte[] table, Callable<Boolean> step) throws Exception {
    assertThat(local.group().rows().scan(table, null, FILES + 1)).hasSize(FILES);
    try (RocksDB any = RocksDB.open(directory.resolve("any").toString())) {
      any.setPerfLevel(PerfLevel.ENABLE_COUNT); // of this thread, in all stores
      any.getPerfContext().reset();
      for (int steps = 0; step.call(); steps++) {
        assertThat(steps).isLessThan(FILES);
      }
      long tombstones = any.getPerfContext().getInternalDeleteSkippedCount();
      any.setPerfLevel(PerfLevel.DISABLE);
      assertThat(tombstones).as("tombstones stepped over").isLessThan(100);
    }
    assertThat(local.group().rows().scan(table, null, 1)).isEmpty();
  }

  private void addGarbage() {
    ReplicaRowStore store = (ReplicaRowStore) local.group().rows();
    WriteSet rows = new WriteSet(store);
    for (int i = 0; i < FILES; i++) {
      rows.put(
          RowKeys.garbage(LocalGroup.FILE_SYSTEM, FIRST_INODE + i, 1),
          Garbage.newBuilder().setWholeInode(true));
    }
    store.write(rows);
  }

  @Test
  void garbage_collection_does_not_revisit_collected_rows() throws Exception {
    addGarbage();
    MemoryObjectStore bucket = new MemoryObjectStore();
    GarbageCollector collector =
        new GarbageCollector(
            fileSystem -> bucket,
            new CloneReferenceCheck(Scheduler.SYSTEM, null),
            any -> HoldsReply.getDefaultInstance());
    assertOnePass(
        RowKeys.garbage(), () -> collector.collect(local.group(), local.leadership(), FILE_SYSTEM));
  }

  @Test
  void freeing_blocks_does_not_revisit_freed_files() throws Exception {
    addGarbage();
    DeletedFileBlockReclaimer reclaimer = new DeletedFileBlockReclaimer(Scheduler.SYSTEM);
    assertOnePass(
        RowKeys.garbage(),
        () -> reclaimer.free(local.group(), local.leadership(), LocalGroup.FILE_SYSTEM));
  }

  @Test
  @Tag("extended")
  void trash_expiry_does_not_revisit_purged_items() throws Exception {
    List<Effect.Builder> effects = new ArrayList<>();
    for (int id = FIRST_INODE; id < FIRST_INODE + FILES; id++) {
      Inode.Builder file = Inode.newBuilder().setId(id).setType(FileType.REGULAR).setNlink(1);
      Trashed.Builder longAgo = Trashed.newBuilder().setParent(1).setTime(1000);
      effects.add(Effect.newBuilder().setInsertInode(InsertInode.newBuilder().setInode(file)));
      effects.add(
          Effect.newBuilder()
              .setChangeLinks(
                  ChangeLinks.newBuilder().setInode(id).setDelta(-1).setTrash(longAgo)));
    }
    local.apply(effects.toArray(Effect.Builder[]::new));
    TrashExpiry expiry =
        new TrashExpiry(
            Scheduler.SYSTEM,
            (group, request, deadline) -> new CompletableFuture<>(),
            new ClockJumpFilter(WallClock.SYSTEM, System::nanoTime),
            System::nanoTime);
    assertOnePass(
        RowKeys.trashedTimes(LocalGroup.FILE_SYSTEM),
        () -> expiry.expire(local.group(), local.leadership(), FILE_SYSTEM));
  }
}

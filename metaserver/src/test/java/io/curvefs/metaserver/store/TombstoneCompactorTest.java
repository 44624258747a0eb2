package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDB;

class TombstoneCompactorTest {
  private static final byte[] TABLE = {5};
  private static final int ROWS = 2000;
  private static final int SCANS = (int) (TombstoneCompactor.SKIPS_MIN / ROWS);

  @TempDir Path directory;
  private final SharedRocksDbMemory memory = new SharedRocksDbMemory(64 << 20, 64 << 20);
  private final Queue<Runnable> tasks = new ArrayDeque<>();
  private ReplicaRowStore store;
  private RocksDB counters;
  private int tasksRun;

  @BeforeEach
  void fill() throws Exception {
    counters = RocksDB.open(directory.resolve("any").toString());
    counters.setPerfLevel(PerfLevel.ENABLE_COUNT); // of this thread, in all stores
    store = ReplicaRowStore.open(directory.resolve("rows"), memory, tasks::add, damage -> {});
    WriteSet rows = new WriteSet(store);
    for (int i = 0; i <= ROWS; i++) {
      rows.put(key(i), TABLE);
    }
    store.write(rows);
    store.flush();
  }

  @AfterEach
  void close() {
    store.close();
    counters.close();
    memory.close();
  }

  private static byte[] key(int number) {
    return ByteBuffer.allocate(5).put(TABLE).putInt(number).array();
  }

  private void deleteAllButTheFirst() {
    WriteSet rows = new WriteSet(store);
    for (int i = 1; i <= ROWS; i++) {
      rows.delete(key(i));
    }
    store.write(rows);
  }

  private void list() {
    assertThat(store.scan(TABLE, null, 10)).hasSize(1);
  }

  private long skipsOf(int times, Runnable scan) {
    long skips = 0;
    for (int i = 0; i < times; i++) {
      counters.getPerfContext().reset();
      scan.run();
      skips += counters.getPerfContext().getInternalDeleteSkippedCount();
      for (; !tasks.isEmpty(); tasksRun++) {
        tasks.remove().run();
      }
    }
    return skips;
  }

  @Test
  void scans_of_an_idle_store_stop_skipping_deleted_rows() {
    deleteAllButTheFirst();
    assertThat(skipsOf(3 * SCANS, this::list)).isEqualTo(TombstoneCompactor.SKIPS_MIN);
    assertThat(tasksRun).isOne();
  }

  @Test
  void backward_scans_stop_skipping_flushed_tombstones() {
    deleteAllButTheFirst();
    store.flush();
    assertThat(skipsOf(3 * SCANS, () -> store.lower(TABLE, key(ROWS + 1))))
        .isEqualTo(TombstoneCompactor.SKIPS_MIN);
  }

  @Test
  void a_larger_store_is_rewritten_only_after_more_skips() {
    byte[] large = new byte[10 << 20];
    new Random(1).nextBytes(large);
    store.putAll(List.of(new RowView.Row(new byte[] {1}, large)));
    store.flush();
    deleteAllButTheFirst();
    long due = store.sizeStats().fileBytes() / TombstoneCompactor.BYTES_PER_SKIP;
    assertThat(skipsOf(3 * SCANS, this::list)).isBetween(due, due + ROWS);
  }

  @Test
  void a_snapshot_keeps_its_rows_and_does_not_cause_a_compaction_for_each_scan() {
    try (RowSnapshot snapshot = store.snapshot(false)) {
      deleteAllButTheFirst();
      assertThat(skipsOf(2 * SCANS, this::list)).isEqualTo(2L * SCANS * ROWS);
      assertThat(tasksRun).isEqualTo(2);
      assertThat(snapshot.scan(TABLE, null, 2 * ROWS)).hasSize(ROWS + 1);
    }
    assertThat(skipsOf(3 * SCANS, this::list)).isLessThanOrEqualTo(TombstoneCompactor.SKIPS_MIN);
  }

  @Test
  void a_restore_drops_the_queued_compaction_and_starts_counting_again() throws Exception {
    deleteAllButTheFirst();
    store.checkpoint(directory.resolve("checkpoint"));
    for (int i = 0; i < 2 * SCANS; i++) {
      list();
    }
    assertThat(tasks).hasSize(1);
    store.restore(directory.resolve("checkpoint"));
    assertThat(skipsOf(3 * SCANS, this::list)).isEqualTo(TombstoneCompactor.SKIPS_MIN);
  }
}

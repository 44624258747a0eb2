package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDB;

/** Costs that must not grow with the number of rows. */
@Timeout(120)
class LargeStoreTest {
  private static final int WRITE_BUFFER_MIB = 32;
  private static final byte[] TABLE = {1};

  @TempDir Path directory;
  private final SharedRocksDbMemory resources =
      new SharedRocksDbMemory(64 << 20, WRITE_BUFFER_MIB << 20);
  private final List<ReplicaRowStore> stores = new ArrayList<>();

  @AfterEach
  void close() {
    stores.forEach(ReplicaRowStore::close);
    resources.close();
  }

  private ReplicaRowStore open() throws IOException {
    stores.add(
        ReplicaRowStore.open(directory.resolve("store" + stores.size()), resources, why -> {}));
    return stores.get(stores.size() - 1);
  }

  private static byte[] key(int number) {
    return ByteBuffer.allocate(5).put(TABLE).putInt(number).array();
  }

  /** Writes rows of 1 KiB, 64 at a time. */
  private static void write(ReplicaRowStore store, int mib) {
    for (int first = 0; first < mib << 10; first += 64) {
      WriteSet rows = new WriteSet(store);
      for (int i = first; i < first + 64; i++) {
        rows.put(key(i), new byte[1 << 10]);
      }
      store.write(rows);
    }
  }

  @Test
  void idle_stores_give_up_the_write_buffer_to_a_busy_one() throws Exception {
    ReplicaRowStore idle = open();
    ReplicaRowStore busy = open();
    write(idle, WRITE_BUFFER_MIB / 2 - 2);
    assertThat(idle.sizeStats().fileBytes()).isZero();

    write(busy, WRITE_BUFFER_MIB / 4);

    for (int waits = 0; idle.sizeStats().fileBytes() == 0; waits++) {
      assertThat(waits).as("waits for the flush of the idle store").isLessThan(3000);
      Thread.sleep(10);
    }
    assertThat(busy.sizeStats().fileBytes()).isZero();
  }

  @Test
  void a_scan_stops_at_its_last_row() throws Exception {
    ReplicaRowStore store = open();
    write(store, 1);
    WriteSet removal = new WriteSet(store);
    for (int i = 3; i < 1000; i++) {
      removal.delete(key(i));
    }
    store.write(removal);
    try (RocksDB any = RocksDB.open(directory.resolve("any").toString());
        RowSnapshot snapshot = store.snapshot(false)) {
      any.setPerfLevel(PerfLevel.ENABLE_COUNT); // of this thread, in all stores
      any.getPerfContext().reset();

      assertThat(store.scan(TABLE, null, 3)).hasSize(3);
      assertThat(snapshot.scan(TABLE, null, 100, 2500)).hasSize(3);

      assertThat(any.getPerfContext().getInternalDeleteSkippedCount()).isZero();
      any.setPerfLevel(PerfLevel.DISABLE);
    }
  }
}

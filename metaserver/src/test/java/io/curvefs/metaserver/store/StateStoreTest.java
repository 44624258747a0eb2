package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.PerfLevel;
import org.rocksdb.RocksDB;

class StateStoreTest {
  private static final byte[] KEY = {1, 2};
  private static final byte[] OLD = {3};
  private static final byte[] NEW = {4};

  @TempDir Path directory;

  private final SharedRocksDbMemory resources = new SharedRocksDbMemory(16 << 20, 16 << 20);

  @AfterEach
  void close() {
    resources.close();
  }

  private final List<String> damage = new ArrayList<>();

  private ReplicaRowStore open(Path store) throws IOException {
    return ReplicaRowStore.open(store, resources, damage::add);
  }

  private static void put(ReplicaRowStore store, byte[] value) {
    WriteSet changes = new WriteSet(store);
    changes.put(KEY, value);
    store.write(changes);
  }

  private Path checkpoint(byte[] value) throws IOException {
    Path target = directory.resolve("checkpoint-" + value[0]);
    try (ReplicaRowStore store = open(directory.resolve("source-" + value[0]))) {
      put(store, value);
      store.checkpoint(target);
    }
    return target;
  }

  private static List<Path> filesIn(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    }
  }

  @Test
  void damaged_rows_are_told_of() throws Exception {
    Path source = directory.resolve("source");
    try (ReplicaRowStore store = open(source)) {
      put(store, OLD);
      store.checkpoint(directory.resolve("flushed")); // as a table file
    }
    Path table =
        filesIn(source).stream()
            .filter(f -> f.toString().endsWith(".sst"))
            .findFirst()
            .orElseThrow();
    byte[] bytes = Files.readAllBytes(table);
    bytes[5] ^= 1; // in the first block of rows
    Files.write(table, bytes);
    try (ReplicaRowStore store = open(source)) {
      assertThatThrownBy(() -> store.get(KEY)).isInstanceOf(RowStoreFailedException.class);
      assertThat(damage).singleElement().asString().contains("checksum");
    }
  }

  @Test
  void a_killed_process_leaves_no_unpacked_library_behind() throws Exception {
    assertThat(Files.readAllLines(Path.of("/proc/self/maps")))
        .filteredOn(line -> line.contains("librocksdbjni"))
        .isNotEmpty()
        .allMatch(line -> line.endsWith("(deleted)"));
  }

  @Test
  void a_restored_store_has_the_rows_of_the_checkpoint_and_keeps_them() throws IOException {
    Path state = directory.resolve("state");
    try (ReplicaRowStore store = open(state)) {
      put(store, OLD);
      store.restore(checkpoint(NEW));
      assertThat(store.get(KEY)).isEqualTo(NEW);
    }
    try (ReplicaRowStore store = open(state)) {
      assertThat(store.get(KEY)).isEqualTo(NEW);
    }
  }

  /** A replica that is stopped while it starts may still have the load of its snapshot queued. */
  @Test
  void a_restore_after_the_close_leaves_the_directory_to_its_next_user() throws IOException {
    Path state = directory.resolve("state");
    Path snapshot = checkpoint(NEW);
    ReplicaRowStore closed = open(state);
    put(closed, OLD);
    closed.flush();
    closed.close();

    assertThatThrownBy(() -> closed.restore(snapshot)).hasMessageContaining("closed");
    try (ReplicaRowStore store = open(state)) {
      assertThat(store.get(KEY)).isEqualTo(OLD);
    }
  }

  /** The new files are there in part, with what names them among them if it were not the last. */
  @Test
  void a_store_whose_restore_broke_off_while_copying_is_empty_and_can_be_restored()
      throws IOException {
    Path broken = directory.resolve("broken");
    Path current = broken.resolve("CURRENT");
    Files.createDirectory(broken);
    for (int i = 0; i == 0 || !filesIn(broken).get(0).equals(current); i++) {
      assertThat(i).as("no name comes behind CURRENT").isLessThan(1000);
      Files.deleteIfExists(current);
      for (Path file : filesIn(broken)) {
        Files.delete(file);
      }
      Files.createSymbolicLink(broken.resolve("MANIFEST-" + i), directory.resolve("absent"));
      Files.writeString(current, "MANIFEST-" + i + "\n");
    }
    Path state = directory.resolve("state");
    try (ReplicaRowStore store = open(state)) {
      put(store, OLD);
      assertThatThrownBy(() -> store.restore(broken)).isInstanceOf(IOException.class);
    }

    try (ReplicaRowStore store = open(state)) {
      assertThat(store.get(KEY)).isNull();
      store.restore(checkpoint(NEW));
      assertThat(store.get(KEY)).isEqualTo(NEW);
    }
  }

  /** Whatever else of the old store or the new one is there, without CURRENT it is no store. */
  @Test
  void a_store_whose_restore_was_killed_at_any_step_is_empty_and_can_be_restored()
      throws IOException {
    Path checkpoint = checkpoint(NEW);
    List<Path> others = new ArrayList<>(filesIn(checkpoint(OLD)));
    others.removeIf(file -> file.endsWith("CURRENT"));
    for (int left = 0; left <= others.size(); left++) {
      Path state = Files.createDirectory(directory.resolve("state-" + left));
      for (Path file : others.subList(0, left)) {
        Files.copy(file, state.resolve(file.getFileName().toString()));
      }
      Files.createFile(state.resolve("CURRENT.new"));

      try (ReplicaRowStore store = open(state)) {
        assertThat(store.get(KEY)).isNull();
        store.restore(checkpoint);
        assertThat(store.get(KEY)).isEqualTo(NEW);
      }
    }
  }

  @Test
  void frozen_rows_stay_as_they_were() throws IOException {
    try (ReplicaRowStore store = open(directory.resolve("state"))) {
      put(store, OLD);
      try (RowSnapshot frozen = store.snapshot(false)) {
        put(store, NEW);

        assertThat(frozen.get(KEY)).isEqualTo(OLD);
        assertThat(frozen.scan(KEY, null, 1).get(0).value()).isEqualTo(OLD);
        assertThat(frozen.lower(new byte[] {1}, new byte[] {1, 3}).value()).isEqualTo(OLD);
        assertThat(store.get(KEY)).isEqualTo(NEW);
      }
    }
  }

  @Test
  void frozen_rows_of_a_store_that_was_restored_are_refused() throws IOException {
    try (ReplicaRowStore store = open(directory.resolve("state"))) {
      put(store, OLD);
      try (RowSnapshot frozen = store.snapshot(false)) {
        store.restore(checkpoint(NEW));

        assertThatThrownBy(() -> frozen.get(KEY)).isInstanceOf(IllegalStateException.class);
      }
    }
  }

  @Test
  void the_row_before_a_key_is_found_under_its_prefix_only() throws IOException {
    try (ReplicaRowStore store = open(directory.resolve("state"))) {
      put(store, OLD);

      assertThat(store.lower(new byte[] {1}, new byte[] {1, 9}).key()).isEqualTo(KEY);
      assertThat(store.lower(new byte[] {1}, KEY)).isNull();
      assertThat(store.lower(new byte[] {2}, new byte[] {2, 9})).isNull();
    }
  }

  /** RocksDB keeps the remains of deleted rows, and reads them one by one. */
  @Test
  void rows_under_a_prefix_are_found_without_looking_at_deleted_ones_beyond() throws Exception {
    byte[] asked = {2, 5};
    try (ReplicaRowStore store = open(directory.resolve("state"));
        RocksDB any = RocksDB.open(directory.resolve("any").toString())) {
      for (byte table = 1; table <= 3; table += 2) {
        for (int i = 0; i < 1_000; i++) {
          byte[] key = {table, (byte) (i >> 8), (byte) i};
          WriteSet row = new WriteSet(store);
          row.put(key, NEW);
          store.write(row);
          WriteSet noRow = new WriteSet(store);
          noRow.delete(key);
          store.write(noRow);
        }
      }
      any.setPerfLevel(PerfLevel.ENABLE_COUNT); // of this thread, in all stores
      any.getPerfContext().reset();

      assertThat(store.lower(new byte[] {2}, asked)).isNull();
      assertThat(store.scan(new byte[] {2}, null, 1)).isEmpty();
      assertThat(store.scan(new byte[] {2}, asked, 1)).isEmpty();

      assertThat(any.getPerfContext().getInternalDeleteSkippedCount()).isLessThan(10);
      any.setPerfLevel(PerfLevel.DISABLE);
    }
  }

  @Test
  void what_the_writer_has_read_or_written_is_found_without_rocksdb() throws Exception {
    byte[] absent = {7};
    byte[] deleted = {8};
    Path state = directory.resolve("state");
    try (ReplicaRowStore store = open(state)) {
      put(store, OLD);
    }
    try (ReplicaRowStore store = open(state);
        RocksDB any = RocksDB.open(directory.resolve("any").toString())) {
      assertThat(store.writerView().get(KEY)).isEqualTo(OLD);
      assertThat(store.writerView().get(absent)).isNull();
      WriteSet changes = new WriteSet(store);
      changes.put(deleted, NEW);
      changes.delete(deleted);
      store.write(changes);
      any.setPerfLevel(PerfLevel.ENABLE_COUNT); // of this thread, in all stores
      any.getPerfContext().reset();

      assertThat(store.get(KEY)).isEqualTo(OLD);
      assertThat(store.get(absent)).isNull();
      assertThat(store.get(deleted)).isNull();
      put(store, NEW);
      assertThat(store.get(KEY)).isEqualTo(NEW);

      assertThat(any.getPerfContext().getFromMemtableCount()).isZero();
      any.setPerfLevel(PerfLevel.DISABLE);
    }
  }

  /** One row is too long to be remembered, the other is not. */
  @Test
  void who_has_read_one_new_row_finds_no_old_one() throws Exception {
    int last = 20_000;
    byte[] remembered = {1};
    byte[] longer = {2};
    AtomicInteger written = new AtomicInteger();
    ExecutorService readers = Executors.newFixedThreadPool(3);
    try (ReplicaRowStore store = open(directory.resolve("state"))) {
      write(store, remembered, longer, 0);
      List<Future<?>> reading = new ArrayList<>();
      for (int i = 0; i < 3; i++) {
        byte[] first = i == 0 ? remembered : longer;
        byte[] second = i == 0 ? longer : remembered;
        reading.add(
            readers.submit(
                () -> {
                  int seen = 0;
                  while (seen < last) {
                    int acknowledged = written.get();
                    int one = number(store.get(first));
                    int other = number(store.get(second));
                    assertThat(one).isGreaterThanOrEqualTo(acknowledged);
                    assertThat(other).isGreaterThanOrEqualTo(one);
                    seen = other;
                  }
                }));
      }
      for (int i = 1; i <= last; i++) {
        write(store, remembered, longer, i);
        written.set(i);
        assertThat(number(store.writerView().get(remembered))).isEqualTo(i);
      }
      for (Future<?> reader : reading) {
        reader.get(60, TimeUnit.SECONDS);
      }
    } finally {
      readers.shutdownNow();
    }
  }

  private static void write(ReplicaRowStore store, byte[] remembered, byte[] longer, int number) {
    WriteSet changes = new WriteSet(store);
    changes.put(remembered, ByteBuffer.allocate(4).putInt(number).array());
    changes.put(longer, ByteBuffer.allocate(2048).putInt(number).array());
    store.write(changes);
  }

  private static int number(byte[] value) {
    return ByteBuffer.wrap(value).getInt();
  }
}

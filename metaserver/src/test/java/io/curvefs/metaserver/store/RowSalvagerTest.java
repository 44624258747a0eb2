package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.BlockExtent;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Garbage;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RowSalvagerTest {
  private static final int FS = 1;
  private static final int ROWS = 2000;
  private static final int VALUE_BYTES = 200;

  /** Blocks have 16 KiB. */
  private static final int ROWS_PER_BLOCK_MAX = 85;

  @TempDir Path directory;
  private final SharedRocksDbMemory memory = new SharedRocksDbMemory(8 << 20, 8 << 20);
  private int copies;

  @AfterEach
  void close() {
    memory.close();
  }

  private static byte[] value(long seed) {
    byte[] value = new byte[VALUE_BYTES];
    new Random(seed).nextBytes(value);
    return value;
  }

  /** Adds a table to the store, and returns its file. */
  private Path table(Consumer<WriteSet> change) throws IOException {
    try (ReplicaRowStore store =
        ReplicaRowStore.open(directory.resolve("store"), memory, damage -> {})) {
      WriteSet rows = new WriteSet(store);
      change.accept(rows);
      store.write(rows);
      store.flush();
    }
    return LocalFiles.list(directory.resolve("store")).stream()
        .filter(file -> file.toString().endsWith(".sst"))
        .max(Path::compareTo)
        .orElseThrow();
  }

  private Path inodes() throws IOException {
    return table(
        rows ->
            LongStream.range(0, ROWS).forEach(id -> rows.put(RowKeys.inode(FS, id), value(id))));
  }

  private static void flip(Path file, long offset) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.seek(offset);
      int old = open.read();
      open.seek(offset);
      open.write(old ^ 1);
    }
  }

  private ReplicaRowStore salvage() throws IOException {
    ReplicaRowStore copy =
        ReplicaRowStore.open(directory.resolve("copy" + copies++), memory, damage -> {});
    // The other cache still has sound blocks from writing the tables.
    try (SharedRocksDbMemory cold = new SharedRocksDbMemory(8 << 20, 8 << 20);
        RowSalvager salvager = new RowSalvager(directory.resolve("store"), cold)) {
      salvager.copyTo(copy);
    }
    return copy;
  }

  /** Counts the rows that a lookup finds in the damaged store. */
  private int countReadable(LongFunction<byte[]> key) throws IOException {
    int[] failed = {0};
    try (ReplicaRowStore store =
        ReplicaRowStore.open(directory.resolve("store"), memory, damage -> {})) {
      for (long id = 0; id < ROWS; id++) {
        try {
          assertThat(store.get(key.apply(id))).isNotNull();
        } catch (RowStoreFailedException e) {
          failed[0]++;
        }
      }
    }
    return ROWS - failed[0];
  }

  private static List<Row> all(RowView rows, byte[] prefix) {
    return rows.scan(prefix, null, 2 * ROWS);
  }

  /** The blocks at 17,000 and 34,000 are neighbours, and the one at 410,000 is the last. */
  @ParameterizedTest
  @ValueSource(strings = {"0", "100000", "410000", "17000 34000", "0 100000 300000"})
  void each_flipped_bit_costs_only_the_rows_of_its_block(String offsets) throws IOException {
    Path table = inodes();
    String[] flips = offsets.split(" ");
    for (String offset : flips) {
      flip(table, Long.parseLong(offset));
    }

    try (ReplicaRowStore copy = salvage()) {
      List<Row> rows = all(copy, RowKeys.inodes(FS));
      assertThat(rows.size())
          .isBetween(ROWS - flips.length * ROWS_PER_BLOCK_MAX, ROWS - flips.length);
      assertThat(rows).hasSize(countReadable(RowSalvagerTest::inode));
      assertThat(rows)
          .allMatch(row -> Arrays.equals(row.value(), value(RowKeys.inodeOf(row.key()))));
      assertThat(all(copy, SalvageKeys.marker())).as("the marker, and no doubtful row").hasSize(1);
    }
  }

  /** The index then separates two blocks by a key that lacks only the zeros of the next one. */
  @Test
  void the_row_after_a_damaged_block_survives_if_its_key_ends_with_zeros() throws IOException {
    List<byte[]> keys = LongStream.range(0, ROWS).mapToObj(id -> RowKeys.chunk(FS, id, 0)).toList();
    flip(table(rows -> keys.forEach(key -> rows.put(key, value(RowKeys.inodeOf(key))))), 100_000);

    try (ReplicaRowStore copy = salvage()) {
      assertThat(all(copy, RowKeys.chunks(FS)).size())
          .isLessThan(ROWS)
          .isEqualTo(countReadable(id -> RowKeys.chunk(FS, id, 0)));
    }
  }

  /** The filter, the index, the properties and the footer follow the last block of rows. */
  @Test
  @Tag("extended")
  void a_flipped_bit_near_the_end_of_a_table_gives_no_wrong_row_and_no_unmarked_loss()
      throws IOException {
    Path table =
        table(rows -> LongStream.range(0, 200).forEach(id -> rows.put(inode(id), value(id))));
    Set<Integer> survivors = new HashSet<>();
    for (int back = 1; back < 2000; back += back < 60 ? 6 : 40) {
      flip(table, Files.size(table) - back);
      try (ReplicaRowStore copy = salvage()) {
        List<Row> rows = all(copy, RowKeys.inodes(FS));
        assertThat(rows)
            .allMatch(row -> Arrays.equals(row.value(), value(RowKeys.inodeOf(row.key()))));
        assertThat(rows.size() == 200 || copy.get(SalvageKeys.marker()) != null)
            .as("%d bytes before the end", back)
            .isTrue();
        survivors.add(rows.size());
      }
      flip(table, Files.size(table) - back);
    }
    assertThat(survivors).contains(0, 200);
  }

  private static byte[] inode(long id) {
    return RowKeys.inode(FS, id);
  }

  @Test
  void a_sound_store_is_copied_whole_and_its_removed_rows_stay_removed() throws IOException {
    inodes();
    table(
        rows -> {
          rows.delete(RowKeys.inode(FS, 5));
          rows.put(RowKeys.inode(FS, 6), value(-6));
        });

    try (ReplicaRowStore copy = salvage()) {
      assertThat(all(copy, new byte[0])).hasSize(ROWS - 1);
      assertThat(copy.get(RowKeys.inode(FS, 5))).isNull();
      assertThat(copy.get(RowKeys.inode(FS, 6))).isEqualTo(value(-6));
    }
  }

  @Test
  void a_row_whose_later_version_is_lost_is_doubtful_and_never_frees_or_claims_data()
      throws IOException {
    byte[] garbage = RowKeys.garbage(FS, 7, 1);
    byte[] onVolume = RowKeys.chunk(FS, 8, 0);
    inodes();
    table(
        rows -> {
          rows.put(garbage, Garbage.newBuilder().setWholeInode(true));
          rows.put(onVolume, Chunk.newBuilder().addBlocks(BlockExtent.newBuilder().setCount(1)));
        });
    flip(
        table(
            rows -> {
              rows.put(RowKeys.inode(FS, 6), value(-6));
              rows.delete(garbage);
              rows.delete(onVolume);
            }),
        0);

    try (ReplicaRowStore copy = salvage()) {
      assertThat(all(copy, RowKeys.inodes(FS))).hasSize(ROWS);
      assertThat(copy.get(SalvageKeys.doubtful(FS, 6))).isNotNull();
      assertThat(all(copy, SalvageKeys.marker()))
          .as("a filter rules out the others")
          .hasSizeLessThan(ROWS / 20);
      assertThat(copy.get(garbage)).isNull();
      assertThat(copy.get(onVolume)).isNull();
    }
  }

  @Test
  void a_flipped_bit_in_a_filter_costs_nothing() throws IOException {
    Path table = inodes();
    flip(table, Files.size(table) - 3000); // the filter has 2,500 bytes, and 1,700 follow it

    try (ReplicaRowStore copy = salvage()) {
      assertThat(all(copy, RowKeys.inodes(FS))).hasSize(ROWS);
      assertThat(all(copy, SalvageKeys.marker()).size()).isZero();
    }
    assertThatThrownBy(() -> RocksDbFiles.verifyClosed(directory.resolve("store")))
        .isInstanceOf(DamagedDataException.class);
  }

  @Test
  void a_missing_table_costs_only_its_own_rows() throws IOException {
    inodes();
    Files.delete(table(rows -> rows.put(RowKeys.inode(FS, ROWS), value(0))));

    try (ReplicaRowStore copy = salvage()) {
      assertThat(all(copy, RowKeys.inodes(FS))).hasSize(ROWS);
      assertThat(copy.get(SalvageKeys.marker())).isNotNull();
    }
  }

  @Test
  @Tag("root")
  void a_check_finds_a_flipped_bit_on_the_disk_below_a_cached_table() throws Exception {
    Path image = directory.resolve("image");
    Path store = Files.createDirectory(directory.resolve("store"));
    run("mkfs.ext4", "-q", image.toString(), "16M");
    run("mount", "-o", "loop", image.toString(), store.toString());
    try {
      Files.delete(store.resolve("lost+found"));
      Path table = inodes();
      assertThat(Files.readAllBytes(table)).as("which is now in the page cache").isNotEmpty();
      RocksDbFiles.verifyClosed(store);

      flip(
          image,
          new String(Files.readAllBytes(image), StandardCharsets.ISO_8859_1)
              .indexOf(new String(value(ROWS / 2), StandardCharsets.ISO_8859_1)));

      assertThatThrownBy(() -> RocksDbFiles.verifyClosed(store))
          .isInstanceOf(DamagedDataException.class)
          .hasMessageContaining(table.toString());
    } finally {
      run("umount", store.toString());
    }
  }

  private static void run(String... command) throws IOException, InterruptedException {
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
  }
}

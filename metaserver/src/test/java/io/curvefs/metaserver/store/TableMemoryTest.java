package io.curvefs.metaserver.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.CompactRangeOptions.BottommostLevelCompaction;
import org.rocksdb.CompressionType;
import org.rocksdb.FlushOptions;
import org.rocksdb.Options;
import org.rocksdb.PerfLevel;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.WriteBatch;
import org.rocksdb.WriteOptions;

/** The indexes and filters of RocksDB's tables stay within the block cache. */
@Timeout(120)
class TableMemoryTest {
  private static final int ROWS = 200_000;
  private static final int FILTER_BYTES = ROWS * 10 / 8;
  private static final int LOOKUPS = 2000;
  private static final int WRITE_BUFFER_BYTES = 64 << 20;

  @TempDir Path directory;

  private final SharedRocksDbMemory ample = new SharedRocksDbMemory(64 << 20, WRITE_BUFFER_BYTES);
  private final SharedRocksDbMemory tiny = new SharedRocksDbMemory(64 << 10, WRITE_BUFFER_BYTES);
  private final BloomFilter filter = new BloomFilter(10);

  @AfterEach
  void close() {
    ample.close();
    tiny.close();
    filter.close();
  }

  private Options release08() {
    return new Options()
        .setCreateIfMissing(true)
        .setCompressionType(CompressionType.LZ4_COMPRESSION)
        .setTableFormatConfig(
            new BlockBasedTableConfig().setBlockSize(16 << 10).setFilterPolicy(filter));
  }

  private RocksDB open(Options options) throws RocksDBException {
    return RocksDB.open(options, directory.toString());
  }

  private static byte[] key(long number) {
    return ByteBuffer.allocate(Long.BYTES).putLong(number).array();
  }

  /** Writes one table, whose keys are even numbers. */
  private static void addTable(RocksDB db, int first, int rows, int valueBytes)
      throws RocksDBException {
    try (WriteBatch batch = new WriteBatch();
        WriteOptions noLog = new WriteOptions().setDisableWAL(true);
        FlushOptions wait = new FlushOptions().setWaitForFlush(true)) {
      for (int i = first; i < first + rows; i++) {
        batch.put(key(2L * i), new byte[valueBytes]);
      }
      db.write(noLog, batch);
      db.flush(wait);
    }
  }

  private static long bytesOutsideTheCache(RocksDB db) throws RocksDBException {
    return db.getLongProperty("rocksdb.estimate-table-readers-mem");
  }

  /** Looks up absent keys, as creates do, and returns the bytes that each reads from the files. */
  private static long bytesReadPerLookup(RocksDB db) throws RocksDBException {
    Random random = new Random(1);
    db.setPerfLevel(PerfLevel.ENABLE_COUNT);
    db.getPerfContext().reset();
    for (int i = 0; i < LOOKUPS; i++) {
      assertThat(db.get(key(2L * random.nextInt(ROWS) + 1))).isNull();
    }
    long bytes = db.getPerfContext().getBlockReadByte();
    db.setPerfLevel(PerfLevel.DISABLE);
    return bytes / LOOKUPS;
  }

  @Test
  void the_memory_outside_the_cache_barely_grows_with_the_rows() throws Exception {
    try (Options options = tiny.options();
        RocksDB db = open(options)) {
      addTable(db, 0, ROWS, 8);
      long before = bytesOutsideTheCache(db);
      addTable(db, ROWS, 2 * ROWS, 8);

      assertThat(bytesOutsideTheCache(db) - before).isLessThan(2 * FILTER_BYTES / 40);
    }
  }

  @Test
  void a_lookup_reads_one_partition_if_the_filters_exceed_the_cache() throws Exception {
    try (Options options = tiny.options();
        RocksDB db = open(options)) {
      addTable(db, 0, ROWS, 8);

      assertThat(bytesReadPerLookup(db)).isBetween(1L << 10, 6L << 10);
    }
  }

  @Test
  void blocks_of_rows_do_not_displace_the_filters() throws Exception {
    try (SharedRocksDbMemory memory = new SharedRocksDbMemory(2 << 20, WRITE_BUFFER_BYTES);
        Options options = memory.options()) {
      options.setArenaBlockSize(4 << 10); // an empty memtable would take half of this cache
      try (RocksDB db = open(options)) {
        addTable(db, 0, ROWS, 64);
      }
      try (RocksDB db = open(options);
          ReadOptions read = new ReadOptions();
          RocksIterator rows = db.newIterator(read)) {
        bytesReadPerLookup(db);
        for (rows.seekToFirst(); rows.isValid(); ) {
          rows.next();
        }

        // Only the filter's false positives read a block.
        assertThat(bytesReadPerLookup(db)).isLessThan(FILTER_BYTES / LOOKUPS / 2);
      }
    }
  }

  @Test
  void the_unpartitioned_filters_of_release_0_8_are_not_read_again_and_again() throws Exception {
    try (Options options = release08();
        RocksDB db = open(options)) {
      addTable(db, 0, ROWS, 8);
    }
    try (Options options = tiny.options();
        RocksDB db = open(options)) {
      assertThat(bytesReadPerLookup(db)).isLessThan(200);
      assertThat(bytesOutsideTheCache(db)).isGreaterThan(FILTER_BYTES * 9 / 10);

      try (CompactRangeOptions rewrite =
          new CompactRangeOptions()
              .setBottommostLevelCompaction(BottommostLevelCompaction.kForce)) {
        db.compactRange(db.getDefaultColumnFamily(), null, null, rewrite);
      }
      assertThat(bytesOutsideTheCache(db)).isLessThan(FILTER_BYTES / 20);
    }
  }

  @Test
  void the_options_of_release_0_8_read_partitioned_tables() throws Exception {
    try (Options options = ample.options();
        RocksDB db = open(options)) {
      addTable(db, 0, ROWS, 8);
    }
    try (Options options = release08();
        RocksDB db = open(options)) {
      for (int i = 0; i < ROWS; i += 97) {
        assertThat(db.get(key(2L * i))).hasSize(8);
      }
      bytesReadPerLookup(db);
      assertThat(bytesReadPerLookup(db)).isZero();
    }
  }

  @Test
  void verification_finds_damage_in_every_partition() throws Exception {
    try (Options options = ample.options();
        RocksDB db = open(options)) {
      addTable(db, 0, ROWS / 20, 0);
    }
    RocksDbFiles.verify(directory, bytes -> {});
    Path table;
    try (var files = Files.list(directory)) {
      table = files.filter(file -> file.toString().endsWith(".sst")).findAny().orElseThrow();
    }
    byte[] intact = Files.readAllBytes(table);
    for (int at = 0; at < intact.length - 100; at += 2000) {
      byte[] damaged = intact.clone();
      damaged[at] = (byte) ~damaged[at];
      Files.write(table, damaged);
      assertThatThrownBy(() -> RocksDbFiles.verify(directory, bytes -> {}), "byte %d", at)
          .isInstanceOf(DamagedDataException.class);
    }
  }
}

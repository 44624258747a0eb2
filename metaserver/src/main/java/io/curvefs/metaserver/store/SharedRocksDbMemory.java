package io.curvefs.metaserver.store;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.Cache;
import org.rocksdb.CompressionType;
import org.rocksdb.Env;
import org.rocksdb.IndexType;
import org.rocksdb.LRUCache;
import org.rocksdb.NativeLibraryLoader;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.WriteBufferManager;

/**
 * Memory shared by all stores of a process. Thread-safe. Close it only after all stores are closed.
 *
 * <p>The indexes and Bloom filters of the tables are partitioned, and RocksDB always reads
 * partitions through the block cache. If they do not fit, a lookup reads a few more small blocks.
 * Only their top levels, about a hundredth of their size, stay outside the cache.
 *
 * <p>{@code cache_index_and_filter_blocks} must stay off. It would also move the unpartitioned
 * filters of tables from release 0.8 into the cache, where every miss would read megabytes. Level 0
 * is not pinned, because a table stays pinned when it moves to another level without being
 * rewritten.
 */
public final class SharedRocksDbMemory implements AutoCloseable {
  private static final int BLOCK_BYTES = 16 << 10;
  private static final int BLOOM_BITS_PER_KEY = 10;
  private static final int BACKGROUND_JOBS = 2;
  private static final int PARTITION_BYTES = 4 << 10;
  private static final int AUTOMATIC_SHARD_BITS = -1;

  /** The part of the cache in which blocks of rows cannot displace indexes and filters. */
  private static final double HIGH_PRIORITY_SHARE = 0.75;

  /** Enough for the rows of the entries between two flushes. */
  private static final int MEMTABLE_FILTER_BYTES = 32 << 10;

  /** Number of RocksDB info log files kept per store. */
  public static final int LOG_FILES_KEPT = 2;

  public static final long LOG_FILE_BYTES_MAX = 16L << 20;

  static {
    loadLibrary();
  }

  private final Cache blockCache;
  private final WriteBufferManager writeBuffers;
  private final FlushPolicy flushPolicy;
  private final RowCache rowCache = new RowCache();
  private final BloomFilter bloomFilter = new BloomFilter(BLOOM_BITS_PER_KEY);

  /**
   * Creates the shared caches.
   *
   * @param blockCacheBytes the limit for rows, indexes and filters read from disk, across all
   *     stores
   * @param writeBufferBytes the limit for unflushed rows, across all stores
   */
  public SharedRocksDbMemory(long blockCacheBytes, long writeBufferBytes) {
    blockCache =
        new LRUCache(
            blockCacheBytes,
            AUTOMATIC_SHARD_BITS,
            /* strictCapacityLimit= */ false,
            HIGH_PRIORITY_SHARE);
    writeBuffers = new WriteBufferManager(writeBufferBytes, blockCache);
    flushPolicy = new FlushPolicy(writeBufferBytes / 2); // the rest is for flushes in progress
  }

  /**
   * Loads the native library and deletes its file immediately. RocksDB unpacks the library (16 MiB)
   * for each process and deletes it only on exit, so a killed process would leak the file.
   */
  private static void loadLibrary() {
    try {
      Path unpacked = Files.createTempDirectory("curvefs-rocksdb-");
      try {
        NativeLibraryLoader.getInstance().loadLibrary(unpacked.toString());
      } finally {
        LocalFiles.deleteTree(unpacked);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(
          "cannot unpack the RocksDB library (16 MiB) into "
              + System.getProperty("java.io.tmpdir")
              + ": free up space there, or set CURVEFS_JAVA_FLAGS=-Djava.io.tmpdir=DIR",
          e);
    }
    RocksDB.loadLibrary(); // finds the library already loaded
  }

  Options options() {
    Options options = new Options();
    options.setCreateIfMissing(true);
    options.setWriteBufferManager(writeBuffers);
    options.setAllowConcurrentMemtableWrite(false); // a store has one writer
    options.setMemtableWholeKeyFiltering(true);
    options.setMemtablePrefixBloomSizeRatio(
        (double) MEMTABLE_FILTER_BYTES / options.writeBufferSize());
    options.setEnv(Env.getDefault());
    options.setMaxBackgroundJobs(BACKGROUND_JOBS);
    options.setCompressionType(CompressionType.LZ4_COMPRESSION);
    options.setKeepLogFileNum(LOG_FILES_KEPT);
    options.setMaxLogFileSize(LOG_FILE_BYTES_MAX);
    options.setTableFormatConfig(
        new BlockBasedTableConfig()
            .setBlockCache(blockCache)
            .setBlockSize(BLOCK_BYTES)
            .setFilterPolicy(bloomFilter)
            .setIndexType(IndexType.kTwoLevelIndexSearch)
            .setPartitionFilters(true)
            .setMetadataBlockSize(PARTITION_BYTES)
            .setCacheIndexAndFilterBlocksWithHighPriority(true));
    return options;
  }

  FlushPolicy flushPolicy() {
    return flushPolicy;
  }

  RowCache rowCache() {
    return rowCache;
  }

  /**
   * Returns the block cache's usage in bytes, including the unflushed rows that are charged to it.
   */
  public long blockCacheBytes() {
    return blockCache.getUsage();
  }

  @Override
  public void close() {
    bloomFilter.close();
    writeBuffers.close();
    blockCache.close();
  }
}

package io.curvefs.metaserver.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.ReentrantLock;
import org.rocksdb.CompactRangeOptions;
import org.rocksdb.CompactRangeOptions.BottommostLevelCompaction;
import org.rocksdb.Range;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SizeApproximationFlag;
import org.rocksdb.Slice;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compacts the key ranges in which scans step over deleted rows. RocksDB itself drops tombstones
 * only when later writes push them to the last level. Thread-safe.
 *
 * <p>A range is compacted once its scans have wasted about as much work as the compaction takes.
 * That bounds both the total cost of a removal to later scans, and the bytes rewritten for each
 * skipped row, even while a snapshot keeps the tombstones.
 */
final class TombstoneCompactor implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(TombstoneCompactor.class);

  /** Fewer tombstones cost a scan about as much as opening its iterator. */
  private static final int SKIPS_PER_SCAN_MIN = 32;

  /** The fixed cost of a flush and a compaction, in skipped rows. */
  static final long SKIPS_MIN = 100_000;

  /** The bytes that a compaction rewrites in about the time that a scan takes to skip a row. */
  static final int BYTES_PER_SKIP = 64;

  /** An estimate of the data outside a range that shares files with it, over all levels. */
  private static final long OVERLAP_BYTES = 1L << 30;

  private final RocksDB db;
  private final Executor executor;

  /** Held while a task uses the database. Taken before the monitor. */
  private final ReentrantLock running = new ReentrantLock();

  private final CompactRangeOptions options = new CompactRangeOptions();
  private volatile boolean closed;

  /** By table byte, or -1 for scans of all tables. Each has at most one task. */
  @GuardedBy("this")
  private final Map<Integer, SkippedRange> ranges = new HashMap<>();

  /** Covers the prefixes in one table whose scans have skipped rows. Guarded by the compactor. */
  private static final class SkippedRange {
    byte[] first = {(byte) 0xff};
    byte[] end = {};
    long skips;
    long skipsDue = SKIPS_MIN;
  }

  TombstoneCompactor(RocksDB db, Executor executor) {
    this.db = db;
    this.executor = executor;
    options.setExclusiveManualCompaction(false);
    // a file can reach the last level with its tombstones, by a move or under a snapshot
    options.setBottommostLevelCompaction(BottommostLevelCompaction.kForceOptimized);
    options.setCanceled(false); // creates the flag that a running compaction polls
  }

  /** Records the tombstones that one scan has stepped over. Never waits for a compaction. */
  void recordScan(byte[] prefix, long skips) {
    if (skips < SKIPS_PER_SCAN_MIN) {
      return;
    }
    int table = prefix.length == 0 ? -1 : Byte.toUnsignedInt(prefix[0]);
    byte[] end = RowKeys.prefixEnd(prefix);
    SkippedRange range;
    synchronized (this) {
      range = ranges.computeIfAbsent(table, absent -> new SkippedRange());
      if (Arrays.compareUnsigned(prefix, range.first) < 0) {
        range.first = prefix.clone();
      }
      if (Arrays.compareUnsigned(end, range.end) > 0) {
        range.end = end;
      }
      range.skips += skips;
      if (range.skips < range.skipsDue) {
        return;
      }
      range.skipsDue = Long.MAX_VALUE;
    }
    executor.execute(() -> run(table, range));
  }

  private void run(int table, SkippedRange range) {
    running.lock();
    try {
      if (closed || !compactIfDue(range)) {
        return;
      }
    } catch (RocksDBException e) {
      if (!closed) {
        log.warn("cannot compact deleted rows in {}: {}", db.getName(), e.getMessage());
      }
    } finally {
      running.unlock();
    }
    synchronized (this) {
      ranges.remove(table);
    }
  }

  private boolean compactIfDue(SkippedRange range) throws RocksDBException {
    byte[] first;
    byte[] end;
    synchronized (this) {
      first = range.first;
      end = range.end;
    }
    long skipsDue = bytesToRewrite(first, end) / BYTES_PER_SKIP;
    synchronized (this) {
      if (range.skips < skipsDue) {
        range.skipsDue = skipsDue;
        return false;
      }
    }
    db.compactRange(null, first, end, options); // flushes first
    return true;
  }

  private long bytesToRewrite(byte[] first, byte[] end) throws RocksDBException {
    try (Slice from = new Slice(first);
        Slice to = new Slice(end)) {
      long[] inRange =
          db.getApproximateSizes(List.of(new Range(from, to)), SizeApproximationFlag.INCLUDE_FILES);
      return Math.min(
          db.getLongProperty("rocksdb.live-sst-files-size"), inRange[0] + OVERLAP_BYTES);
    }
  }

  /** Cancels a running compaction and waits for it. Call it once, before the database closes. */
  @Override
  public void close() {
    closed = true;
    options.setCanceled(true);
    running.lock();
    try {
      options.close();
    } finally {
      running.unlock();
    }
  }
}

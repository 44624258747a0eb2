package io.curvefs.metaserver.store;

import io.curvefs.metaserver.store.RowView.Row;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.PerfContext;
import org.rocksdb.PerfLevel;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;
import org.rocksdb.Slice;

/**
 * Reads the rows whose keys start with a prefix. Sets iterator bounds, because RocksDB would
 * otherwise step through possibly thousands of tombstones until it finds a live row. Not
 * thread-safe.
 */
final class RowPrefixScanner implements AutoCloseable {
  private final Slice first;
  private final Slice end;
  private final ReadOptions options;
  private final RocksIterator rows;
  private final byte[] prefix;
  private final TombstoneCompactor compactor;

  /** The counters of the calling thread. */
  private final PerfContext counters;

  private final long skipsBefore;

  /**
   * Opens an iterator over the prefix.
   *
   * @param baseOptions the read options to copy; the bounds are added
   */
  RowPrefixScanner(
      RocksDB db, ReadOptions baseOptions, byte[] prefix, TombstoneCompactor compactor) {
    this.prefix = prefix;
    this.compactor = compactor;
    db.setPerfLevel(PerfLevel.ENABLE_COUNT);
    counters = db.getPerfContext();
    skipsBefore = counters.getInternalDeleteSkippedCount();
    first = new Slice(prefix);
    end = new Slice(RowKeys.prefixEnd(prefix));
    options = new ReadOptions(baseOptions).setIterateLowerBound(first).setIterateUpperBound(end);
    rows = db.newIterator(options);
  }

  /** See {@link RowSnapshot#scan(byte[], byte[], int, long)}. */
  List<Row> scan(byte @Nullable [] after, int limit, long bytesMax) throws RocksDBException {
    if (after == null) {
      rows.seekToFirst();
    } else {
      rows.seek(after);
      if (rows.isValid() && Arrays.equals(rows.key(), after)) {
        rows.next();
      }
    }
    List<Row> found = new ArrayList<>();
    long bytes = 0;
    while (found.size() < limit && rows.isValid()) {
      Row row = new Row(rows.key(), rows.value());
      found.add(row);
      bytes += row.key().length + row.value().length;
      if (found.size() == limit || bytes >= bytesMax) {
        break; // many tombstones may lie before the next row
      }
      rows.next();
    }
    rows.status();
    return found;
  }

  /** See {@link RowView#lower}. */
  @Nullable Row lower(byte[] key) throws RocksDBException {
    rows.seekForPrev(key);
    if (rows.isValid() && Arrays.equals(rows.key(), key)) {
      rows.prev();
    }
    rows.status();
    return rows.isValid() ? new Row(rows.key(), rows.value()) : null;
  }

  @Override
  public void close() {
    rows.close();
    options.close();
    end.close();
    first.close();
    compactor.recordScan(prefix, counters.getInternalDeleteSkippedCount() - skipsBefore);
  }
}

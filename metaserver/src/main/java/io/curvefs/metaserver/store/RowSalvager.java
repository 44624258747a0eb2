package io.curvefs.metaserver.store;

import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Chunk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.LiveFileMetaData;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;

/**
 * Copies the rows that pass their checksums out of a damaged store, whose files do not change.
 *
 * <p>A row is <i>doubtful</i> if a damaged block may have held a later version of it, or its
 * removal. Such a row is copied only if it is a part of a file, and never if it could cause a
 * deletion or denote blocks of a volume, which may belong to another file by now. The copy records
 * what is doubtful in {@link SalvageKeys}. Not thread-safe.
 */
public final class RowSalvager implements AutoCloseable {
  private static final int OPEN_FILES_MAX = 256;
  private static final int BATCH_ROWS = 1000;
  private static final byte[] EMPTY_VALUE = {};

  private static final Comparator<LiveFileMetaData> OLDEST_FIRST =
      Comparator.comparingInt(LiveFileMetaData::level)
          .reversed()
          .thenComparingLong(LiveFileMetaData::largestSeqno);

  private final Path directory;
  private final Options options;
  private final RocksDB db;

  /** The same store without its Bloom filters, whose damage fails every lookup in their table. */
  private final RocksDB unfiltered;

  private final List<Row> batch = new ArrayList<>();
  private boolean isComplete = true;

  /**
   * @throws DamagedDataException if not even the list of the store's tables is readable
   */
  public RowSalvager(Path directory, SharedRocksDbMemory memory) throws IOException {
    this.directory = directory;
    // With these settings, a table that cannot be opened fails only the reads that need it.
    this.options = memory.options().setParanoidChecks(false).setMaxOpenFiles(OPEN_FILES_MAX);
    RocksDB filtered = null;
    try {
      filtered = RocksDB.openReadOnly(options, directory.toString());
      options.setTableFormatConfig(new BlockBasedTableConfig());
      this.unfiltered = RocksDB.openReadOnly(options, directory.toString());
      this.db = filtered;
    } catch (RocksDBException e) {
      if (filtered != null) {
        filtered.close();
      }
      options.close();
      throw RocksDbFiles.failure("cannot open " + directory, e);
    }
  }

  /** Tries the filters first, because they can rule out that a damaged block has the row. */
  private byte @Nullable [] get(byte[] key) throws RocksDBException {
    try {
      return db.get(key);
    } catch (RocksDBException e) {
      return unfiltered.get(key);
    }
  }

  /** Returns the index of the last entry that the rows include, or 0 if that row is damaged. */
  public long appliedIndex() {
    try {
      byte[] stored = get(RowKeys.appliedIndex());
      return stored == null ? 0 : ByteBuffer.wrap(stored).getLong();
    } catch (RocksDBException e) {
      return 0;
    }
  }

  /** Fills an empty store, and gives it {@link SalvageKeys#marker} unless nothing is missing. */
  public void copyTo(ReplicaRowStore copy) throws IOException {
    for (LiveFileMetaData table :
        db.getLiveFilesMetaData().stream().sorted(OLDEST_FIRST).toList()) {
      boolean wasRead =
          DamagedTableReader.forEachRow(
              RocksDbFiles.pathOf(table, directory),
              row -> {
                add(row);
                if (batch.size() >= BATCH_ROWS) {
                  flush(copy);
                }
              });
      isComplete &= wasRead;
    }
    if (!isComplete) {
      batch.add(new Row(SalvageKeys.marker(), EMPTY_VALUE));
    }
    flush(copy);
  }

  private void flush(ReplicaRowStore copy) {
    copy.putAll(batch);
    batch.clear();
  }

  private void add(Row found) {
    try {
      byte[] current = get(found.key());
      if (current != null) {
        batch.add(new Row(found.key(), current));
      }
    } catch (RocksDBException e) {
      if (!RocksDbFiles.isDamage(e)) {
        throw new RowStoreFailedException(directory, e);
      }
      isComplete = false;
      if (isHarmlessIfOutdated(found)) {
        batch.add(found); // a later table replaces it
        if (found.key()[0] != RowKeys.PARTITION) {
          batch.add(
              new Row(
                  SalvageKeys.doubtful(
                      RowKeys.fileSystemOf(found.key()), RowKeys.inodeOf(found.key())),
                  EMPTY_VALUE));
        }
      }
    }
  }

  private static boolean isHarmlessIfOutdated(Row row) {
    return switch (row.key()[0]) {
      case RowKeys.INODE, RowKeys.DENTRY, RowKeys.XATTR, RowKeys.INLINE_BLOCK, RowKeys.PARTITION ->
          true;
      case RowKeys.CHUNK -> row.parse(Chunk.parser()).getBlocksCount() == 0;
      default -> false;
    };
  }

  @Override
  public void close() {
    unfiltered.close();
    db.close();
    options.close();
  }
}

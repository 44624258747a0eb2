package io.curvefs.metaserver.raft;

import io.curvefs.id.RaftGroupId;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.rocksdb.ColumnFamilyDescriptor;
import org.rocksdb.ColumnFamilyHandle;
import org.rocksdb.DBOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.RocksIterator;

/**
 * Read-only access to one group's log in the format of earlier versions, a RocksDB written by
 * JRaft. Entries are keyed by index. Configuration entries and the log's first index are in a
 * separate column family.
 */
final class LegacyRaftLog implements AutoCloseable {
  private static final byte[] CONFIGURATION = "Configuration".getBytes(StandardCharsets.UTF_8);
  private static final byte[] FIRST = "meta/firstLogIndex".getBytes(StandardCharsets.UTF_8);
  private static final int BATCH_BYTES = 4 << 20;

  private final DBOptions options = new DBOptions();
  private final List<ColumnFamilyHandle> families = new ArrayList<>();
  private final RocksDB db;

  private LegacyRaftLog(Path directory) throws RocksDBException {
    db =
        RocksDB.openReadOnly(
            options,
            directory.toString(),
            List.of(
                new ColumnFamilyDescriptor(RocksDB.DEFAULT_COLUMN_FAMILY),
                new ColumnFamilyDescriptor(CONFIGURATION)),
            families);
  }

  /**
   * Copies a log into the shared log store.
   *
   * @return the log's number in that store
   */
  static int copy(Path directory, RaftGroupId group, SharedRaftLogStore store) throws IOException {
    try (LegacyRaftLog former = new LegacyRaftLog(directory)) {
      return former.copy(group, store);
    } catch (RocksDBException e) {
      throw new RaftLogLostException(
          "cannot read the Raft log " + directory + ": " + e.getMessage(), e);
    }
  }

  private int copy(RaftGroupId group, SharedRaftLogStore store)
      throws RocksDBException, IOException {
    Set<Long> configurations = configurations();
    try (RocksIterator entries = db.newIterator(families.get(0))) {
      long first = first(entries);
      int number = store.create(new RaftLogHeader(group, first));
      List<SharedRaftLogStore.Entry> batch = new ArrayList<>();
      int bytes = 0;
      for (entries.seek(key(first)); entries.isValid(); entries.next()) {
        long index = index(entries.key());
        byte[] content = entries.value();
        batch.add(new SharedRaftLogStore.Entry(index, content, configurations.contains(index)));
        bytes += content.length;
        if (bytes >= BATCH_BYTES) {
          store.append(number, batch);
          batch.clear();
          bytes = 0;
        }
      }
      entries.status();
      store.append(number, batch);
      return number;
    }
  }

  private Set<Long> configurations() throws RocksDBException {
    Set<Long> indexes = new HashSet<>();
    try (RocksIterator rows = db.newIterator(families.get(1))) {
      for (rows.seekToFirst(); rows.isValid(); rows.next()) {
        if (rows.key().length == Long.BYTES) {
          indexes.add(index(rows.key()));
        }
      }
      rows.status();
    }
    return indexes;
  }

  /**
   * Returns the log's first index, which is stored explicitly only once the log has been truncated.
   */
  private long first(RocksIterator entries) throws RocksDBException {
    byte[] stored = db.get(families.get(1), FIRST);
    if (stored != null) {
      return index(stored);
    }
    entries.seekToFirst();
    return entries.isValid() ? index(entries.key()) : 1;
  }

  private static byte[] key(long index) {
    return ByteBuffer.allocate(Long.BYTES).putLong(index).array();
  }

  private static long index(byte[] key) {
    return ByteBuffer.wrap(key).getLong();
  }

  @Override
  public void close() {
    families.forEach(ColumnFamilyHandle::close);
    db.close();
    options.close();
  }
}

package io.curvefs.metaserver.raft;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.store.DamagedDataException;
import io.curvefs.metaserver.store.RocksDbFiles;
import io.curvefs.runtime.io.Checksums;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.WALRecoveryMode;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records how far the Raft logs are known to be durable, in the file {@code SYNCED} beside them.
 * Without it, a log that a disk has shortened would look like one whose last write a power cut has
 * interrupted. The interrupted write was never acknowledged and may be dropped, but the others
 * were.
 *
 * <p>Invariant: <b>the recorded position is never ahead of what RocksDB has fsynced.</b> It is
 * written after each fsync, but is itself fsynced only every second, so that it costs a write no
 * latency. Thread-safe.
 */
final class SyncedLogPosition implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(SyncedLogPosition.class);
  private static final String FILE = "SYNCED";
  private static final String MANIFEST = "MANIFEST-";
  private static final int BYTES = 3 * Long.BYTES + Integer.BYTES;

  /** A channel would be closed by the interrupt of any one writer. */
  private final RandomAccessFile file;

  @GuardedBy("this")
  private Position written = new Position(0, 0, 0);

  private volatile Position synced = new Position(0, 0, 0);

  /**
   * @param sequence RocksDB's sequence number of the last durable write
   * @param manifest the number of RocksDB's manifest, which lists the tables
   */
  private record Position(long sequence, long manifest, long manifestBytes) {
    byte[] encode() {
      ByteBuffer bytes =
          ByteBuffer.allocate(BYTES).putLong(sequence).putLong(manifest).putLong(manifestBytes);
      return bytes.putInt(Checksums.crc32c(bytes.duplicate().flip())).array();
    }
  }

  /** Starts recording for a store that has passed {@link #verify} and is now open. */
  SyncedLogPosition(Path directory, RocksDB db) throws IOException, RocksDBException {
    Position before = read(directory);
    if (before != null) {
      requireReached(directory, before, db.getLatestSequenceNumber());
    }
    file = new RandomAccessFile(directory.resolve(FILE).toFile(), "rw");
    sync(db);
    LocalFiles.force(directory);
  }

  /** Returns null if the file is damaged or absent, as in a directory of release 0.8. */
  private static @Nullable Position read(Path directory) throws IOException {
    Path path = directory.resolve(FILE);
    if (!Files.exists(path) || Files.size(path) != BYTES) {
      return null;
    }
    ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(path));
    Position position = new Position(bytes.getLong(), bytes.getLong(), bytes.getLong());
    return ByteBuffer.wrap(position.encode()).equals(bytes.rewind()) ? position : null;
  }

  /**
   * Checks that opening the store will lose no acknowledged write. Changes no file.
   *
   * @throws DamagedDataException if it would
   */
  static void verify(Path directory) throws IOException {
    Position position = read(directory);
    if (!Files.exists(directory.resolve("CURRENT"))) {
      if (Files.exists(directory.resolve(FILE))) {
        throw new DamagedDataException(directory.resolve("CURRENT") + " is missing");
      }
      return;
    }
    long end;
    try {
      end = endAfterRecovery(directory, WALRecoveryMode.AbsoluteConsistency);
    } catch (DamagedDataException defect) {
      // Without a position, only an incomplete last record is certain to be an interrupted write.
      end =
          endAfterRecovery(
              directory,
              position == null
                  ? WALRecoveryMode.TolerateCorruptedTailRecords
                  : WALRecoveryMode.PointInTimeRecovery);
      // A write starts only after the previous one is durable, so only the last one can be torn.
      if ((position != null && end < position.sequence)
          || endAfterRecovery(directory, WALRecoveryMode.SkipAnyCorruptedRecords) > end) {
        throw defect;
      }
      log.warn(
          "the last write to the Raft logs in {} is incomplete, as after a power cut. It was never acknowledged, and is dropped",
          directory);
    }
    if (position != null) {
      requireReached(directory, position, end);
      Path manifest = directory.resolve("%s%06d".formatted(MANIFEST, position.manifest));
      if (Files.exists(manifest) && Files.size(manifest) < position.manifestBytes) {
        throw new DamagedDataException(manifest + " has lost its end");
      }
    }
  }

  private static long endAfterRecovery(Path directory, WALRecoveryMode mode) throws IOException {
    try (Options options = new Options().setWalRecoveryMode(mode);
        RocksDB db = RocksDB.openReadOnly(options, directory.toString())) {
      return db.getLatestSequenceNumber();
    } catch (RocksDBException e) {
      throw RocksDbFiles.failure("cannot read the Raft logs in " + directory, e);
    }
  }

  private static void requireReached(Path directory, Position position, long end)
      throws DamagedDataException {
    if (end < position.sequence) {
      throw new DamagedDataException(
          "the Raft logs in %s have lost their last %d records, which were acknowledged"
              .formatted(directory, position.sequence - end));
    }
  }

  /** Records that all writes up to a sequence number are durable. */
  synchronized void advance(long sequence) throws IOException {
    write(new Position(sequence, written.manifest, written.manifestBytes));
  }

  /** Records the size of the manifest too, and makes the position durable. */
  void sync(RocksDB db) throws IOException, RocksDBException {
    RocksDB.LiveFiles live = db.getLiveFiles(/* flushMemtable= */ false);
    long manifest =
        live.files.stream()
            .filter(name -> name.contains(MANIFEST))
            .mapToLong(name -> Long.parseLong(name.substring(name.lastIndexOf('-') + 1)))
            .findFirst()
            .orElse(0);
    Position now =
        write(new Position(db.getLatestSequenceNumber(), manifest, live.manifestFileSize));
    if (!now.equals(synced)) {
      file.getFD().sync();
      synced = now;
    }
  }

  @CanIgnoreReturnValue
  private synchronized Position write(Position next) throws IOException {
    if (next.sequence >= written.sequence && !next.equals(written)) {
      file.seek(0);
      file.write(next.encode());
      written = next;
    }
    return written;
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}

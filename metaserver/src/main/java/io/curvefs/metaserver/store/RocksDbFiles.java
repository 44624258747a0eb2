package io.curvefs.metaserver.store;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongConsumer;
import org.rocksdb.BlockBasedTableConfig;
import org.rocksdb.BloomFilter;
import org.rocksdb.LiveFileMetaData;
import org.rocksdb.Options;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileReader;
import org.rocksdb.Status;

/** Verifies the files of a RocksDB store, and tells damage from other failures of RocksDB. */
public final class RocksDbFiles {
  /** Keeps RocksDB from loading the indexes and filters of all tables into memory. */
  private static final int OPEN_FILES_MAX = 20;

  private RocksDbFiles() {}

  /** Whether a failure shows that a file is corrupt, missing or unreadable. */
  public static boolean isDamage(RocksDBException failure) {
    Status status = failure.getStatus();
    String message = String.valueOf(failure.getMessage());
    return (status != null && status.getCode() == Status.Code.Corruption)
        || message.contains("No such file")
        || DamageMarker.isReadError(message);
  }

  /** Converts a failure to a {@link DamagedDataException} if it shows damage. */
  public static IOException failure(String subject, RocksDBException cause) {
    String message = subject + ": " + cause.getMessage();
    return isDamage(cause)
        ? new DamagedDataException(message, cause)
        : new IOException(message, cause);
  }

  /**
   * Checks that a checkpoint's manifest lists exactly its tables, without reading their rows. A
   * truncated manifest would otherwise open without an error, with the rows of an earlier time.
   */
  public static void verifyManifest(Path checkpoint) throws IOException {
    Set<Path> unlisted = tables(checkpoint);
    for (LiveFileMetaData listed : listedTables(checkpoint)) {
      Path table = pathOf(listed, checkpoint);
      if (!unlisted.remove(table) || Files.size(table) != listed.size()) {
        throw new DamagedDataException(table + " is missing or has the wrong size");
      }
    }
    if (!unlisted.isEmpty()) {
      throw new DamagedDataException("the manifest in " + checkpoint + " omits " + unlisted);
    }
  }

  /**
   * Checks the manifest of a checkpoint, and the checksum of every block in its tables.
   *
   * @param onRead gets the size of each verified table. It may pause, or throw to cancel
   */
  public static void verify(Path checkpoint, LongConsumer onRead) throws IOException {
    verifyManifest(checkpoint);
    for (Path table : tables(checkpoint)) {
      verifyTable(table);
      onRead.accept(Files.size(table));
    }
  }

  /**
   * Checks every block in the tables of a store that is closed. Unlike a checkpoint, it may have
   * leftover tables, which are ignored. Changes no file.
   */
  public static void verifyClosed(Path store) throws IOException {
    for (LiveFileMetaData listed : listedTables(store)) {
      verifyTable(pathOf(listed, store));
    }
  }

  private static List<LiveFileMetaData> listedTables(Path store) throws IOException {
    if (!Files.exists(store.resolve("CURRENT"))) {
      throw new DamagedDataException(store.resolve("CURRENT") + " is missing");
    }
    try (Options options = new Options().setMaxOpenFiles(OPEN_FILES_MAX);
        RocksDB db = RocksDB.openReadOnly(options, store.toString())) {
      return db.getLiveFilesMetaData();
    } catch (RocksDBException e) {
      throw failure("cannot open " + store, e);
    }
  }

  static Path pathOf(LiveFileMetaData table, Path store) {
    return store.resolve(Path.of(table.fileName()).getFileName());
  }

  /** Reads the disk itself, because the page cache may have a sound copy of a damaged block. */
  private static void verifyTable(Path table) throws IOException {
    // verifyChecksum() skips the partitions of a filter. With a filter policy, open() reads them.
    try (BloomFilter filter = new BloomFilter();
        Options options =
            new Options()
                .setUseDirectReads(allowsDirectReads(table))
                .setTableFormatConfig(new BlockBasedTableConfig().setFilterPolicy(filter));
        SstFileReader reader = new SstFileReader(options)) {
      reader.open(table.toString());
      reader.verifyChecksum();
    } catch (RocksDBException e) {
      throw failure("cannot verify " + table, e);
    }
  }

  /** Some file systems, such as tmpfs before Linux 6.6, reject O_DIRECT. */
  private static boolean allowsDirectReads(Path file) {
    try {
      FileChannel.open(file, LocalFiles.DIRECT).close();
      return true;
    } catch (IOException | UnsupportedOperationException e) {
      return false;
    }
  }

  /**
   * Replaces the hard links among a checkpoint's tables with copies, so that one bad block cannot
   * damage both the checkpoint and its store.
   */
  public static void unshare(Path checkpoint) throws IOException {
    Path copy = checkpoint.resolve("table.new");
    for (Path table : tables(checkpoint)) {
      if ((int) Files.getAttribute(table, "unix:nlink") > 1) {
        Files.copy(table, copy, StandardCopyOption.REPLACE_EXISTING);
        LocalFiles.publish(copy, table);
      }
    }
  }

  private static Set<Path> tables(Path checkpoint) throws IOException {
    Set<Path> tables = new HashSet<>(LocalFiles.list(checkpoint));
    tables.removeIf(file -> !file.toString().endsWith(".sst"));
    return tables;
  }
}

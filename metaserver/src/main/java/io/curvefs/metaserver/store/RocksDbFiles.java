package io.curvefs.metaserver.store;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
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

/** Verifies the files of a RocksDB checkpoint, and tells damage from other failures of RocksDB. */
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
        || message.contains("Input/output error");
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
    if (!Files.exists(checkpoint.resolve("CURRENT"))) {
      throw new DamagedDataException(checkpoint.resolve("CURRENT") + " is missing");
    }
    try (Options options = new Options().setMaxOpenFiles(OPEN_FILES_MAX);
        RocksDB db = RocksDB.openReadOnly(options, checkpoint.toString())) {
      for (LiveFileMetaData listed : db.getLiveFilesMetaData()) {
        Path table = checkpoint.resolve(Path.of(listed.fileName()).getFileName());
        if (!unlisted.remove(table) || Files.size(table) != listed.size()) {
          throw new DamagedDataException(table + " is missing or has the wrong size");
        }
      }
    } catch (RocksDBException e) {
      throw failure("cannot open " + checkpoint, e);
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
      // verifyChecksum() skips the partitions of a filter. With a filter policy, open() reads them.
      try (BloomFilter filter = new BloomFilter();
          Options options =
              new Options()
                  .setTableFormatConfig(new BlockBasedTableConfig().setFilterPolicy(filter));
          SstFileReader reader = new SstFileReader(options)) {
        reader.open(table.toString());
        reader.verifyChecksum();
      } catch (RocksDBException e) {
        throw failure("cannot verify " + table, e);
      }
      onRead.accept(Files.size(table));
    }
  }

  private static Set<Path> tables(Path checkpoint) throws IOException {
    Set<Path> tables = new HashSet<>(LocalFiles.list(checkpoint));
    tables.removeIf(file -> !file.toString().endsWith(".sst"));
    return tables;
  }
}

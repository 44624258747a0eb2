package io.curvefs.e2e.recovery;

import static org.assertj.core.api.Assertions.assertThat;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.Dentry;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDB;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileReader;
import org.rocksdb.SstFileReaderIterator;

/**
 * The RocksDB tables in a directory of a stopped metaserver. Their layout differs from run to run,
 * so damage is aimed at rows rather than at offsets.
 */
final class StoredTables {
  /** Less than any full block. */
  private static final int STEP_BYTES = 256;

  private final Path largest;
  private final List<Row> rowsOfLargest;
  private final List<Row> allRows = new ArrayList<>();

  /** Reads the tables, which must still be sound. */
  StoredTables(Path directory) throws IOException, RocksDBException {
    RocksDB.loadLibrary();
    List<Path> tables;
    try (Stream<Path> files = Files.walk(directory)) {
      tables =
          files
              .filter(file -> file.toString().endsWith(".sst"))
              .sorted(Comparator.comparingLong(file -> -file.toFile().length()))
              .toList();
    }
    largest = tables.get(0);
    rowsOfLargest = read(largest, new byte[0], Integer.MAX_VALUE);
    for (Path table : tables) {
      allRows.addAll(read(table, new byte[0], Integer.MAX_VALUE));
    }
  }

  /**
   * Flips a bit in one data block of the largest table, unless that block is damaged already.
   *
   * @param kind a key or prefix whose first byte selects a kind of rows
   * @param percent the position among those rows of one that the block has
   */
  void damage(byte[] kind, int percent) throws IOException {
    List<Row> rows = rowsOfLargest.stream().filter(row -> row.key()[0] == kind[0]).toList();
    byte[] key = rows.get(rows.size() * percent / 100).key();
    for (long offset = 0; isReadable(key); offset += STEP_BYTES) {
      assertThat(offset).isLessThan(Files.size(largest));
      flip(offset);
      if (isReadable(key)) {
        flip(offset);
      }
    }
  }

  /** Returns the names whose directory entry, inode or chunk is in a damaged block. */
  Set<String> damagedNames() {
    Set<List<Long>> inodes = new HashSet<>();
    Set<String> names = new HashSet<>();
    for (Row row : rowsOfLargest) {
      if (isDentry(row) && !isReadable(row.key())) {
        names.add(nameOf(row));
      } else if (isInodeOrChunk(row) && !isReadable(row.key())) {
        inodes.add(inodeOf(row, RowKeys.inodeOf(row.key())));
      }
    }
    for (Row row : allRows) {
      if (isDentry(row) && inodes.contains(inodeOf(row, row.parse(Dentry.parser()).getChild()))) {
        names.add(nameOf(row));
      }
    }
    return names;
  }

  private static boolean isDentry(Row row) {
    return row.key()[0] == RowKeys.dentries(0)[0];
  }

  private static boolean isInodeOrChunk(Row row) {
    return row.key()[0] == RowKeys.inodes(0)[0] || row.key()[0] == RowKeys.chunks()[0];
  }

  /** Identifies an inode of a row's file system. */
  private static List<Long> inodeOf(Row row, long inode) {
    return List.of((long) RowKeys.fileSystemOf(row.key()), inode);
  }

  private static String nameOf(Row dentry) {
    return new String(RowKeys.nameOf(dentry.key()), StandardCharsets.UTF_8);
  }

  private boolean isReadable(byte[] key) {
    try {
      return read(largest, key, 1).stream().anyMatch(row -> Arrays.equals(row.key(), key));
    } catch (RocksDBException e) {
      return false;
    }
  }

  private static List<Row> read(Path file, byte[] from, int limit) throws RocksDBException {
    try (Options options = new Options();
        ReadOptions reading = new ReadOptions();
        SstFileReader table = new SstFileReader(options)) {
      table.open(file.toString());
      try (SstFileReaderIterator rows = table.newIterator(reading)) {
        List<Row> found = new ArrayList<>();
        for (rows.seek(from); rows.isValid(); rows.next()) {
          found.add(new Row(rows.key(), rows.value()));
          if (found.size() == limit) {
            break; // before the next block is read
          }
        }
        rows.status();
        return found;
      }
    }
  }

  private void flip(long offset) throws IOException {
    try (RandomAccessFile table = new RandomAccessFile(largest.toFile(), "rw")) {
      table.seek(offset);
      int old = table.read();
      table.seek(offset);
      table.write(old ^ 1);
    }
  }
}

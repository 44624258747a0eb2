package io.curvefs.metaserver.store;

import io.curvefs.metaserver.store.RowView.Row;
import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.rocksdb.Options;
import org.rocksdb.ReadOptions;
import org.rocksdb.RocksDBException;
import org.rocksdb.SstFileReader;
import org.rocksdb.SstFileReaderIterator;

/**
 * Reads the rows in the sound blocks of one RocksDB table.
 *
 * <p>An iterator stops at a damaged block, and RocksDB does not tell where the next block begins.
 * Its error names the block, though, and the keys that lead to one block form a range. A bisection
 * therefore finds the end of that range.
 */
final class DamagedTableReader {
  /** Longer than any key. The bisection treats keys as numbers of this length. */
  private static final int KEY_BYTES_MAX = 320;

  private static final int KEY_BITS = KEY_BYTES_MAX * Byte.SIZE;

  private final SstFileReader table;
  private final ReadOptions options;

  private DamagedTableReader(SstFileReader table, ReadOptions options) {
    this.table = table;
    this.options = options;
  }

  /** Visits the readable rows in order, and returns whether those were all. */
  static boolean forEachRow(Path file, Consumer<Row> action) throws IOException {
    try (Options options = new Options();
        ReadOptions reading = new ReadOptions();
        SstFileReader table = new SstFileReader(options)) {
      table.open(file.toString());
      return new DamagedTableReader(table, reading).forEachRow(action);
    } catch (RocksDBException e) {
      if (!RocksDbFiles.isDamage(e)) {
        throw RocksDbFiles.failure("cannot read " + file, e);
      }
      return false;
    }
  }

  private boolean forEachRow(Consumer<Row> action) throws RocksDBException {
    boolean isComplete = true;
    for (byte[] from = {}; from != null; isComplete = false) {
      try (SstFileReaderIterator rows = table.newIterator(options)) {
        for (rows.seek(from); rows.isValid(); rows.next()) {
          from = rows.key();
          action.accept(new Row(from, rows.value()));
        }
        String failure = failureOf(rows);
        if (failure == null) {
          return isComplete;
        }
        from = keyAfter(failure, from);
      }
    }
    return false;
  }

  /** Returns the least key after {@code from} that avoids a failure, or null if there is none. */
  private byte @Nullable [] keyAfter(String failure, byte[] from) throws RocksDBException {
    BigInteger known = new BigInteger(1, Arrays.copyOf(from, KEY_BYTES_MAX));
    BigInteger failing = BigInteger.ZERO;
    for (int bit = KEY_BITS - 1; bit >= 0; bit--) {
      BigInteger greater = failing.setBit(bit);
      if (greater.compareTo(known) <= 0 || failure.equals(failureAt(key(greater)))) {
        failing = greater;
      }
    }
    // Keys that differ only in trailing zeros are one number, but a block may end between them.
    for (byte[] key = key(failing);
        key.length <= KEY_BYTES_MAX;
        key = Arrays.copyOf(key, key.length + 1)) {
      if (Arrays.compareUnsigned(key, from) > 0 && !failure.equals(failureAt(key))) {
        return key;
      }
    }
    return failing.bitCount() == KEY_BITS ? null : key(failing.add(BigInteger.ONE));
  }

  /** Omits trailing zeros, which would put the result after a real key of the same number. */
  private static byte[] key(BigInteger number) {
    byte[] padded = number.setBit(KEY_BITS).toByteArray();
    return Arrays.copyOfRange(padded, 1, padded.length - number.getLowestSetBit() / Byte.SIZE);
  }

  private @Nullable String failureAt(byte[] key) throws RocksDBException {
    try (SstFileReaderIterator rows = table.newIterator(options)) {
      rows.seek(key);
      return failureOf(rows);
    }
  }

  private static @Nullable String failureOf(SstFileReaderIterator rows) throws RocksDBException {
    try {
      rows.status();
      return null;
    } catch (RocksDBException e) {
      if (!RocksDbFiles.isDamage(e)) {
        throw e;
      }
      return String.valueOf(e.getMessage());
    }
  }
}

package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.HoldKeys;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.RetainObjects;
import io.curvefs.proto.Slice;
import io.curvefs.slice.ChunkLayout;
import java.nio.ByteBuffer;
import java.util.Objects;

/**
 * The objects that no file refers to, but a backup may. Invariant: each hold with retained slices
 * has a row with the sum of their bytes.
 */
public final class RetainedObjects {
  /** Only holds whose objects cannot be deleted accumulate. */
  private static final int HOLDS_MAX = 10_000;

  private RetainedObjects() {}

  static void add(WriteSet rows, RetainObjects retain) {
    int fileSystem = retain.getFileSystem();
    if (!NamespaceRows.isFileSystemHere(rows, fileSystem)) {
      return;
    }
    long added = 0;
    for (Slice slice : retain.getSlicesList()) {
      byte[] key = HoldKeys.retainedSlice(fileSystem, retain.getHold(), slice.getId());
      Slice before =
          Objects.requireNonNullElse(rows.get(key, Slice.parser()), Slice.getDefaultInstance());
      Slice after =
          slice.toBuilder()
              .setBlocks(slice.getBlocks() | before.getBlocks())
              .setLength(Math.max(slice.getLength(), before.getLength()))
              .build();
      rows.put(key, after.toByteArray());
      added += bytesOf(after) - bytesOf(before);
    }
    count(rows, HoldKeys.retainedBytes(fileSystem, retain.getHold()), added);
  }

  /** Subtracts a row that is about to be deleted from its sum, if it is a retained slice. */
  static void subtract(WriteSet rows, byte[] key) {
    Slice slice = HoldKeys.isRetainedSlice(key) ? rows.get(key, Slice.parser()) : null;
    if (slice != null) {
      count(
          rows,
          HoldKeys.retainedBytes(RowKeys.fileSystemOf(key), HoldKeys.holdOf(key)),
          -bytesOf(slice));
    }
  }

  private static void count(WriteSet rows, byte[] key, long added) {
    byte[] before = rows.get(key);
    long sum = added + (before == null ? 0 : ByteBuffer.wrap(before).getLong());
    if (sum == 0) {
      rows.delete(key);
    } else {
      rows.put(key, ByteBuffer.allocate(Long.BYTES).putLong(sum).array());
    }
  }

  private static long bytesOf(Slice slice) {
    long bytes = 0;
    for (int left = slice.getBlocks(); left != 0; left &= left - 1) {
      bytes += ChunkLayout.blockLength(slice.getLength(), Integer.numberOfTrailingZeros(left));
    }
    return bytes;
  }

  /** Returns the total of the sums under a prefix of {@link HoldKeys#retainedBytes}. */
  public static long bytes(RowView rows, byte[] prefix) {
    return rows.scan(prefix, null, HOLDS_MAX).stream()
        .mapToLong(row -> ByteBuffer.wrap(row.value()).getLong())
        .sum();
  }
}

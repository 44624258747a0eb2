package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Reads the serialized inodes of one directory's entries in bulk. Files created together have
 * adjacent IDs, and scanning those takes less than half the time of individual lookups.
 */
final class InodeBatchReader {
  /** Minimum number of adjacent IDs for which a scan is worth its setup cost. */
  private static final int SCANNED_MIN = 16;

  private final long[] ids;
  private final byte[] @Nullable [] values;

  private InodeBatchReader(long[] ids) {
    this.ids = ids;
    this.values = new byte[ids.length][];
  }

  static InodeBatchReader read(RowView view, int fileSystem, long[] ids) {
    long[] sorted = ids.clone();
    Arrays.sort(sorted);
    InodeBatchReader inodes = new InodeBatchReader(sorted);
    int end;
    for (int first = 0; first < sorted.length; first = end) {
      end = first + 1;
      while (end < sorted.length && sorted[end] >>> Byte.SIZE == sorted[first] >>> Byte.SIZE) {
        end++;
      }
      if (end - first >= SCANNED_MIN) {
        inodes.scan(view, fileSystem, first, end);
      } else {
        for (int i = first; i < end; i++) {
          inodes.values[i] = view.get(RowKeys.inode(fileSystem, sorted[i]));
        }
      }
    }
    return inodes;
  }

  /**
   * Scans IDs that differ only in the last byte. The prefix keeps the scan out of following rows
   * that may have been deleted long ago.
   */
  private void scan(RowView view, int fileSystem, int first, int end) {
    byte[] key = RowKeys.inode(fileSystem, ids[first]);
    int at = first;
    for (RowView.Row row : view.scan(Arrays.copyOf(key, key.length - 1), null, 1 << Byte.SIZE)) {
      long id = RowKeys.inodeOf(row.key());
      while (at < end && ids[at] < id) {
        at++; // no row in this group
      }
      for (; at < end && ids[at] == id; at++) { // hard links repeat an ID
        values[at] = row.value();
      }
    }
  }

  /** Returns the serialized inode, or null if it is not in this group. */
  byte @Nullable [] get(long id) {
    return values[Arrays.binarySearch(ids, id)];
  }
}

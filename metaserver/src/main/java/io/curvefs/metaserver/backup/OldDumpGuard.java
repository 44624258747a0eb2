package io.curvefs.metaserver.backup;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupReply;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.Inode;
import java.nio.ByteBuffer;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Keeps release 0.3 from dumping snapshots, which a load would turn into writable directories.
 *
 * <p>Its {@code backup} and {@code dump} send the same first request, without prefixes. They differ
 * after a page that ends with a row that a dump does not need: a backup continues after that row,
 * and a dump skips to the inodes of its file system. The first page therefore has only the applied
 * index, and the second request shows which file system is being dumped, if any.
 *
 * <p>One instance for each view. Thread-safe.
 */
final class OldDumpGuard {
  private static final ByteString APPLIED_INDEX = ByteString.copyFrom(RowKeys.appliedIndex());
  private static final byte[] FIRST_INODES = RowKeys.inodes(0);

  /** The prefix of the inodes that release 0.3 is dumping. */
  private volatile @Nullable ByteString dumpedInodes;

  /** Returns the page to send. Throws if an older dump command would get part of a snapshot. */
  BackupReply filter(BackupRead read, BackupReply page) throws ErrorCodeException {
    if (read.getPrefixesCount() > 0 || page.getRowsCount() == 0) {
      return page;
    }
    if (page.getRows(0).getKey().equals(APPLIED_INDEX)) {
      return BackupReply.newBuilder().addRows(page.getRows(0)).build();
    }
    ByteString skippedTo = inodesAfter(read.getAfter());
    if (skippedTo != null) {
      dumpedInodes = skippedTo;
    }
    ByteString dumped = dumpedInodes;
    for (BackupRow row : page.getRowsList()) {
      if (dumped != null && row.getKey().startsWith(dumped) && isInSnapshot(row)) {
        throw new ErrorCodeException(
            ErrorCode.WRONG_STATE,
            "the file system has snapshots, which this version of curvefs would dump as writable"
                + " directories: dump it with curvefs 0.4 or later");
      }
    }
    return page;
  }

  /**
   * Inverts {@link MetadataSnapshot#resumeKey} for the prefix of a file system's inodes. Returns
   * null for other keys, including that of every row.
   */
  private static @Nullable ByteString inodesAfter(ByteString key) {
    int length = FIRST_INODES.length;
    if (Math.abs(key.size() - length) != 1 || key.byteAt(0) != FIRST_INODES[0]) {
      return null;
    }
    int id = ByteBuffer.wrap(Arrays.copyOf(key.toByteArray(), length)).getInt(1);
    return ByteString.copyFrom(RowKeys.inodes(key.size() > length ? id + 1 : id));
  }

  private static boolean isInSnapshot(BackupRow row) {
    Inode inode = RowView.parse(row.getValue().toByteArray(), Inode.parser());
    return inode.getExtras().hasSnapshot() && inode.getNlink() > 0 && !inode.hasTrashed();
  }
}

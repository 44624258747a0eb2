package io.curvefs.metaserver.backup;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.proto.BackupRead;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.Inode;
import java.util.List;

/** Keeps releases before 0.6 from dumping a file with a pending mark as an empty or partial one. */
final class PendingWriteGuard {
  private static final byte INODES = RowKeys.inodes(0)[0];

  private PendingWriteGuard() {}

  /** Throws if the rows have such a file and the request may be from an older dump command. */
  static void check(BackupRead read, List<BackupRow> rows) throws ErrorCodeException {
    // A backup asks for the empty prefix and copies the rows unchanged.
    if (read.getKnowsPending() || read.getPrefixesList().contains(ByteString.EMPTY)) {
      return;
    }
    for (BackupRow row : rows) {
      if (row.getKey().byteAt(0) == INODES) {
        Inode inode = RowView.parse(row.getValue().toByteArray(), Inode.parser());
        if (inode.getPendingCount() > 0 && inode.getNlink() > 0) {
          throw new ErrorCodeException(
              ErrorCode.WRONG_STATE,
              "a file is not uploaded from a write-back journal yet, and this version of curvefs"
                  + " would record it as incomplete: run the command with curvefs 0.6 or later");
        }
      }
    }
  }
}

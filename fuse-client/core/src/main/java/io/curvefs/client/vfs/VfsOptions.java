package io.curvefs.client.vfs;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.WritebackMode;

/**
 * Options for how a file system is presented.
 *
 * @param root the directory that appears as its root
 * @param readOnly whether all modifications are rejected
 * @param readAheadBytesMax the maximum read-ahead of a sequential read
 * @param listsSnapshots whether listings include snapshot directories
 * @param strictLocks whether every close must release fcntl(2) locks; see {@link
 *     FileLocks#needsClose}
 * @param writeback which files use the journal of the data path
 */
public record VfsOptions(
    InodeId root,
    boolean readOnly,
    long readAheadBytesMax,
    boolean listsSnapshots,
    boolean strictLocks,
    WritebackMode writeback) {
  /** Creates options that have the defaults of a mount. */
  public VfsOptions(InodeId root, boolean readOnly, long readAheadBytesMax) {
    this(root, readOnly, readAheadBytesMax, false, false, WritebackMode.WRITEBACK_NONE);
  }

  void requireWritable() throws ErrorCodeException {
    if (readOnly) {
      throw new ErrorCodeException(ErrorCode.EROFS);
    }
  }
}

package io.curvefs.client.trash;

import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;

/**
 * Totals of trash entries.
 *
 * @param files all non-directory inodes
 * @param bytes the total length of the regular files
 */
public record RemovedTotals(long files, long directories, long bytes) {
  public static final RemovedTotals NONE = new RemovedTotals(0, 0, 0);

  RemovedTotals plus(Inode inode) {
    return inode.getType() == FileType.DIRECTORY
        ? new RemovedTotals(files, directories + 1, bytes)
        : new RemovedTotals(
            files + 1,
            directories,
            bytes + (inode.getType() == FileType.REGULAR ? inode.getLength() : 0));
  }
}

package io.curvefs.client.trash;

import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;

/**
 * Totals of trash entries.
 *
 * @param files all non-directory inodes
 * @param bytes the total length of the regular files
 */
public record TrashTotals(long files, long directories, long bytes) {
  public static final TrashTotals NONE = new TrashTotals(0, 0, 0);

  public TrashTotals plus(Inode inode) {
    return inode.getType() == FileType.DIRECTORY
        ? new TrashTotals(files, directories + 1, bytes)
        : new TrashTotals(
            files + 1,
            directories,
            bytes + (inode.getType() == FileType.REGULAR ? inode.getLength() : 0));
  }
}

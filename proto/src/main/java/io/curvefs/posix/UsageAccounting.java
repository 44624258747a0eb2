package io.curvefs.posix;

import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtrasOrBuilder;

/** Computes the bytes that a file is charged for in {@code df} and quotas. */
public final class UsageAccounting {
  private UsageAccounting() {}

  /**
   * Returns the file's length including holes, extended to the end of any range that fallocate(2)
   * has preallocated past it. A file of a snapshot is not charged.
   */
  public static long bytes(FileType type, long length, InodeExtrasOrBuilder extras) {
    int spans = extras.getPreallocatedCount();
    return type == FileType.REGULAR && !extras.hasSnapshot()
        ? Math.max(length, spans == 0 ? 0 : extras.getPreallocated(spans - 1).getEnd())
        : 0;
  }
}

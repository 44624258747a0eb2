package io.curvefs.posix;

import io.curvefs.proto.FileType;
import io.curvefs.proto.InodeExtrasOrBuilder;

/** What a file counts for {@code df} and for quotas. */
public final class Charges {
  private Charges() {}

  /** Its length, holes included, and what fallocate(2) has promised behind that. */
  public static long bytes(FileType type, long length, InodeExtrasOrBuilder extras) {
    int spans = extras.getPromisedCount();
    return type == FileType.REGULAR
        ? Math.max(length, spans == 0 ? 0 : extras.getPromised(spans - 1).getEnd())
        : 0;
  }
}

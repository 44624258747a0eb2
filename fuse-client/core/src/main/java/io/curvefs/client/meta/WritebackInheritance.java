package io.curvefs.client.meta;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;

/** A directory without a write-back setting follows its nearest ancestor that has one. */
public final class WritebackInheritance {
  /** Cached ancestors of different ages can form a cycle. No path has more components. */
  private static final int DEPTH_MAX = 2048;

  private WritebackInheritance() {}

  /** Reads a directory's attributes. */
  @FunctionalInterface
  public interface Directories {
    Attributes get(InodeId directory) throws ErrorCodeException;
  }

  /** Whether write-back is enabled for a directory; false if that was removed. */
  public static boolean isEnabled(InodeId directory, Directories directories)
      throws ErrorCodeException {
    InodeId current = directory;
    try {
      for (int depth = 0; depth < DEPTH_MAX; depth++) {
        Attributes attributes = directories.get(current);
        if (attributes.extras().hasWriteback() || current.equals(InodeId.ROOT)) {
          return attributes.extras().getWriteback();
        }
        current = new InodeId(attributes.parent());
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT) {
        throw e;
      }
    }
    return false;
  }
}

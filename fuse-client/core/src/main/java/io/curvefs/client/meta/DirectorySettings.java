package io.curvefs.client.meta;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.InodeExtras;
import java.util.OptionalInt;
import java.util.function.Predicate;

/** A directory without a setting follows its nearest ancestor that has one. */
public final class DirectorySettings {
  /** Cached ancestors of different ages can form a cycle. No path has more components. */
  private static final int DEPTH_MAX = 2048;

  private DirectorySettings() {}

  /** Reads a directory's attributes. */
  @FunctionalInterface
  public interface Directories {
    Attributes get(InodeId directory) throws ErrorCodeException;
  }

  /** Whether write-back is enabled for a directory; false if that was removed. */
  public static boolean usesWriteback(InodeId directory, Directories directories)
      throws ErrorCodeException {
    return nearest(directory, directories, InodeExtras::hasWriteback).getWriteback();
  }

  /** Returns the trash's retention for a directory, unless it is that of the file system. */
  public static OptionalInt trashSeconds(InodeId directory, Directories directories)
      throws ErrorCodeException {
    InodeExtras found = nearest(directory, directories, InodeExtras::hasTrashSeconds);
    return found.hasTrashSeconds() ? OptionalInt.of(found.getTrashSeconds()) : OptionalInt.empty();
  }

  private static InodeExtras nearest(
      InodeId directory, Directories directories, Predicate<InodeExtras> hasSetting)
      throws ErrorCodeException {
    InodeId current = directory;
    try {
      for (int depth = 0; depth < DEPTH_MAX; depth++) {
        Attributes attributes = directories.get(current);
        if (hasSetting.test(attributes.extras())
            || current.equals(InodeId.ROOT)
            || !attributes.isDirectory()) {
          return attributes.extras();
        }
        current = new InodeId(attributes.parent());
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
    }
    return InodeExtras.getDefaultInstance();
  }
}

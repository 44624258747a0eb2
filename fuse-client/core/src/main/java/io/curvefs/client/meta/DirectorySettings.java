package io.curvefs.client.meta;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.util.Optional;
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
    return nearest(directory, directories, each -> each.extras().hasWriteback())
        .map(found -> found.extras().getWriteback())
        .orElse(false);
  }

  /**
   * Returns the directory whose retention applies to what a user deletes from a directory. Only a
   * directory of that user or of root counts, so that no other user can take their trash away.
   */
  public static Optional<Attributes> withTrashRetention(
      InodeId directory, int uid, Directories directories) throws ErrorCodeException {
    return nearest(
        directory,
        directories,
        each -> each.extras().hasTrashSeconds() && (each.uid() == uid || each.uid() == 0));
  }

  private static Optional<Attributes> nearest(
      InodeId directory, Directories directories, Predicate<Attributes> hasSetting)
      throws ErrorCodeException {
    InodeId current = directory;
    try {
      for (int depth = 0; depth < DEPTH_MAX; depth++) {
        Attributes attributes = directories.get(current);
        if (hasSetting.test(attributes)) {
          return Optional.of(attributes);
        }
        if (current.equals(InodeId.ROOT) || !attributes.isDirectory()) {
          break;
        }
        current = new InodeId(attributes.parent());
      }
    } catch (ErrorCodeException e) {
      if (e.errorCode() != ErrorCode.ENOENT && e.errorCode() != ErrorCode.ESTALE) {
        throw e;
      }
    }
    return Optional.empty();
  }
}

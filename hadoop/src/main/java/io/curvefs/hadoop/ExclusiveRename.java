package io.curvefs.hadoop;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;

/**
 * A rename that replaces no data, whatever other hosts do. Java lacks RENAME_NOREPLACE, so a header
 * before a file's new name asks the mount for it.
 */
final class ExclusiveRename {
  private ExclusiveRename() {}

  /** Throws {@link FileAlreadyExistsException} if the target exists. */
  static void rename(Path source, Path target) throws IOException {
    if (Files.isDirectory(source, NOFOLLOW_LINKS)) {
      renameDirectory(source, target);
      return;
    }
    // The kernel caches the long name for a moment, so each call has its own.
    String header = String.format("%-256s", "curvefs-noreplace-" + UUID.randomUUID());
    try {
      Files.move(source, target.resolveSibling(header + target.getFileName()), ATOMIC_MOVE);
    } finally {
      refreshEntry(target);
    }
  }

  /**
   * Makes the kernel forget that a name was missing (negative_timeout), as an exclusive creation
   * does.
   */
  private static void refreshEntry(Path target) {
    try {
      Files.createLink(target, target.resolveSibling("."));
    } catch (IOException e) {
      // A directory can never be linked.
    }
  }

  /** rename(2) can replace only an empty directory that has appeared since the check. */
  private static void renameDirectory(Path source, Path target) throws IOException {
    requireAbsent(target);
    try {
      Files.move(source, target, ATOMIC_MOVE);
    } catch (FileSystemException e) {
      requireAbsent(target);
      throw e;
    }
  }

  private static void requireAbsent(Path target) throws FileAlreadyExistsException {
    if (Files.exists(target, NOFOLLOW_LINKS)) {
      throw new FileAlreadyExistsException(target.toString());
    }
  }
}

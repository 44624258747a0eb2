package io.curvefs.hadoop;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.attribute.PosixFilePermissions;

/** A rename that replaces no data, whatever other hosts do. Java lacks RENAME_NOREPLACE. */
final class ExclusiveRename {
  private ExclusiveRename() {}

  /** Throws {@link FileAlreadyExistsException} if the target exists. */
  static void rename(Path source, Path target) throws IOException {
    if (Files.isDirectory(source, NOFOLLOW_LINKS)) {
      renameDirectory(source, target);
      return;
    }
    boolean isLinked = claim(source, target);
    try {
      if (isLinked) {
        Files.delete(source);
      } else {
        Files.move(source, target, ATOMIC_MOVE);
      }
    } catch (NoSuchFileException e) {
      Files.delete(target); // another rename or a removal of the source came first
      throw e;
    } catch (IOException e) {
      // After a timeout, the target may be the file's only name.
      if (Files.exists(source, NOFOLLOW_LINKS)) {
        Files.delete(target);
      }
      throw e;
    }
  }

  /**
   * Creates the target as a hard link, and returns true. Linux refuses that for other users' files
   * (protected_hardlinks), which get an unreadable placeholder instead.
   */
  private static boolean claim(Path source, Path target) throws IOException {
    try {
      Files.createLink(target, source);
      return true;
    } catch (FileAlreadyExistsException | NoSuchFileException | AccessDeniedException e) {
      throw e;
    } catch (FileSystemException e) {
      if (Files.getOwner(source, NOFOLLOW_LINKS).equals(Files.getOwner(Paths.get("/proc/self")))) {
        throw e;
      }
      Files.createFile(
          target,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("---------")));
      return false;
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

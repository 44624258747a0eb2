package io.curvefs.hadoop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;

import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.AccessMode;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Pattern;

/**
 * Deletes a tree atomically, by renaming it to a hidden name and emptying it there. The tree stays
 * in its parent, so the rename needs no quota, and no permission that rmdir(2) does not need. The
 * hidden name ends with the original one, which the metaservers record in the trash.
 */
final class RecursiveDelete {
  private static final String PREFIX = ".curvefs-deleting-";
  private static final Pattern HIDDEN = Pattern.compile(Pattern.quote(PREFIX) + "[0-9a-f]{8}-");
  private static final int NAME_BYTES_MAX = 255;
  private static final int STICKY = 01000;

  /** Calls that resolved their path before the rename can still add entries. */
  private static final int PASSES_MAX = 16;

  private RecursiveDelete() {}

  /** Whether an entry is a tree that counts as deleted. */
  static boolean isDeleted(Path entry) {
    return HIDDEN.matcher(entry.getFileName().toString()).lookingAt()
        && Files.isDirectory(entry, NOFOLLOW_LINKS);
  }

  /** Returns false if the path does not exist. After a failure, the remains have their old name. */
  static boolean delete(Path tree) throws IOException {
    try {
      if (Files.deleteIfExists(tree)) {
        return true;
      }
      removeAbandoned(tree);
      return false;
    } catch (DirectoryNotEmptyException e) {
      requireRemovable(tree, processUser());
      removeAbandoned(tree);
      return hideAndRemove(tree);
    }
  }

  private static boolean hideAndRemove(Path tree) throws IOException {
    Object inode;
    Path hidden;
    try {
      inode = inode(tree);
      hidden = hide(tree);
    } catch (NoSuchFileException e) {
      return false;
    }
    try {
      remove(hidden);
      return true;
    } catch (IOException e) {
      try {
        if (inode(hidden).equals(inode)) {
          ExclusiveRename.rename(hidden, tree);
        }
      } catch (IOException undo) {
        e.addSuppressed(undo);
      }
      throw e;
    }
  }

  /** Prefers the tag 0, which a later call finds without listing the parent. */
  private static Path hide(Path tree) throws IOException {
    try {
      return Files.move(tree, hiddenPath(tree, 0), ATOMIC_MOVE);
    } catch (FileSystemException e) {
      return Files.move(tree, hiddenPath(tree, ThreadLocalRandom.current().nextInt()), ATOMIC_MOVE);
    }
  }

  private static Path hiddenPath(Path tree, int tag) {
    String header = String.format("%s%08x-", PREFIX, tag);
    String name = header + tree.getFileName();
    return tree.resolveSibling(name.getBytes(UTF_8).length > NAME_BYTES_MAX ? header : name);
  }

  /** Finishes an earlier deletion of this path, unless another user could have planted the tree. */
  private static void removeAbandoned(Path tree) {
    Path hidden = hiddenPath(tree, 0);
    try {
      if (isDeleted(hidden) && owner(hidden) == processUser()) {
        remove(hidden);
      }
    } catch (IOException e) {
      // This deletion takes another name.
    }
  }

  /** Like HDFS, checks the permissions of the whole tree before anything changes. */
  private static void requireRemovable(Path directory, int user) throws IOException {
    try {
      List<Path> entries = CurvefsFileSystem.entries(directory);
      if (entries.isEmpty()) {
        return;
      }
      directory
          .getFileSystem()
          .provider()
          .checkAccess(directory, AccessMode.WRITE, AccessMode.EXECUTE);
      boolean mustOwn =
          user != 0
              && ((int) Files.getAttribute(directory, "unix:mode") & STICKY) != 0
              && owner(directory) != user;
      for (Path entry : entries) {
        if (mustOwn && owner(entry) != user) {
          throw new AccessDeniedException(entry.toString());
        }
        if (Files.isDirectory(entry, NOFOLLOW_LINKS)) {
          requireRemovable(entry, user);
        }
      }
    } catch (FileSystemException e) {
      rethrowUnlessGone(directory, e);
    }
  }

  private static void remove(Path file) throws IOException {
    try {
      for (int pass = 0; pass < PASSES_MAX; pass++) {
        if (Files.isDirectory(file, NOFOLLOW_LINKS)) {
          for (Path entry : CurvefsFileSystem.entries(file)) {
            remove(entry);
          }
        }
        if (removeIfEmpty(file)) {
          return;
        }
      }
      throw new DirectoryNotEmptyException(file.toString());
    } catch (FileSystemException e) {
      rethrowUnlessGone(file, e);
    }
  }

  private static boolean removeIfEmpty(Path file) throws IOException {
    try {
      Files.delete(file);
      return true;
    } catch (DirectoryNotEmptyException e) {
      return false;
    }
  }

  /** Another host's removal can also appear as ESTALE, which Java reports only as text. */
  private static void rethrowUnlessGone(Path file, FileSystemException failure) throws IOException {
    if (!(failure instanceof NoSuchFileException) && !Files.notExists(file, NOFOLLOW_LINKS)) {
      throw failure;
    }
  }

  private static Object inode(Path file) throws IOException {
    return Files.getAttribute(file, "unix:ino", NOFOLLOW_LINKS);
  }

  private static int owner(Path file) throws IOException {
    return (int) Files.getAttribute(file, "unix:uid", NOFOLLOW_LINKS);
  }

  private static int processUser() throws IOException {
    return (int) Files.getAttribute(Paths.get("/proc/self"), "unix:uid");
  }
}

package io.curvefs.cache.disk;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.UserPrincipal;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Pattern;

/** Ensures that no other user can read or replace the files of a cache directory. */
final class CacheDirectoryAccess {
  /** The names that mounts and their launcher create in a cache directory. */
  private static final Pattern OWN_ENTRY =
      Pattern.compile("(\\.owner-)?[0-9a-f-]{36}(\\.tmp)?|log|tmp|writeback|warmup|lost\\+found");

  private CacheDirectoryAccess() {}

  /**
   * Returns the private directory of a namespace, creating missing directories.
   *
   * @throws IOException with a user-facing message, if the directory must not be used
   */
  static Path prepare(Path configured, UUID namespace) throws IOException {
    if (!Files.exists(configured, NOFOLLOW_LINKS)) {
      Files.createDirectories(configured, LocalFiles.OWNER_ONLY_DIRECTORY);
    }
    Path directory = Files.isSymbolicLink(configured) ? follow(configured) : configured;
    requireExclusive(directory);
    Path root = directory.resolve(namespace.toString());
    CacheDirectory.makeDirectory(root);
    requireExclusive(root);
    LocalFiles.makePrivate(root);
    return root;
  }

  /** Resolves a link once, so that changing it does not redirect a running mount. */
  private static Path follow(Path link) throws IOException {
    if (!Files.isDirectory(link)) {
      throw refusal(
          link,
          "is a symbolic link to %s, which is not a directory: create that, or mount its disk"
              .formatted(Files.readSymbolicLink(link)));
    }
    Path target = link.toRealPath();
    if (!Files.getAttribute(link, "unix:uid", NOFOLLOW_LINKS).equals(0)
        && !Files.getOwner(link, NOFOLLOW_LINKS).equals(Files.getOwner(target))) {
      throw refusal(
          link, "is a symbolic link of another user: specify the directory that it points to");
    }
    return target;
  }

  private static void requireExclusive(Path directory) throws IOException {
    PosixFileAttributes attributes =
        Files.readAttributes(directory, PosixFileAttributes.class, NOFOLLOW_LINKS);
    if (attributes.isSymbolicLink()) {
      throw refusal(directory, "is a symbolic link: link its parent directory instead");
    }
    if (!attributes.isDirectory()) {
      throw refusal(directory, "is not a directory: choose another");
    }
    UserPrincipal self = ownerOfNewFile(directory);
    if (!attributes.owner().equals(self)) {
      throw refusal(
          directory,
          "belongs to user %s, not to %s: choose another"
              .formatted(attributes.owner().getName(), self.getName()));
    }
    Set<PosixFilePermission> permissions = attributes.permissions();
    boolean groupWrites = permissions.contains(PosixFilePermission.GROUP_WRITE);
    if (permissions.contains(PosixFilePermission.OTHERS_WRITE)
        || (groupWrites && !hasOnlyOwnEntries(directory))) {
      throw refusal(directory, "is writable by other users: chmod 700 it, or choose another");
    }
    if (groupWrites) { // created with umask 002, and not shared with the group
      LocalFiles.makePrivate(directory);
      if (Files.getPosixFilePermissions(directory).contains(PosixFilePermission.GROUP_WRITE)) {
        throw refusal(directory, "is writable by other users, and chmod fails: choose another");
      }
    }
  }

  private static boolean hasOnlyOwnEntries(Path directory) throws IOException {
    return CacheDirectory.filesOf(directory).stream()
        .allMatch(entry -> OWN_ENTRY.matcher(directory.relativize(entry).toString()).matches());
  }

  /**
   * Returns the owner that the directory's file system assigns to files created by this process.
   */
  private static UserPrincipal ownerOfNewFile(Path directory) throws IOException {
    Path probe = directory.resolve(".owner-" + UUID.randomUUID() + CacheDirectory.TEMPORARY_SUFFIX);
    Files.createFile(probe, LocalFiles.OWNER_ONLY_FILE);
    try {
      return Files.getOwner(probe, NOFOLLOW_LINKS);
    } finally {
      Files.deleteIfExists(probe);
    }
  }

  private static IOException refusal(Path directory, String reason) {
    return new IOException("cache directory " + directory + " " + reason);
  }
}

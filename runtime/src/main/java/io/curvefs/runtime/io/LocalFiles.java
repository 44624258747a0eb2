package io.curvefs.runtime.io;

import java.io.IOException;
import java.net.URI;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** File operations shared by stores, logs and data directories. */
public final class LocalFiles {
  public static final FileAttribute<?> OWNER_ONLY_FILE = permissions("rw-------");
  public static final FileAttribute<?> OWNER_ONLY_DIRECTORY = permissions("rwx------");

  /** Opens a file with {@code O_DIRECT}; see open(2). */
  public static final OpenOption DIRECT = directOption();

  private static final Logger log = LoggerFactory.getLogger(LocalFiles.class);
  private static final Set<PosixFilePermission> OWNER =
      PosixFilePermissions.fromString("rwx------");

  /** The number of symbolic links that Linux follows in a path; see path_resolution(7). */
  public static final int LINKS_MAX = 40;

  private LocalFiles() {}

  /** The option is outside Java SE, and newer compilers warn of any reference to its class. */
  private static OpenOption directOption() {
    try {
      return (OpenOption)
          Class.forName("com.sun.nio.file.ExtendedOpenOption").getField("DIRECT").get(null);
    } catch (ReflectiveOperationException e) {
      throw new LinkageError("this Java lacks the module jdk.unsupported: install a full JRE", e);
    }
  }

  /**
   * Returns an absolute path without "." and "..", which need not exist. Unlike {@link
   * Path#normalize}, it takes {@code link/..} to the parent of the link's target, as the kernel
   * does. Only names before a ".." are accessed. A path with a loop of links keeps its "..", so
   * that using it fails.
   */
  public static Path absolute(Path path) {
    Path given = path.toAbsolutePath();
    Path root = Objects.requireNonNull(given.getRoot());
    Deque<Path> left = new ArrayDeque<>();
    given.forEach(left::add);
    Path at = root;
    int links = 0;
    while (!left.isEmpty()) {
      Path name = left.pop();
      if (!name.toString().equals("..") || !Files.isSymbolicLink(at)) {
        at = at.resolve(name).normalize();
        continue;
      }
      if (++links > LINKS_MAX) {
        return given;
      }
      Path target;
      try {
        target = Files.readSymbolicLink(at);
      } catch (IOException e) {
        return given;
      }
      left.push(name);
      for (int i = target.getNameCount() - 1; i >= 0; i--) {
        left.push(withoutSlashes(target.getName(i)));
      }
      at = target.isAbsolute() ? root : Objects.requireNonNull(at.getParent());
    }
    return at;
  }

  /** Java keeps the redundant slashes of a link's target. A URI preserves the name's bytes. */
  private static Path withoutSlashes(Path name) {
    String uri = Path.of("/dev/null").resolve(name).toUri().toString();
    return Path.of(URI.create(uri.replaceAll("/+$", ""))).getName(2);
  }

  private static FileAttribute<?> permissions(String text) {
    return PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(text));
  }

  /** Creates a directory that only its owner can access, or restricts an existing one. */
  public static void createPrivateDirectory(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Files.createDirectories(directory, OWNER_ONLY_DIRECTORY);
    }
    makePrivate(directory);
  }

  /**
   * Removes the group's and others' access to a regular file or directory, if there is one. Follows
   * symbolic links. Only warns if the mode cannot be changed, as on a volume of another owner.
   */
  public static void makePrivate(Path path) throws IOException {
    if (!Files.isDirectory(path) && !Files.isRegularFile(path)) {
      return;
    }
    Set<PosixFilePermission> permissions = Files.getPosixFilePermissions(path);
    if (permissions.retainAll(OWNER)) {
      try {
        Files.setPosixFilePermissions(path, permissions);
      } catch (FileSystemException e) {
        log.warn(
            "other users can access {} ({}): run 'chmod go=' on it as its owner",
            path,
            e.getReason());
      }
    }
  }

  /**
   * Whether the modes of a file and of all directories above it let every user read it. Follows
   * symbolic links. False if the file is missing or out of this user's reach.
   */
  public static boolean isWorldReadable(Path file) {
    try {
      Path real = file.toRealPath();
      for (Path above = real.getParent(); above != null; above = above.getParent()) {
        if (!Files.getPosixFilePermissions(above).contains(PosixFilePermission.OTHERS_EXECUTE)) {
          return false;
        }
      }
      return Files.getPosixFilePermissions(real).contains(PosixFilePermission.OTHERS_READ);
    } catch (IOException e) {
      return false;
    }
  }

  /** Locks a file until its channel is closed. False if this or another process holds the lock. */
  public static boolean tryLock(FileChannel channel) throws IOException {
    try {
      return channel.tryLock() != null;
    } catch (OverlappingFileLockException e) {
      return false;
    }
  }

  /** Fsyncs a file, or a directory to make the creation and deletion of its entries durable. */
  public static void force(Path path) throws IOException {
    try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  /** Fsyncs a file and renames it atomically and durably. */
  public static void publish(Path written, Path name) throws IOException {
    force(written);
    Files.move(written, name, StandardCopyOption.ATOMIC_MOVE);
    force(name.resolveSibling("."));
  }

  /** Lists a directory, sorted by name. Empty if the directory does not exist. */
  public static List<Path> list(Path directory) throws IOException {
    if (!Files.exists(directory)) {
      return List.of();
    }
    try (Stream<Path> files = Files.list(directory)) {
      return files.sorted().toList();
    }
  }

  /** Empties a directory that has only files. */
  public static void deleteFiles(Path directory) throws IOException {
    for (Path file : list(directory)) {
      Files.delete(file);
    }
  }

  /** Deletes a directory recursively, if it exists. */
  public static void deleteTree(Path tree) throws IOException {
    if (Files.exists(tree)) {
      try (Stream<Path> files = Files.walk(tree)) {
        for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
          Files.delete(file);
        }
      }
    }
  }

  /** Whether a file is on a file system that keeps its data only in memory. */
  public static boolean isInMemory(Path file) throws IOException {
    return Set.of("tmpfs", "ramfs").contains(Files.getFileStore(file).type());
  }
}

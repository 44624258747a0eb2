package io.curvefs.hadoop;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.Paths;
import java.nio.file.attribute.UserDefinedFileAttributeView;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/**
 * An open mount point. Its files are reached through {@code /proc/self/fd}, so that after an
 * unmount no path leads to the directory below the mount point. Thread-safe.
 */
final class PinnedMount implements Closeable {
  private static final String LOCATION_XATTR = "curvefs.location"; // Java adds "user."
  private static final int LOCATION_BYTES_MAX = 8192;

  final MountInfoEntry entry;
  final String uuid;

  /** The mounted directory, as a path in the file system. */
  final Path root;

  private final FileChannel directory;
  private final Path descriptor;

  /** The paths in the file system on which something else is mounted. */
  private final List<Path> covered = new ArrayList<>();

  private PinnedMount(MountInfoEntry entry, List<MountInfoEntry> table, FileChannel directory)
      throws IOException {
    this.entry = entry;
    this.directory = directory;
    descriptor = findDescriptor(entry, directory);
    String[] location = readLocation(descriptor).split(":", 2);
    uuid = location[0];
    root = Paths.get(location[1]);
    for (MountInfoEntry other : table) {
      if (other.parentId.equals(entry.id)) {
        covered.add(root.resolve(Paths.get(entry.point).relativize(Paths.get(other.point))));
      }
    }
  }

  /** Throws {@link NoSuchFileException} if the mount is gone or covered. */
  static PinnedMount open(MountInfoEntry entry, List<MountInfoEntry> table) throws IOException {
    FileChannel directory = FileChannel.open(Paths.get(entry.point));
    try {
      return new PinnedMount(entry, table, directory);
    } catch (IOException | RuntimeException e) {
      directory.close();
      throw e;
    }
  }

  /** Java hides the number of a descriptor, so this marks it with a random offset. */
  private static Path findDescriptor(MountInfoEntry entry, FileChannel directory)
      throws IOException {
    long mark = ThreadLocalRandom.current().nextLong(1L << 61, 1L << 62);
    try {
      directory.position(mark);
    } catch (ClosedByInterruptException e) {
      throw e;
    } catch (IOException e) {
      throw coveredError(entry); // FUSE accepts any offset
    }
    List<String> wanted = Arrays.asList("pos:\t" + mark, "mnt_id:\t" + entry.id);
    try (DirectoryStream<Path> all = Files.newDirectoryStream(Paths.get("/proc/self/fdinfo"))) {
      for (Path info : all) {
        if (hasLines(info, wanted)) {
          return Paths.get("/proc/self/fd", info.getFileName().toString(), ".");
        }
      }
    }
    throw coveredError(entry);
  }

  private static IOException coveredError(MountInfoEntry entry) {
    return new NoSuchFileException(entry.point, null, "covered by another mount");
  }

  private static boolean hasLines(Path info, List<String> lines) throws IOException {
    try {
      return Files.readAllLines(info).containsAll(lines);
    } catch (ClosedByInterruptException e) {
      throw e;
    } catch (IOException e) {
      return false; // another thread has closed that descriptor
    }
  }

  private static String readLocation(Path directory) throws IOException {
    ByteBuffer value = ByteBuffer.allocate(LOCATION_BYTES_MAX);
    try {
      int length =
          Files.getFileAttributeView(directory, UserDefinedFileAttributeView.class)
              .read(LOCATION_XATTR, value);
      return new String(value.array(), 0, length, UTF_8);
    } catch (FileSystemException e) {
      throw new IOException(
          "the mount does not report its directory ("
              + e.getReason()
              + "): if it is older than CurveFS 0.9, unmount it and mount it again",
          e);
    }
  }

  boolean contains(Path path) {
    return path.startsWith(root) && covered.stream().noneMatch(path::startsWith);
  }

  boolean hasMountPointIn(Path tree) {
    return tree.equals(root) || covered.stream().anyMatch(point -> point.startsWith(tree));
  }

  /** The result is valid only while this mount is open. */
  Path resolve(Path path) {
    return descriptor.resolve(root.relativize(path));
  }

  @Override
  public void close() throws IOException {
    directory.close();
  }
}

package io.curvefs.metaserver.node;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Checks that a data directory holds an existing cluster. A disk that is not mounted yet leaves an
 * empty directory in its place, on which a metaserver would form an empty cluster.
 */
public final class DataDirectoryCheck {
  private static final Path FSTAB = Path.of("/etc/fstab");
  private static final Path MOUNTS = Path.of("/proc/self/mounts");

  private DataDirectoryCheck() {}

  /**
   * Checks that a server of a formed cluster has run on the directory and that its disk is mounted.
   *
   * @throws IOException with a one-line message that names the directory and the fix
   */
  public static void require(Path dataDirectory) throws IOException {
    require(dataDirectory, FSTAB, MOUNTS);
  }

  static void require(Path dataDirectory, Path fstab, Path mounts) throws IOException {
    boolean isThere = DataDirectory.isEstablished(dataDirectory); // first, to trigger an automount
    Optional<String> unmounted = unmounted(dataDirectory, fstab, mounts);
    if (unmounted.isPresent()) {
      throw new IOException(
          "%s is listed in /etc/fstab but not mounted, and --data-dir %s is on it: mount it"
              .formatted(unmounted.get(), dataDirectory));
    }
    if (!isThere) {
      throw new IOException(
          ("--data-dir %s %s, but --established requires existing cluster data: is its disk"
                  + " mounted? Only for a new cluster or a new disk, start once with --established=false")
              .formatted(
                  dataDirectory,
                  Files.exists(dataDirectory) ? "holds no cluster data" : "is missing"));
    }
  }

  /** Returns the mount point that should hold the directory, if nothing is mounted there. */
  private static Optional<String> unmounted(Path directory, Path fstab, Path mounts)
      throws IOException {
    Path real =
        Files.exists(directory) ? directory.toRealPath() : directory.toAbsolutePath().normalize();
    List<String> mounted = mountPoints(mounts);
    return mountPoints(fstab).stream()
        .filter(point -> (real + "/").startsWith(point + "/"))
        .max(Comparator.comparingInt(String::length))
        .filter(point -> !mounted.contains(point));
  }

  /**
   * Returns the mount points, except the root, from the second field of a table in fstab(5) format.
   * They are strings because some may not be valid paths in the process's locale.
   */
  private static List<String> mountPoints(Path table) throws IOException {
    if (!Files.exists(table)) {
      return List.of();
    }
    return new String(Files.readAllBytes(table), StandardCharsets.UTF_8)
        .lines()
        .map(line -> line.strip().split("\\s+"))
        .filter(fields -> fields.length > 1 && !fields[0].startsWith("#"))
        .map(fields -> fields[1].replace("\\040", " ").replaceFirst("/+$", ""))
        .filter(point -> point.startsWith("/"))
        .toList();
  }
}

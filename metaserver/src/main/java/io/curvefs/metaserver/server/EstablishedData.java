package io.curvefs.metaserver.server;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * Whether a data directory is the one that a cluster was formed on. A disk that is not mounted yet
 * leaves an empty directory in its place, on which a metaserver would form an empty cluster.
 */
public final class EstablishedData {
  private static final Path FSTAB = Path.of("/etc/fstab");
  private static final Path MOUNTS = Path.of("/proc/self/mounts");

  private EstablishedData() {}

  /**
   * Returns when a server of a formed cluster has run on the directory, and its disk is mounted.
   *
   * @throws IOException one line that names the directory and the remedy
   */
  public static void require(Path dataDirectory) throws IOException {
    require(dataDirectory, FSTAB, MOUNTS);
  }

  static void require(Path dataDirectory, Path fstab, Path mounts) throws IOException {
    boolean isThere = DataDirectory.isEstablished(dataDirectory); // has an automount come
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

  /** The mount point that the directory should be on, when nothing is mounted there. */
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
   * The second field of each line, of fstab(5) as of /proc/self/mounts, but not the root. Strings:
   * the process may have a locale in which some are no paths.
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

package io.curvefs.admin.sort;

import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The memory and the disk that one {@link ExternalSort} may use.
 *
 * @param directory receives the records that do not fit in memory
 */
public record SortSpace(Path directory, long memoryBytes) {
  /** Enough to sort four billion small records with a single merge. */
  private static final long MEMORY_BYTES_MAX = 128 << 20;

  /** Leaves room for a second sort, and for the rest of the command. */
  private static final int HEAP_SHARES = 8;

  /** Uses a directory, and a share of this process's heap. */
  public static SortSpace in(Path directory) {
    return new SortSpace(
        directory, Math.min(MEMORY_BYTES_MAX, Runtime.getRuntime().maxMemory() / HEAP_SHARES));
  }

  /** Uses the first of $TMPDIR, Java's temporary directory and /var/tmp that is on a disk. */
  public static SortSpace ofHost() {
    Path standard = Path.of(System.getProperty("java.io.tmpdir"));
    String chosen = System.getenv().getOrDefault("TMPDIR", "");
    return in(
        List.of(chosen.isEmpty() ? standard : Path.of(chosen), standard, Path.of("/var/tmp"))
            .stream()
            .filter(SortSpace::isWritableDisk)
            .findFirst()
            .orElse(standard));
  }

  private static boolean isWritableDisk(Path directory) {
    try {
      return Files.isDirectory(directory)
          && Files.isWritable(directory)
          && !LocalFiles.isInMemory(directory);
    } catch (IOException e) {
      return true; // in a chroot, the mount table may not show the type
    }
  }
}

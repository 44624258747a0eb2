package io.curvefs.cli.support;

import io.curvefs.admin.sort.SortSpace;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** The option of commands that sort on disk. */
public final class TempDirOption {
  @Option(
      names = "--temp-dir",
      paramLabel = "DIR",
      description =
          "The directory for temporary files, which take about 20 bytes for each object and for"
              + " each reference to one. Default: the first of $TMPDIR, /tmp and /var/tmp that is"
              + " on a disk.")
  private @Nullable Path directory;

  /** Rejects an unusable directory at once, because the first write may be hours away. */
  public SortSpace sortSpace() {
    if (directory == null) {
      return SortSpace.ofHost();
    }
    if (!Files.isDirectory(directory) || !Files.isWritable(directory)) {
      throw new IllegalArgumentException(
          "--temp-dir: %s is not a writable directory: create it, or choose another one"
              .formatted(directory));
    }
    return SortSpace.in(directory);
  }
}

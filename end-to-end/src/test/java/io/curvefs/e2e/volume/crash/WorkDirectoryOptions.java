package io.curvefs.e2e.volume.crash;

import io.curvefs.client.process.CurvefsHome;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** Working directory options for commands that start a temporary cluster. */
final class WorkDirectoryOptions {
  private static final Path TEMPORARY = Path.of("/var/tmp");

  @Option(
      names = "--data",
      paramLabel = "DIR",
      description = "Working directory; must be empty or new. Default: a new one in /var/tmp")
  private @Nullable Path data;

  @Option(names = "--keep", description = "Keep the working directory, including the logs.")
  private boolean keep;

  /**
   * Creates an installation with no processes started yet.
   *
   * @param name the command's name, used in the default directory name
   */
  LocalInstallation open(String name, Duration commandTimeout) throws IOException {
    Path directory = directory(name);
    if (directory.toString().matches(".*[\\s,].*")) {
      throw new IllegalArgumentException(
          "--data "
              + directory
              + ": the path is used in mount options and must not contain spaces or commas");
    }
    return new LocalInstallation(CurvefsHome.ofThisProcess(), directory, keep, commandTimeout);
  }

  /**
   * Returns the working directory. The default is on a disk, because tmpfs would distort the
   * results.
   */
  private Path directory(String name) {
    Path chosen = data;
    if (chosen == null) {
      Path parent =
          Files.isWritable(TEMPORARY) ? TEMPORARY : Path.of(System.getProperty("java.io.tmpdir"));
      chosen = parent.resolve("curvefs-" + name + "-" + ProcessHandle.current().pid());
    }
    return chosen.toAbsolutePath().normalize();
  }
}

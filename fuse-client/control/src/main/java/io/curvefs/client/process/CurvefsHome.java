package io.curvefs.client.process;

import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The checkout whose commands are run.
 *
 * @param directory the parent of {@code bin}
 */
public record CurvefsHome(Path directory) {
  /** The main class by which running CurveFS processes of every version are recognized. */
  public static final String MAIN_CLASS = "io.curvefs.client.cli.Curvefs";

  /** Returns the command line of a process; empty if it has exited or belongs to another user. */
  public static List<String> commandLine(ProcessHandle process) {
    try {
      Path file = Path.of("/proc", Long.toString(process.pid()), "cmdline");
      return List.of(FileNameCodec.of(Files.readAllBytes(file)).split("\0"));
    } catch (IOException e) {
      return List.of();
    }
  }

  /** Returns the checkout that this process was started from. */
  public static CurvefsHome ofThisProcess() throws IOException {
    String home = System.getProperty("curvefs.home");
    if (home == null || !Files.isExecutable(Path.of(home, "bin", "curvefs"))) {
      throw new IOException(
          "run this through bin/curvefs of a source checkout: it starts other commands"
              + " from there");
    }
    return new CurvefsHome(Path.of(home));
  }

  public String curvefs() {
    return directory.resolve("bin/curvefs").toString();
  }

  /** Returns the path of the command that mounts in the background. */
  public String mountCurvefs() {
    return directory.resolve("bin/mount.curvefs").toString();
  }

  /**
   * Returns the directory for persistent mount state, which no option changes: host-wide for root,
   * per user otherwise.
   */
  public static Path stateDirectory(boolean privileged, Path home) {
    return privileged ? Path.of("/var/lib/curvefs-client") : home.resolve(".local/state/curvefs");
  }
}

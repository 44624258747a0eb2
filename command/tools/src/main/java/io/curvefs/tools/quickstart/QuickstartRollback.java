package io.curvefs.tools.quickstart;

import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Undoes a quickstart that failed. Invariant: it stops no process and deletes no data from before
 * this run. The caller holds the lock of the data directory throughout.
 */
final class QuickstartRollback {
  private final QuickstartPaths paths;
  private final @Nullable QuickstartSettings earlier;
  private final boolean wasRunning;
  private final List<Path> absent;

  /**
   * Records the state before a run.
   *
   * @param absent the result of {@link #absentPaths} before the lock, which creates some of them
   */
  QuickstartRollback(QuickstartPaths paths, List<Path> absent) throws IOException {
    this.paths = paths;
    this.earlier = QuickstartSettings.load(paths.data()).orElse(null);
    this.wasRunning = earlier != null && isRunning(paths, earlier);
    this.absent = absent;
  }

  /** Returns the paths that a first run would create, children before their parent. */
  static List<Path> absentPaths(QuickstartPaths paths) {
    return Stream.concat(paths.owned().stream(), Stream.of(paths.data()))
        .filter(path -> Files.notExists(path, LinkOption.NOFOLLOW_LINKS))
        .toList();
  }

  private static boolean isRunning(QuickstartPaths paths, QuickstartSettings settings)
      throws IOException {
    return settings.isMounted(settings.mount())
        || BackgroundProcess.s3(paths, settings).running().isPresent()
        || BackgroundProcess.metaserver(paths, settings).running().isPresent();
  }

  /** Rolls back and prints what remains. Never throws, so that the run's own error is reported. */
  void run(QuickstartTeardown teardown) {
    String stop = "'curvefs stop" + paths.dataOption() + "'";
    if (wasRunning) { // a job may be using the mount, and needs the servers that were restarted
      System.out.println("The earlier quickstart keeps running: " + stop + " stops it");
      return;
    }
    try {
      Optional<QuickstartSettings> settings = QuickstartSettings.load(paths.data());
      if (settings.isPresent() && isRunning(paths, settings.get())) {
        teardown.stopProcesses(settings.get());
      }
      Quickstart.removeMountPoint(paths);
      if (earlier == null) {
        if (absent.contains(paths.metaserver())) {
          teardown.deleteTokens();
        }
        deleteNewFiles();
      } else {
        earlier.save(paths);
      }
    } catch (Exception e) {
      System.out.println("Cannot clean up (" + e.getMessage() + "): run " + stop);
    }
  }

  /** Keeps the logs, to which the error may refer. */
  private void deleteNewFiles() throws IOException {
    for (Path path : absent) {
      boolean onlyIfEmpty = path.equals(paths.logs()) || path.equals(paths.data());
      if (Files.exists(path) && (!onlyIfEmpty || DirectoryTrees.entries(path).isEmpty())) {
        DirectoryTrees.remove(path);
      }
    }
    if (Files.exists(paths.logs())) {
      System.out.println("Only the logs are kept, in " + paths.logs());
    }
  }
}

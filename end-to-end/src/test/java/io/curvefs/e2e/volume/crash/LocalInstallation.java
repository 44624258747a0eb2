package io.curvefs.e2e.volume.crash;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.process.ShutdownCloser;
import io.curvefs.localcluster.ChildProcesses;
import io.curvefs.localcluster.ForcedUnmount;
import io.curvefs.localcluster.LocalClusterArguments;
import io.curvefs.runtime.io.DirectoryTrees;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Servers and mounts on this machine, with one directory for all their files. All processes, mounts
 * and files are removed at the end, even after a failure or Ctrl-C, unless the files are to be
 * kept. Thread-safe. Command words are given as for {@link LocalClusterArguments#line}.
 */
public final class LocalInstallation implements AutoCloseable {
  private final long began = System.nanoTime();
  private final CurvefsHome home;
  private final Path directory;
  private final Duration commandTimeout;
  private final ChildProcesses children;
  private final ShutdownCloser open;
  private final List<Path> mountPoints = new ArrayList<>();

  /**
   * Prepares the directory without starting anything.
   *
   * @param directory a new directory, or an existing empty one, which is emptied but not removed at
   *     the end
   * @param keep keep the files at the end
   * @param commandTimeout the timeout for a command
   * @throws IOException if the directory is unusable or not empty; nothing is left behind
   */
  public LocalInstallation(CurvefsHome home, Path directory, boolean keep, Duration commandTimeout)
      throws IOException {
    this.home = home;
    this.directory = directory;
    this.commandTimeout = commandTimeout;
    boolean made = !Files.exists(directory);
    if (!DirectoryTrees.entries(Files.createDirectories(directory)).isEmpty()) {
      throw new IOException(directory + " is not empty: choose another directory with --data");
    }
    children = new ChildProcesses(Files.createDirectory(path("logs")));
    open = new ShutdownCloser();
    open.<AutoCloseable>add(() -> end(keep, made));
  }

  public Path path(String name) {
    return directory.resolve(name);
  }

  public ChildProcesses children() {
    return children;
  }

  /** Registers a resource to be closed before the processes are stopped. */
  public <T extends AutoCloseable> T own(T resource) {
    return open.add(resource);
  }

  /** Builds the command line of a curvefs command. */
  public List<String> curvefs(Object... words) {
    return LocalClusterArguments.line(home.curvefs(), LocalClusterArguments.line(words));
  }

  /** Runs a command to completion, and returns its output. */
  @CanIgnoreReturnValue
  public String run(Object... words) throws IOException {
    return children.run(commandTimeout, 0, LocalClusterArguments.line(words)).text();
  }

  /** Creates a mount point that is forcibly unmounted at the end. */
  public synchronized Path mountPoint(String name) throws IOException {
    Path root = Files.createDirectories(path("mount-" + name));
    mountPoints.add(root);
    return root;
  }

  /**
   * Builds the command line for a mount.
   *
   * @param root a {@link #mountPoint}
   * @param options at least one mount option, separated by commas
   */
  public List<String> mountCommand(String source, Path root, String options) {
    Path log = path("logs").resolve(root.getFileName() + ".log");
    return LocalClusterArguments.line(
        home.mountCurvefs(), source, root, "-o", "log_file=" + log + "," + options);
  }

  /** Returns the seconds since this object was created. */
  public double seconds() {
    return (System.nanoTime() - began) / 1e9;
  }

  /** Logs a step to standard error. */
  public void logStep(String step) {
    System.err.println("[%4.0f s] ".formatted(seconds()) + step);
  }

  private synchronized void end(boolean keep, boolean made) throws IOException {
    forceUnmountAll();
    children.close();
    forceUnmountAll(); // mounts that were still starting
    if (keep) {
      return;
    }
    DirectoryTrees.empty(directory);
    if (made) {
      Files.deleteIfExists(directory);
    }
  }

  private void forceUnmountAll() throws IOException {
    for (Path root : mountPoints) {
      ForcedUnmount.remove(root);
    }
  }

  /** Unmounts, stops the processes and removes the files. Idempotent. */
  @Override
  public void close() throws IOException {
    open.close();
  }
}

package io.curvefs.client.installation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Servers and mounts on this machine, with one directory for all their files. All processes, mounts
 * and files are removed at the end, even after a failure or Ctrl-C, unless the files are to be
 * kept. Thread-safe. Command words are given as for {@link Commands#line}.
 */
public final class Installation implements AutoCloseable {
  private final long began = System.nanoTime();
  private final Home home;
  private final Path directory;
  private final Duration commandMax;
  private final Children children;
  private final Cleanup open;
  private final List<Path> mountPoints = new ArrayList<>();

  /**
   * Prepares the directory without starting anything.
   *
   * @param directory a new directory, or an existing empty one, which is emptied but not removed at
   *     the end
   * @param keep keep the files at the end
   * @param commandMax the timeout for a command
   * @throws IOException if the directory is unusable or not empty; nothing is left behind
   */
  public Installation(Home home, Path directory, boolean keep, Duration commandMax)
      throws IOException {
    this.home = home;
    this.directory = directory;
    this.commandMax = commandMax;
    boolean made = !Files.exists(directory);
    if (!Trees.entries(Files.createDirectories(directory)).isEmpty()) {
      throw new IOException(directory + " is not empty: choose another directory with --data");
    }
    children = new Children(Files.createDirectory(path("logs")));
    open = new Cleanup();
    open.<AutoCloseable>add(() -> end(keep, made));
  }

  public Path path(String name) {
    return directory.resolve(name);
  }

  public Children children() {
    return children;
  }

  /** Registers a resource to be closed before the processes are stopped. */
  public <T extends AutoCloseable> T own(T resource) {
    return open.add(resource);
  }

  /** Builds the command line of a curvefs command. */
  public List<String> curvefs(Object... words) {
    return Commands.line(home.curvefs(), Commands.line(words));
  }

  /** Runs a command to completion, and returns its output. */
  @CanIgnoreReturnValue
  public String run(Object... words) throws IOException {
    return children.run(commandMax, 0, Commands.line(words)).text();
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
  public List<String> mounting(String source, Path root, String options) {
    Path log = path("logs").resolve(root.getFileName() + ".log");
    return Commands.line(
        home.mountCurvefs(), source, root, "-o", "log_file=" + log + "," + options);
  }

  /** Returns the seconds since this object was created. */
  public double seconds() {
    return (System.nanoTime() - began) / 1e9;
  }

  /** Logs a step to standard error. */
  public void say(String step) {
    System.err.println("[%4.0f s] ".formatted(seconds()) + step);
  }

  private synchronized void end(boolean keep, boolean made) throws IOException {
    abandonMounts();
    children.close();
    abandonMounts(); // mounts that were still starting
    if (keep) {
      return;
    }
    Trees.empty(directory);
    if (made) {
      Files.deleteIfExists(directory);
    }
  }

  private void abandonMounts() throws IOException {
    for (Path root : mountPoints) {
      AbandonedMount.remove(root);
    }
  }

  /** Unmounts, stops the processes and removes the files. Idempotent. */
  @Override
  public void close() throws IOException {
    open.close();
  }
}

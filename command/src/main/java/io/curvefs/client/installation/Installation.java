package io.curvefs.client.installation;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/**
 * Servers and mounts on this machine, with a directory for all their files. Whatever happens, and
 * at Ctrl-C too, nothing that was started or made remains, unless the files are to be kept.
 * Thread-safe. Words of commands are as {@link Commands#line} takes them.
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
   * Prepares the directory, and starts nothing yet.
   *
   * @param directory new, or somebody else's empty one, which is only emptied at the end
   * @param keep leave the files behind
   * @param commandMax how long a command may take
   * @throws IOException if the directory cannot be used or is not empty; nothing is left then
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

  /** Takes over the duty to close it, which is done before the processes end. */
  public <T extends AutoCloseable> T own(T resource) {
    return open.add(resource);
  }

  /** The line of a curvefs command. */
  public List<String> curvefs(Object... words) {
    return Commands.line(home.curvefs(), Commands.line(words));
  }

  /** Runs a command to its end, and returns what it prints. */
  @CanIgnoreReturnValue
  public String run(Object... words) throws IOException {
    return children.run(commandMax, 0, Commands.line(words)).text();
  }

  /** Makes a directory, from which whatever is mounted there is taken away at the end. */
  public synchronized Path mountPoint(String name) throws IOException {
    Path root = Files.createDirectories(path("mount-" + name));
    mountPoints.add(root);
    return root;
  }

  /**
   * The line of a command that mounts.
   *
   * @param root a {@link #mountPoint}
   * @param options separated by commas; at least one
   */
  public List<String> mounting(String source, Path root, String options) {
    Path log = path("logs").resolve(root.getFileName() + ".log");
    return Commands.line(
        home.mountCurvefs(), source, root, "-o", "log_file=" + log + "," + options);
  }

  /** Since its beginning. */
  public double seconds() {
    return (System.nanoTime() - began) / 1e9;
  }

  /** Tells of a step on standard error. */
  public void say(String step) {
    System.err.println("[%4.0f s] ".formatted(seconds()) + step);
  }

  private synchronized void end(boolean keep, boolean made) throws IOException {
    abandonMounts();
    children.close();
    abandonMounts(); // those that had only begun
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

  /** May be repeated. */
  @Override
  public void close() throws IOException {
    open.close();
  }
}

package io.curvefs.client.mount;

import io.curvefs.client.text.RawText;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A directory to mount on, and the commands that take mounts away. */
public final class MountPoint {
  private static final Logger log = LoggerFactory.getLogger(MountPoint.class);
  private static final int COMMAND_SECONDS_MAX = 30;

  /** Runs the other arguments with the first, in octal, as their last one. */
  private static final String NAMED =
      "LC_ALL=C; name=$(printf '%b.' \"$0\"); exec \"$@\" \"${name%.}\"";

  private MountPoint() {}

  /**
   * Makes sure that a directory can be mounted on. A mount there whose process is dead is taken
   * away.
   *
   * @return its canonical path
   * @throws IOException one line that says what is in the way
   */
  public static Path prepare(Path directory) throws IOException {
    Path absolute = directory.toAbsolutePath().normalize();
    Optional<MountTable.Entry> mounted = MountTable.at(absolute);
    if (mounted.isPresent() && mounted.get().isCurveFs()) {
      Path point = mounted.get().point();
      if (!isDead(point)) {
        throw new IOException(
            point + " is mounted already: unmount it first with 'curvefs umount " + point + "'");
      }
      log.warn("the mount at {} is dead; unmounting it", point);
      detach(point);
    }
    try {
      Path real = absolute.toRealPath();
      if (!Files.isDirectory(real)) {
        throw new IOException(real + " is not a directory: the mount point must be a directory");
      }
      requireEmpty(real);
      return real;
    } catch (NoSuchFileException e) {
      throw new IOException(absolute + " does not exist: create it with 'mkdir -p'", e);
    }
  }

  /** What is there was perhaps written while nothing was mounted, and would be hidden. */
  private static void requireEmpty(Path directory) throws IOException {
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
      if (entries.iterator().hasNext()) {
        throw new IOException(
            directory
                + " is not empty: its files are on the local disk and may have been written while"
                + " nothing was mounted. Move them away first; docs/using/mounting.md explains how"
                + " to prevent this");
      }
    } catch (AccessDeniedException e) {
      log.debug("cannot list {}", directory, e);
    }
  }

  /**
   * Has nobody write to a directory while nothing is mounted on it, not even root; as far as its
   * file system and this user's rights allow that.
   */
  public static void protect(Path directory) throws IOException {
    run(directory, "chattr", "+i");
  }

  /** Removes a directory that {@link #protect} was used on, unless something is in it. */
  public static void remove(Path directory) throws IOException {
    run(directory, "chattr", "-i");
    try {
      Files.deleteIfExists(directory);
    } catch (DirectoryNotEmptyException e) {
      log.warn("{} is not empty and is not removed", directory);
    }
  }

  /** A mount that answers with an error, or refuses to answer, has a process that says so. */
  private static boolean isDead(Path mountPoint) {
    try {
      MountHandle.containing(mountPoint).pid();
      return false;
    } catch (DeadMountException e) {
      return true;
    } catch (IOException e) {
      log.debug("cannot identify the process that serves {}", mountPoint, e);
      return false;
    }
  }

  /**
   * Takes a mount away, when nothing there is in use. With {@code -c}, which not everybody may use,
   * umount asks the mount nothing: it might not answer for long.
   */
  public static boolean unmount(Path directory) throws IOException {
    return run(directory, "umount", "-c")
        || run(directory, "umount")
        || run(directory, "fusermount", "-u");
  }

  /** Takes a mount out of the tree at once; what is open there stays open. */
  public static boolean detach(Path directory) throws IOException {
    return run(directory, "umount", "-c", "-l")
        || run(directory, "umount", "-l")
        || run(directory, "fusermount", "-u", "-z");
  }

  /** Runs a command on a directory, whose name may be of bytes that Java passes to none. */
  private static boolean run(Path directory, String... command) throws IOException {
    StringBuilder octal = new StringBuilder();
    for (byte b : RawText.bytes(directory)) {
      octal.append("\\0%03o".formatted(b & 0xFF));
    }
    List<String> shell = new ArrayList<>(List.of("sh", "-c", NAMED, octal.toString()));
    shell.addAll(List.of(command));
    Process process;
    try {
      process =
          new ProcessBuilder(shell)
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.DISCARD)
              .start();
    } catch (IOException e) {
      return false; // not installed
    }
    try {
      if (!process.waitFor(COMMAND_SECONDS_MAX, TimeUnit.SECONDS)) {
        process.destroyForcibly();
        return false;
      }
      return process.exitValue() == 0;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      process.destroyForcibly();
      throw new IOException("interrupted", e);
    }
  }
}

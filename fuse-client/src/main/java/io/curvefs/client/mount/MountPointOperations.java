package io.curvefs.client.mount;

import io.curvefs.client.control.DeadMountException;
import io.curvefs.client.control.MountControlClient;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.mount.options.MountOptions;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.runtime.io.LocalFiles;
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

/** Prepares directories as mount points, and runs the commands that unmount them. */
public final class MountPointOperations {
  private static final Logger log = LoggerFactory.getLogger(MountPointOperations.class);
  private static final int COMMAND_SECONDS_MAX = 30;

  /**
   * A shell script that decodes its first argument from octal escapes and appends it to the command
   * formed by the other arguments.
   */
  private static final String APPEND_PATH_SCRIPT =
      "LC_ALL=C; name=$(printf '%b.' \"$0\"); exec \"$@\" \"${name%.}\"";

  private MountPointOperations() {}

  /**
   * Checks that a directory can be used as a mount point, and unmounts a dead mount there.
   *
   * @return the directory's canonical path
   * @throws IOException if it cannot be used, with a one-line reason
   */
  public static Path prepare(Path directory) throws IOException {
    Path absolute = LocalFiles.absolute(directory);
    Optional<MountTable.MountEntry> mounted = MountTable.at(absolute);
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

  /**
   * Rejects a non-empty directory: its files may have been written while nothing was mounted, and
   * the mount would hide them.
   */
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
   * Makes a directory immutable, so that even root cannot write to it while nothing is mounted.
   * Best effort: this depends on the local file system and the user's privileges.
   */
  public static void protect(Path directory) throws IOException {
    run(directory, "chattr", "+i");
  }

  /** Removes a directory protected by {@link #protect}, unless it is not empty. */
  public static void remove(Path directory) throws IOException {
    run(directory, "chattr", "-i");
    try {
      Files.deleteIfExists(directory);
    } catch (DirectoryNotEmptyException e) {
      log.warn("{} is not empty and is not removed", directory);
    }
  }

  /**
   * Whether the mount's process has exited. Any other error, including a denied request, implies a
   * live process.
   */
  private static boolean isDead(Path mountPoint) {
    try {
      MountControlClient.containing(mountPoint).pid();
      return false;
    } catch (DeadMountException e) {
      return true;
    } catch (IOException e) {
      log.debug("cannot identify the process that serves {}", mountPoint, e);
      return false;
    }
  }

  /**
   * Unmounts a file system unless it is busy. Tries {@code umount -c} first, which not all users
   * may run, because it does not access the mount and so cannot block on it.
   */
  public static boolean unmount(Path directory) throws IOException {
    return run(directory, "umount", "-c")
        || run(directory, "umount")
        || run(directory, "fusermount", "-u");
  }

  /** Unmounts lazily: the mount is detached immediately and open files stay open. */
  public static boolean detach(Path directory) throws IOException {
    return run(directory, "umount", "-c", "-l")
        || run(directory, "umount", "-l")
        || run(directory, "fusermount", "-u", "-z");
  }

  /**
   * Runs a command on a directory, whose name may contain bytes that Java cannot pass as a process
   * argument.
   */
  private static boolean run(Path directory, String... command) throws IOException {
    StringBuilder octal = new StringBuilder();
    for (byte b : FileNameCodec.bytes(directory)) {
      octal.append("\\0%03o".formatted(b & 0xFF));
    }
    List<String> shell = new ArrayList<>(List.of("sh", "-c", APPEND_PATH_SCRIPT, octal.toString()));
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

  /** Checks that the mount's own directories are not below its mount point. */
  static void requireOutside(Path mountPoint, MountOptions options) throws IOException {
    if (options.diskCache().bytesMax() > 0) {
      requireOutside(mountPoint, options.diskCache().directories(), "cache_dir");
    }
    if (options.writeback().enabled()) {
      requireOutside(mountPoint, options.writeback().directories(), "writeback_dir");
    }
  }

  private static void requireOutside(Path mountPoint, List<Path> directories, String option)
      throws IOException {
    for (Path directory : directories) {
      if (directory.startsWith(mountPoint)) {
        throw new IOException(
            "option "
                + option
                + "="
                + directory
                + " is inside the mount itself: choose another directory");
      }
    }
  }
}

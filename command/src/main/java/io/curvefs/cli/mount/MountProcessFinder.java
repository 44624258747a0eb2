package io.curvefs.cli.mount;

import io.curvefs.client.control.MountTable;
import io.curvefs.client.file.writeback.journal.JournalSegmentDirectory;
import io.curvefs.client.mount.WorkerSuccession;
import io.curvefs.client.process.CurvefsHome;
import io.curvefs.client.state.MountState.UnsavedData;
import io.curvefs.client.text.FileNameCodec;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds the process of an unresponsive mount by its command line; see proc(5). */
final class MountProcessFinder {
  private MountProcessFinder() {}

  /**
   * Returns the newest process that serves the mount point. The mounts of older ones have been
   * detached.
   */
  static Optional<ProcessHandle> of(Path mountPoint) {
    return ProcessHandle.allProcesses()
        .filter(MountTable::isSharedWith)
        .filter(process -> mounts(process, mountPoint))
        .max(Comparator.comparing(process -> process.info().startInstant().orElse(Instant.MIN)));
  }

  /**
   * Finds the directories of a process's write-back journals from its open files. Empty if it has
   * no journal or belongs to another user.
   */
  static List<Path> journals(ProcessHandle process) {
    try (Stream<Path> open = Files.list(procFile(process, "fd"))) {
      return open.flatMap(descriptor -> target(descriptor).stream())
          .filter(JournalSegmentDirectory::isSegment)
          .map(Path::getParent)
          .distinct()
          .toList();
    } catch (IOException e) {
      return List.of();
    }
  }

  /** Finds a worker's state among its open files. It is unknown for a worker of another user. */
  static UnsavedData unsavedData(ProcessHandle worker) {
    String name = "/memfd:" + WorkerSuccession.STATE_LABEL + " (deleted)";
    try (Stream<Path> open = Files.list(procFile(worker, "fd"))) {
      Path state =
          open.filter(descriptor -> target(descriptor).equals(Optional.of(Path.of(name))))
              .findAny()
              .orElseThrow(() -> new NoSuchFileException(name));
      return UnsavedData.in(state);
    } catch (IOException | UncheckedIOException e) {
      return UnsavedData.UNKNOWN;
    }
  }

  /**
   * Returns whether the process has exited, counting zombies. The kernel keeps a zombie for as long
   * as one of its threads is blocked on a hung disk.
   */
  static boolean hasExited(ProcessHandle process) {
    try {
      String status = Files.readString(procFile(process, "stat"));
      return status.startsWith("Z", status.lastIndexOf(')') + 2);
    } catch (IOException e) {
      return !process.isAlive();
    }
  }

  private static Path procFile(ProcessHandle process, String name) {
    return Path.of("/proc", Long.toString(process.pid()), name);
  }

  private static Optional<Path> target(Path descriptor) {
    try {
      return Optional.of(Files.readSymbolicLink(descriptor));
    } catch (IOException e) {
      return Optional.empty(); // the descriptor was closed concurrently
    }
  }

  private static boolean mounts(ProcessHandle process, Path mountPoint) {
    List<String> words = CurvefsHome.commandLine(process);
    int command = words.indexOf(CurvefsHome.MAIN_CLASS) + 1;
    return command > 0
        && command < words.size()
        && words.get(command).equals("mount")
        && words.subList(command + 1, words.size()).stream()
            .anyMatch(word -> resolvesTo(word, process, mountPoint));
  }

  /**
   * Returns whether a command-line argument resolves to the mount point, relative to the process's
   * working directory.
   */
  private static boolean resolvesTo(String word, ProcessHandle process, Path mountPoint) {
    try {
      Path named =
          Files.readSymbolicLink(procFile(process, "cwd"))
              .resolve(FileNameCodec.path(word))
              .normalize();
      return named.equals(mountPoint) || named.toRealPath().equals(mountPoint);
    } catch (IOException | IllegalArgumentException e) {
      return false;
    }
  }
}

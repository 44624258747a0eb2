package io.curvefs.client.fuse.jnr;

import io.curvefs.client.text.ProcFiles;
import io.curvefs.client.vfs.CallerThreads;
import java.nio.file.Path;

/**
 * Detects from /proc whether a signal is killing a thread. FUSE's own interrupt request does not
 * say which signal arrived, and is sent neither for a second signal nor while a process exits.
 */
final class FatalSignalDetector implements CallerThreads {
  // Field numbers of proc_pid_stat(5).
  private static final int FIRST_AFTER_NAME = 3;
  private static final int FLAGS = 9;
  private static final int EXIT_CODE = 52;

  private static final long PF_EXITING = 0x4;
  private static final long SIGKILL = 1 << 8;
  private static final long TERMINATING_SIGNAL = 0x7f;

  @Override
  public boolean isRunning(int thread) {
    String status = ProcFiles.read(directory(thread).resolve("status"));
    return hasMemory(status) && !hasPendingKill(status);
  }

  @Override
  public boolean isKilled(int thread) {
    return isKilled(directory(thread));
  }

  private static Path directory(int thread) {
    return Path.of("/proc/" + thread + "/task/" + thread);
  }

  /**
   * Linux turns any signal that terminates a process into a pending SIGKILL for each thread. After
   * that the thread closes its files, and only its exit code tells a kill from a normal exit, whose
   * close has to wait for the data.
   *
   * <p>The exit code is in "stat", whose lock execve(2) holds while it waits for a FLUSH. That file
   * is therefore read only once the thread has released its memory: no execve(2) of its process can
   * take the lock until the thread is gone.
   */
  static boolean isKilled(Path thread) {
    String status = ProcFiles.read(thread.resolve("status"));
    if (hasMemory(status)) {
      return hasPendingKill(status);
    }
    String stat = status.isEmpty() ? "" : ProcFiles.read(thread.resolve("stat"));
    String[] fields = stat.substring(stat.lastIndexOf(')') + 1).strip().split(" ");
    if (fields.length <= EXIT_CODE - FIRST_AFTER_NAME) {
      return false; // the thread is gone, so it is not waiting
    }
    return (field(fields, FLAGS) & PF_EXITING) != 0
        && (field(fields, EXIT_CODE) & TERMINATING_SIGNAL) != 0;
  }

  private static boolean hasMemory(String status) {
    return !ProcFiles.field(status, "VmSize").isEmpty();
  }

  private static boolean hasPendingKill(String status) {
    return ProcFiles.field(status, "SigPnd").stream()
        .anyMatch(pending -> (Long.parseUnsignedLong(pending, 16) & SIGKILL) != 0);
  }

  private static long field(String[] fields, int number) {
    return Long.parseLong(fields[number - FIRST_AFTER_NAME]);
  }
}

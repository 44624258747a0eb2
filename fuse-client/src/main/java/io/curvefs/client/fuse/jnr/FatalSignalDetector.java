package io.curvefs.client.fuse.jnr;

import io.curvefs.client.text.ProcFiles;
import java.nio.file.Path;

/**
 * Detects from /proc/PID/stat whether a signal is killing a thread. FUSE's own interrupt request
 * does not say which signal arrived, and is sent neither for a second signal nor while a process
 * exits.
 */
final class FatalSignalDetector {
  // Field numbers of proc_pid_stat(5).
  private static final int FIRST_AFTER_NAME = 3;
  private static final int FLAGS = 9;
  private static final int PENDING_SIGNALS = 31;
  private static final int EXIT_CODE = 52;

  private static final long PF_EXITING = 0x4;
  private static final long SIGKILL = 1 << 8;
  private static final long TERMINATING_SIGNAL = 0x7f;

  private FatalSignalDetector() {}

  static boolean isKilled(int thread) {
    return isKilled(ProcFiles.read(Path.of("/proc/" + thread + "/task/" + thread + "/stat")));
  }

  /**
   * Linux turns any signal that terminates a process into a pending SIGKILL for each thread. After
   * that the thread closes its files, and only its exit code tells a kill from a normal exit, whose
   * close has to wait for the data.
   */
  private static boolean isKilled(String stat) {
    String[] fields = stat.substring(stat.lastIndexOf(')') + 1).strip().split(" ");
    if (fields.length <= EXIT_CODE - FIRST_AFTER_NAME) {
      return false; // the thread is gone, so it is not waiting
    }
    return (field(fields, FLAGS) & PF_EXITING) != 0
        ? (field(fields, EXIT_CODE) & TERMINATING_SIGNAL) != 0
        : (field(fields, PENDING_SIGNALS) & SIGKILL) != 0;
  }

  private static long field(String[] fields, int number) {
    return Long.parseLong(fields[number - FIRST_AFTER_NAME]);
  }
}

package io.curvefs.testing;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** Tells what a thread is waiting for, where a test cannot put a gate in its way. */
public final class BlockedThreads {
  private BlockedThreads() {}

  /** Whether the thread waits to be notified through an object of this class. */
  public static boolean waitsOn(Thread thread, Class<?> monitor) {
    ThreadInfo info = ManagementFactory.getThreadMXBean().getThreadInfo(thread.getId());
    return info != null
        && info.getThreadState() != Thread.State.BLOCKED
        && info.getLockInfo() != null
        && info.getLockInfo().getClassName().equals(monitor.getName());
  }

  /** Returns the calling thread's directory in /proc. */
  public static Path currentTask() {
    try {
      return Path.of("/proc/thread-self").toRealPath();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Whether a thread is in open(2) of a named pipe that has no writer.
   *
   * @param task the thread's {@link #currentTask}
   */
  public static boolean opensPipe(Path task) {
    try {
      return Files.readString(task.resolve("wchan")).matches(".*(partner|fifo|pipe).*");
    } catch (NoSuchFileException e) {
      return false; // the thread has ended
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

package io.curvefs.client.process;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Waits for processes to exit. */
public final class ProcessExitWaiter {
  private static final long POLL_MILLIS = 5;

  private ProcessExitWaiter() {}

  /**
   * Returns whether all threads of the process have exited. Unlike {@link ProcessHandle#isAlive},
   * this does not depend on its parent: the init process of a container may reap orphans late or
   * never.
   */
  public static boolean hasExited(ProcessHandle process) {
    try {
      String status =
          Files.readString(
              Path.of("/proc/" + process.pid() + "/status"), StandardCharsets.ISO_8859_1);
      return (status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n"))
          || !process.isAlive();
    } catch (IOException e) {
      return !process.isAlive();
    }
  }

  /**
   * Returns whether the process exited within the timeout.
   *
   * @throws IOException if interrupted
   */
  public static boolean await(ProcessHandle process, Duration timeout) throws IOException {
    long start = System.nanoTime();
    try {
      while (!hasExited(process)) {
        if (System.nanoTime() - start >= timeout.toNanos()) {
          return false;
        }
        TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
      }
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }

  /**
   * Like {@link #await}, for a child whose exit status is needed. Its handle may report the exit
   * before the status is available.
   */
  public static boolean awaitStatus(Process process, Duration timeout) throws IOException {
    try {
      return process.waitFor(timeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
  }

  public static void pause(long millis) throws IOException {
    try {
      TimeUnit.MILLISECONDS.sleep(millis);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw (IOException) new InterruptedIOException("interrupted").initCause(e);
    }
  }
}

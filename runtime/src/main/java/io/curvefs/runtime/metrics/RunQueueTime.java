package io.curvefs.runtime.metrics;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/**
 * The time for which a process's threads were ready to run but had no core. The kernel counts it
 * only for each live thread, so one that exits loses its time since the last call. Thread-safe.
 */
final class RunQueueTime {
  private final Path tasks;

  @GuardedBy("this")
  private Map<String, Long> nanosByThread = Map.of();

  @GuardedBy("this")
  private long totalNanos;

  /**
   * @param tasks a directory such as /proc/self/task
   */
  RunQueueTime(Path tasks) {
    this.tasks = tasks;
  }

  /** Returns the sum over the threads, which never decreases. It is 0 without schedstat files. */
  synchronized double seconds() {
    String[] threads = tasks.toFile().list();
    if (threads != null) {
      Map<String, Long> current = new HashMap<>();
      for (String thread : threads) {
        long earlier = nanosByThread.getOrDefault(thread, 0L);
        long nanos = read(thread, earlier);
        totalNanos += nanos < earlier ? nanos : nanos - earlier; // the id may have been reused
        current.put(thread, nanos);
      }
      nanosByThread = current;
    }
    return (double) totalNanos / 1e9;
  }

  private long read(String thread, long fallback) {
    try {
      String[] fields = Files.readString(tasks.resolve(thread).resolve("schedstat")).split(" ", -1);
      return fields.length < 3 ? fallback : Long.parseLong(fields[1]);
    } catch (IOException | NumberFormatException e) {
      return fallback;
    }
  }
}

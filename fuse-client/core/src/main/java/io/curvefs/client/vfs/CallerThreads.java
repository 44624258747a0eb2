package io.curvefs.client.vfs;

/** Describes the threads that send requests to this mount. Thread-safe, and never blocks. */
@FunctionalInterface
public interface CallerThreads {
  /** Whether a fatal signal has reached a thread. It is false for one that no longer exists. */
  boolean isKilled(int thread);

  /** Whether a thread exists, and is neither exiting nor being killed. The id 0 means unknown. */
  default boolean isRunning(int thread) {
    return thread != 0 && !isKilled(thread);
  }
}

package io.curvefs.client.vfs;

/** Describes the threads that send requests to this mount. Thread-safe, and never blocks. */
@FunctionalInterface
public interface CallerThreads {
  /** Whether a fatal signal has reached a thread. It is false for one that no longer exists. */
  boolean isKilled(int thread);

  /** Returns the main thread of a thread's process, or the thread itself if that is unknown. */
  default int mainThreadOf(int thread) {
    return thread;
  }
}

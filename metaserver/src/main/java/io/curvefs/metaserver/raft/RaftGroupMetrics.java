package io.curvefs.metaserver.raft;

import io.curvefs.proto.LogEntry;

/** Receives a group's counts and timings. Thread-safe. Times are in nanoseconds. */
@FunctionalInterface
public interface RaftGroupMetrics {
  /** An entry that this server proposed was applied. */
  void applied(LogEntry.BodyCase kind);

  /** Records the time from proposal to outcome of an entry that this server proposed. */
  default void committed(long nanos) {}

  /** Records the time taken to apply a batch of entries to the store. */
  default void batchApplied(long nanos) {}

  /** Records the time taken to write a batch of entries to the log with one fsync. */
  default void logWritten(long nanos) {}
}

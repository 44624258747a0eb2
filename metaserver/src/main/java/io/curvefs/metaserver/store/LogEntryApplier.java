package io.curvefs.metaserver.store;

import io.curvefs.proto.LogEntry;

/**
 * A replicated state machine that reads and updates rows.
 *
 * @param <O> the result of applying an entry
 */
@FunctionalInterface
public interface LogEntryApplier<O> {
  /**
   * Applies a committed entry. Called by one thread, in log order, on every server of the group, so
   * the result must depend only on the rows and the entry.
   *
   * @param index the entry's log index
   * @param rows the state after all earlier entries; receives the changes
   * @throws IllegalStateException if an invariant is violated, which stops the replica
   */
  O apply(LogEntry entry, long index, WriteSet rows);

  /**
   * Returns the entry to append in place of a proposed one. Called on any thread of the leader,
   * after it has applied the entries of all earlier terms.
   */
  default LogEntry beforeProposal(LogEntry entry, long term, RowView rows) {
    return entry;
  }
}

package io.curvefs.metaserver.raft;

import io.curvefs.metaserver.store.RowSnapshot;
import io.curvefs.proto.CheckReplicas;
import io.curvefs.runtime.rpc.HostPort;
import java.io.IOException;

/**
 * Watches the soundness of one running replica. Its methods are called on any thread, possibly with
 * locks held, so they must not wait for the replica.
 */
@FunctionalInterface
public interface ReplicaWatcher {
  /**
   * Reports that the replica's files are damaged, each time that is found. The watcher must have
   * the replica closed, unless it is the last copy of its group.
   */
  void onDamage(String problem);

  /** Reports that damage keeps the replica from applying entries, so that it has stopped. */
  default void onStoppedByDamage(String problem) {}

  /** Whether the replica is running although it is damaged. */
  default boolean isDamaged() {
    return false;
  }

  /**
   * Reports that the replica has applied an entry with {@code LogEntry.check}.
   *
   * @param rows the rows at that entry, which the watcher must close
   */
  default void onCheck(long index, CheckReplicas check, RowSnapshot rows) {
    rows.close();
  }

  /**
   * Reports that a snapshot is about to replace the replica's rows.
   *
   * @throws IOException if it must not, because that cannot be recorded
   */
  default void onSnapshotLoad() throws IOException {}

  /**
   * Returns an index that another member has reported as committed, or 0. A leader needs all
   * committed entries, so the replica helps no candidate without it, not even itself. This matters
   * if a member has silently lost entries, as when its disk was rolled back to an old copy.
   */
  default long committedElsewhere() {
    return 0;
  }

  /**
   * Reports what the replica has found on its disk, before it sends or receives any message.
   *
   * @throws IOException a {@code DamagedDataException} if the replica is known to have had more
   */
  default void onOpened(long term, long lastIndex) throws IOException {}

  /** Whether the replica may vote for another member, and count that member's vote. */
  default boolean mayVoteWith(HostPort member) {
    return true;
  }
}

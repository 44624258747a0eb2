package io.curvefs.metaserver.gc;

import io.curvefs.id.RaftGroupId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.ObjectHolds;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/**
 * Tells which of one file system's garbage a snapshot may refer to although it is not marked as
 * shared. Not thread-safe.
 *
 * <p>Invariant: before its hold ends, a snapshot has marked every source chunk that still exists,
 * unless a pending truncation hides it. So the garbage of later log entries is marked correctly.
 */
final class SnapshotGarbageBound {
  private final Map<RaftGroupId, Bound> bounds = new HashMap<>();

  private record Bound(long term, long generation, long logIndex) {}

  /**
   * Returns the log index up to which garbage must be treated as shared.
   *
   * @param holds read linearizably after the garbage; none is open
   */
  long logIndex(
      MetadataRaftGroup group, LeaderState leadership, int fileSystem, ObjectHolds holds) {
    if (!holds.getHadSnapshot()) {
      return -1;
    }
    Bound bound = bounds.get(group.id());
    // A deposed leader may have missed marks, so a bound is valid only in its own term.
    if (bound == null
        || bound.term != leadership.term()
        || bound.generation != holds.getGeneration()) {
      if (!group.rows().scan(RowKeys.pendingTruncations(fileSystem), null, 1).isEmpty()) {
        return Long.MAX_VALUE;
      }
      byte[] applied = Objects.requireNonNull(group.rows().get(RowKeys.appliedIndex()));
      bound =
          new Bound(leadership.term(), holds.getGeneration(), ByteBuffer.wrap(applied).getLong());
      bounds.put(group.id(), bound);
    }
    return bound.logIndex;
  }
}

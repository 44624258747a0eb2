package io.curvefs.metaserver.simulation;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.LogEntry;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The committed entries of one group. No fault loses them. */
final class CommittedLog {
  private final RaftGroupId group;

  /** The state before the first entry, which is empty unless the group was restored. */
  private final Checkpoint base;

  /** Null stands for an entry of Raft itself: a new term or a change of the members. */
  private final List<@Nullable LogEntry> entries = new ArrayList<>();

  /** The hash of the rows at each index where some replica has ended a batch. */
  private final Map<Long, Long> rowHashes = new HashMap<>();

  private Checkpoint newest;

  CommittedLog(RaftGroupId group, Checkpoint base) {
    this.group = group;
    this.base = base;
    this.newest = base;
  }

  Checkpoint base() {
    return base;
  }

  /** Returns the rows of the replica that has applied the most. */
  Checkpoint newest() {
    return newest;
  }

  long lastIndex() {
    return base.index() + entries.size();
  }

  void append(@Nullable LogEntry entry) {
    entries.add(entry);
  }

  @Nullable LogEntry get(long index) {
    return entries.get(Math.toIntExact(index - base.index() - 1));
  }

  /** Checks that every replica that reaches this index has the same rows there. */
  void recordApplied(Checkpoint applied) {
    Long expected = rowHashes.putIfAbsent(applied.index(), applied.rows().hash());
    if (expected != null && expected != applied.rows().hash()) {
      throw new AssertionError(
          "replicas of group %s have different rows at index %s".formatted(group, applied.index()));
    }
    if (applied.index() > newest.index()) {
      newest = applied;
    }
  }
}

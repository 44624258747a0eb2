package io.curvefs.metaserver.gc;

import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.BackupReferences;
import io.curvefs.proto.GroupIndex;
import io.curvefs.proto.HoldsReply;
import io.curvefs.proto.ObjectHold;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockSpans;
import java.util.ArrayList;
import java.util.List;

/**
 * The volume blocks that the held backups of one file system need in one Raft group. An outdated
 * instance releases blocks too early or too late, but never without a record. Immutable.
 */
record BackupBlocks(List<ObjectHold> holds, List<HeldView> views) {
  static final BackupBlocks NONE = new BackupBlocks(List.of(), List.of());

  /** A complete backup, with the group's last log index that it includes. */
  record HeldView(long index, BlockSpans blocks) {}

  static BackupBlocks of(RaftGroupId group, HoldsReply reply) {
    List<HeldView> views = new ArrayList<>();
    for (BackupReferences backup : reply.getReferencesList()) {
      for (GroupIndex applied : backup.getAppliedList()) {
        if (applied.getGroup() == group.value()) {
          views.add(
              new HeldView(applied.getIndex(), BlockSpans.fromDeltas(backup.getBlockBoundsList())));
        }
      }
    }
    return new BackupBlocks(reply.getHolds().getHoldsList(), views);
  }

  /** Whether a backup may need blocks that were freed at a log index. One in progress needs all. */
  boolean needs(BlockRange range, long freed) {
    return holds.stream().anyMatch(hold -> !hold.getComplete())
        || views.stream()
            .anyMatch(
                view -> view.index < freed && view.blocks.overlaps(range.address(), range.count()));
  }

  /**
   * Returns {@code ReleasedBlocks.unused_at}.
   *
   * @param begunAt earlier backups are ignored, because a rebuild may have gone back behind them
   */
  long unusedAt(BlockRange range, long freed, long begunAt) {
    return views.stream()
        .filter(view -> begunAt < view.index && view.index < freed)
        .filter(view -> !view.blocks.overlaps(range.address(), range.count()))
        .mapToLong(HeldView::index)
        .max()
        .orElse(0);
  }
}

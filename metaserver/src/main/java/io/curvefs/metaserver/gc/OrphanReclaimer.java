package io.curvefs.metaserver.gc;

import io.curvefs.error.StatusException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.session.OpenFileTable;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReclaimOrphans;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Removes unlinked files once no session has them open; clients cannot reopen them. Cycles through
 * each group's orphans, so that those held open for a long time do not block the others.
 * Single-threaded.
 */
final class OrphanReclaimer {
  private static final int ORPHANS_PER_STEP = 1000;

  /** The last orphan scanned in each group. If absent, the scan starts at the first. */
  private final Map<GroupId, byte[]> lastScanned = new HashMap<>();

  /**
   * Scans a batch of a group's orphans and removes those that are not open.
   *
   * @return whether more orphans remain in this pass
   */
  boolean reclaim(DataGroup group, LeaderState leadership) throws StatusException {
    leadership.opens().releaseRetained(System.nanoTime());
    List<Row> orphans =
        group.rows().scan(RowKeys.orphans(), lastScanned.get(group.id()), ORPHANS_PER_STEP);
    boolean more = orphans.size() == ORPHANS_PER_STEP;
    if (more) {
      lastScanned.put(group.id(), orphans.get(orphans.size() - 1).key());
    } else {
      lastScanned.remove(group.id());
    }
    Map<Integer, ReclaimOrphans.Builder> reclaimable = new HashMap<>();
    for (Row row : orphans) {
      int fileSystem = RowKeys.fileSystemOf(row.key());
      InodeId inode = new InodeId(RowKeys.inodeOf(row.key()));
      if (!leadership.opens().mayBeOpen(new OpenFileTable.FileKey(fileSystem, inode))) {
        reclaimable
            .computeIfAbsent(fileSystem, f -> ReclaimOrphans.newBuilder().setFileSystem(f))
            .addInodes(inode.value());
      }
    }
    for (ReclaimOrphans.Builder some : reclaimable.values()) {
      BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setReclaimOrphans(some));
    }
    return more;
  }
}

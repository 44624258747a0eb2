package io.curvefs.metaserver.reclaim;

import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View.Row;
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
final class OrphanReclaim {
  private static final int ORPHANS_PER_STEP = 1000;

  /** The last orphan scanned in each group. If absent, the scan starts at the first. */
  private final Map<GroupId, byte[]> seen = new HashMap<>();

  /**
   * Scans a batch of a group's orphans and removes those that are not open.
   *
   * @return whether more orphans remain in this pass
   */
  boolean reclaim(DataGroup group, Leadership leadership) throws RefusedException {
    leadership.opens().releaseRetained(System.nanoTime());
    List<Row> orphans = group.rows().scan(Keys.orphans(), seen.get(group.id()), ORPHANS_PER_STEP);
    boolean more = orphans.size() == ORPHANS_PER_STEP;
    if (more) {
      seen.put(group.id(), orphans.get(orphans.size() - 1).key());
    } else {
      seen.remove(group.id());
    }
    Map<Integer, ReclaimOrphans.Builder> ending = new HashMap<>();
    for (Row row : orphans) {
      int fileSystem = Keys.fileSystemOf(row.key());
      InodeId inode = new InodeId(Keys.inodeOf(row.key()));
      if (!leadership.opens().mayBeOpen(new OpenTable.File(fileSystem, inode))) {
        ending
            .computeIfAbsent(fileSystem, f -> ReclaimOrphans.newBuilder().setFileSystem(f))
            .addInodes(inode.value());
      }
    }
    for (ReclaimOrphans.Builder some : ending.values()) {
      Proposals.propose(group, leadership, LogEntry.newBuilder().setReclaimOrphans(some));
    }
    return more;
  }
}

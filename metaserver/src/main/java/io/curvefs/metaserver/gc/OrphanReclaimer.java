package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReclaimOrphans;
import io.curvefs.runtime.time.Scheduler;
import java.util.ArrayList;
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

  private final QueueScanner queues;

  OrphanReclaimer(Scheduler scheduler) {
    queues = new QueueScanner(scheduler);
  }

  /**
   * Scans a batch of a group's orphans and removes those that are not open.
   *
   * @return whether more orphans remain in this pass
   */
  boolean reclaim(MetadataRaftGroup group, LeaderState leadership) throws ErrorCodeException {
    leadership
        .opens()
        .releaseRetained(
            group.scheduler().nanoTime(), leadership.leases().periods().orphanRetention());
    QueueScanner.QueuePage page =
        queues.next(group.id(), group.rows(), RowKeys.orphans(), ORPHANS_PER_STEP);
    List<Row> orphans = page.rows();
    boolean more = orphans.size() == ORPHANS_PER_STEP;
    if (more) {
      page.resumeAt(orphans.size());
    }
    Map<Integer, List<Long>> reclaimable = new HashMap<>();
    for (Row row : orphans) {
      int fileSystem = RowKeys.fileSystemOf(row.key());
      InodeId inode = new InodeId(RowKeys.inodeOf(row.key()));
      SessionOpenInodeTracker.FileKey file = new SessionOpenInodeTracker.FileKey(fileSystem, inode);
      if (leadership.opens().mayBeOpen(file)) {
        leadership.opens().checkOrphan(file, group.scheduler().nanoTime());
      } else {
        reclaimable.computeIfAbsent(fileSystem, f -> new ArrayList<>()).add(inode.value());
      }
    }
    for (Map.Entry<Integer, List<Long>> some : reclaimable.entrySet()) {
      BlockingProposer.proposeYielding(
          group,
          leadership,
          some.getValue().size(),
          (from, to) ->
              LogEntry.newBuilder()
                  .setReclaimOrphans(
                      ReclaimOrphans.newBuilder()
                          .setFileSystem(some.getKey())
                          .addAllInodes(some.getValue().subList(from, to))));
    }
    return more;
  }
}

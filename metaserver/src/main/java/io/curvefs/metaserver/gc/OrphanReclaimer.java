package io.curvefs.metaserver.gc;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.AbsentSessions;
import io.curvefs.metaserver.session.AbsentSessions.Holder;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.HolderRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.proto.ChangeHolders;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.ReclaimOrphans;
import io.curvefs.proto.ReleaseHolder;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes unlinked files once no session has them open and none of their {@linkplain HolderRows
 * holders} is absent; clients cannot reopen them. Keeps the holders of the others current. Cycles
 * through each group's orphans, so that those held open for a long time do not block the others.
 * Single-threaded.
 */
final class OrphanReclaimer {
  private static final Logger log = LoggerFactory.getLogger(OrphanReclaimer.class);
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
    ChangeHolders.Builder changes = ChangeHolders.newBuilder();
    for (Row row : orphans) {
      int fileSystem = RowKeys.fileSystemOf(row.key());
      InodeId inode = new InodeId(RowKeys.inodeOf(row.key()));
      FileKey file = new FileKey(fileSystem, inode);
      // First, because an expiry moves a session's files from the leader's memory to the rows.
      boolean mayBeOpen = leadership.opens().mayBeOpen(file);
      if (mayBeOpen || HolderRows.hasAbsentHolder(group.rows(), fileSystem, inode)) {
        leadership.opens().checkOrphan(file, group.scheduler().nanoTime());
        updateHolders(group, leadership, file, changes);
      } else {
        reclaimable.computeIfAbsent(fileSystem, f -> new ArrayList<>()).add(inode.value());
      }
    }
    if (changes.getFilesCount() > 0 && group.storesHolders()) {
      BlockingProposer.propose(group, leadership, LogEntry.newBuilder().setChangeHolders(changes));
    }
    releaseHolders(group, leadership);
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

  /** Adds the change that a file's holders need, if any. */
  private static void updateHolders(
      MetadataRaftGroup group,
      LeaderState leadership,
      FileKey file,
      ChangeHolders.Builder changes) {
    SessionOpenInodeTracker opens = leadership.opens();
    List<SessionId> stored =
        HolderRows.holders(group.rows(), file.fileSystem(), file.inode()).stream()
            .map(SessionId::new)
            .toList();
    ChangeHolders.File.Builder change = ChangeHolders.File.newBuilder();
    opens.holdersBesides(file, stored).forEach(session -> change.addAdded(session.value()));
    for (SessionId session : stored) {
      if (!opens.isReported(session) || opens.isOpenBy(file, session)) {
        continue;
      }
      if (HolderRows.absence(group.rows(), file.fileSystem(), session.value()) == null) {
        change.addRemoved(session.value());
      } else if (leadership
          .absentSessions()
          .onHolding(new Holder(file.fileSystem(), session), group.scheduler().nanoTime())) {
        log.info(
            "group {}: keeping the removed files that expired session {} has open; see 'curvefs"
                + " clients --absent'",
            group.id(),
            session);
      }
    }
    if (change.getAddedCount() + change.getRemovedCount() > 0) {
      changes.addFiles(change.setFileSystem(file.fileSystem()).setInode(file.inode().value()));
    }
  }

  /** Ends the absence of the sessions whose mounts have returned, or have been away too long. */
  private static void releaseHolders(MetadataRaftGroup group, LeaderState leadership)
      throws ErrorCodeException {
    AbsentSessions absent = leadership.absentSessions();
    Duration retention = leadership.leases().periods().orphanRetention();
    for (Holder holder : absent.due(group.scheduler().nanoTime(), retention)) {
      int session = holder.session().value();
      if (ReplyCache.isAdmitted(group.rows(), session)) {
        continue; // its absence has yet to begin
      }
      if (HolderRows.absence(group.rows(), holder.fileSystem(), session) != null) {
        if (!group.storesHolders()) {
          continue;
        }
        BlockingProposer.propose(
            group,
            leadership,
            LogEntry.newBuilder()
                .setReleaseHolder(
                    ReleaseHolder.newBuilder()
                        .setFileSystem(holder.fileSystem())
                        .setSession(session)));
      }
      absent.forget(holder);
    }
  }
}

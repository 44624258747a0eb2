package io.curvefs.metaserver.group;

import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.state.ReplyCache;
import io.curvefs.proto.Absence;
import io.curvefs.proto.ChangeHolders;
import io.curvefs.proto.ExpireSession;
import io.curvefs.proto.Inode;
import io.curvefs.proto.LogEntry;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.Timestamp;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Ends a session in a group. Unless its mount has closed it, the mount may return, so the removed
 * files that it has open are kept. That includes those in the trash, which can be purged at any
 * time. Non-blocking, and repeatable.
 *
 * <p>Invariant: the leader forgets the session's open files only after the rows have them.
 */
public record SessionEnd(MetadataRaftGroup group, LeaderState leadership, Timestamp time) {
  private static final int FILES_PER_ENTRY = 1000;

  /** Ends a session that its mount has closed. */
  public CompletableFuture<Outcome> unmounted(ExpireSession expiry) {
    leadership.opens().releaseRetained(new SessionId(expiry.getSession()));
    return expire(expiry.toBuilder().setUnmounted(group.storesHolders()));
  }

  /**
   * Ends a session that is not known to be closed.
   *
   * @param host empty if unknown
   */
  public CompletableFuture<Outcome> timedOut(ExpireSession expiry, String host) {
    SessionId session = new SessionId(expiry.getSession());
    if (!group.storesHolders()) {
      leadership
          .opens()
          .retain(session, file -> removed(file) != null, group.scheduler().nanoTime());
      return expire(expiry.toBuilder());
    }
    ExpireSession.Builder entry = expiry.toBuilder();
    if (ReplyCache.isAdmitted(group.rows(), session.value())
        || ReplyCache.isExpired(group.rows(), session.value())) {
      entry.setAbsence(Absence.newBuilder().setSince(time.getSeconds()).setHost(host));
    }
    return addHolder(session).thenCompose(stored -> expire(entry));
  }

  private @Nullable Inode removed(FileKey file) {
    Inode inode = new NamespaceRows(group.rows(), file.fileSystem()).inode(file.inode());
    return inode != null && inode.getNlink() == 0 ? inode : null;
  }

  private CompletableFuture<?> addHolder(SessionId session) {
    List<ChangeHolders.File> files =
        leadership.opens().openBy(session).stream()
            .filter(
                file -> {
                  Inode inode = removed(file);
                  return inode != null && !inode.getHoldersList().contains(session.value());
                })
            .map(
                file ->
                    ChangeHolders.File.newBuilder()
                        .setFileSystem(file.fileSystem())
                        .setInode(file.inode().value())
                        .addAdded(session.value())
                        .build())
            .toList();
    CompletableFuture<?> stored = CompletableFuture.completedFuture(null);
    for (int from = 0; from < files.size(); from += FILES_PER_ENTRY) {
      ChangeHolders.Builder some =
          ChangeHolders.newBuilder()
              .addAllFiles(files.subList(from, Math.min(files.size(), from + FILES_PER_ENTRY)));
      stored = stored.thenCompose(earlier -> propose(LogEntry.newBuilder().setChangeHolders(some)));
    }
    return stored;
  }

  private CompletableFuture<Outcome> expire(ExpireSession.Builder expiry) {
    return propose(LogEntry.newBuilder().setExpireSession(expiry))
        .thenApply(
            outcome -> {
              leadership.removeSession(new SessionId(expiry.getSession()));
              return outcome;
            });
  }

  private CompletableFuture<Outcome> propose(LogEntry.Builder entry) {
    return group.propose(leadership, entry.setTime(time).build());
  }
}

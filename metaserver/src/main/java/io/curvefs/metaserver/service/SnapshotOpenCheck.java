package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadRequest;
import io.curvefs.runtime.rpc.RpcErrors;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps mounts that do not know snapshots from opening their files for writing. Rejecting the
 * commit would be too late: with write-back, fsync has returned by then.
 *
 * <p>Their requests have no access mode. However, an open for writing never has a lease number, and
 * an open for reading has one once the session has sent the group a full report of open files, even
 * with {@code noleases}. An open without one therefore waits for that report and then fails with
 * ESTALE, which the kernel retries once: a reader succeeds, and a writer gets the error.
 */
final class SnapshotOpenCheck {
  private SnapshotOpenCheck() {}

  /** Completes if the open may proceed. An inode's mark never changes, so this needs no barrier. */
  static CompletableFuture<?> check(
      MetadataRaftGroup group,
      LeaderState leadership,
      SessionLivenessQuery sessions,
      ReadRequest request) {
    if (request.getOpen().getKnowsSnapshots()
        || request.getLease() != 0
        || !isInSnapshot(group, request)) {
      return CompletableFuture.completedFuture(null);
    }
    SessionId session = new SessionId(request.getTarget().getSession());
    return sessions
        .isReadOnly(session)
        .thenCompose(
            readOnly ->
                readOnly
                    ? CompletableFuture.completedFuture(null)
                    : RpcErrors.failedWith(
                        leadership.opens().hasFullReport(session)
                            ? ErrorCode.ESTALE
                            : ErrorCode.BUSY,
                        "snapshots are read-only, and this mount may be opening one for writing"));
  }

  private static boolean isInSnapshot(MetadataRaftGroup group, ReadRequest request) {
    Inode inode =
        new NamespaceRows(group.rows(), request.getTarget().getFileSystem())
            .inode(new InodeId(request.getOpen().getInode()));
    return inode != null && inode.getExtras().hasSnapshot();
  }
}

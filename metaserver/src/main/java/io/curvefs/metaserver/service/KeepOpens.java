package io.curvefs.metaserver.service;

import io.curvefs.error.Refusal;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.DataGroup;
import io.curvefs.metaserver.group.Leadership;
import io.curvefs.metaserver.group.Placement;
import io.curvefs.metaserver.session.LeaseTable;
import io.curvefs.metaserver.session.OpenTable;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.OpenInode;
import io.curvefs.rpc.NotLeaderException;
import io.curvefs.rpc.RefusalReply;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Receives sessions' reports of their open files on a group's leader, and delivers lease recalls in
 * the responses. Thread-safe.
 */
record KeepOpens(Placement placement, Admission admission) {
  /** Below the clients' 4 s timeout per attempt. */
  private static final int WAIT_MILLIS_MAX = 3000;

  CompletableFuture<KeepOpenReply> handle(DataGroup group, KeepOpenRequest request) {
    Leadership leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    SessionId session = new SessionId(request.getTarget().getSession());
    return admission
        .admit(group, leadership, session)
        .thenCompose(
            admitted -> {
              OpenTable opens = leadership.opens();
              int fileSystem = request.getTarget().getFileSystem();
              Map<OpenTable.File, Long> opened = files(fileSystem, request);
              boolean noted =
                  request.getWhole()
                      ? opens.report(session, opened, request.getUpTo())
                      : opens.open(session, opened);
              if (!noted) {
                return RefusalReply.refused(Refusal.BUSY, "a file is shut just now");
              }
              for (OpenInode closed : request.getClosedList()) {
                opens.close(file(fileSystem, closed), session, closed.getNumber());
              }
              LeaseTable leases = leadership.leases();
              if (request.getLeaseTermMin() >= leadership.term()) {
                leases.reported(session);
              }
              // only now that the open files among the recalled inodes are recorded
              leases.forgotten(session, request.getForgotten());
              boolean known =
                  opens.isReported(session)
                      && (request.getWhole() || request.getTerm() == leadership.term());
              KeepOpenReply.Builder reply =
                  KeepOpenReply.newBuilder().setTerm(leadership.term()).setSendWhole(!known);
              return known && request.getWaitMillis() > 0 && placement.haveLeases()
                  ? lease(group, leadership, session, request.getWaitMillis(), reply)
                  : CompletableFuture.completedFuture(reply.build());
            });
  }

  /**
   * Renews the lease and long-polls for recalls. A server that is no longer the leader renews
   * nothing.
   */
  private static CompletableFuture<KeepOpenReply> lease(
      DataGroup group,
      Leadership leadership,
      SessionId session,
      int waitMillis,
      KeepOpenReply.Builder reply) {
    LeaseTable leases = leadership.leases();
    LeaseTable.Renewal renewal = leases.renew(session);
    reply.setLease(renewal.lease());
    if (renewal.renewed()) {
      reply.setLeaseMillis((int) LeaseTable.LEASE.toMillis());
    }
    return group
        .barrier(leadership)
        .thenCompose(
            passed ->
                renewal.isNew() // the session is waiting for its new lease
                    ? CompletableFuture.completedFuture(null)
                    : leases
                        .awaitForget(session)
                        .completeOnTimeout(
                            null, Math.min(waitMillis, WAIT_MILLIS_MAX), TimeUnit.MILLISECONDS))
        .thenCompose(
            waited -> {
              // the new leader is waiting for this session's report
              if (group.leadership() != leadership) {
                return CompletableFuture.failedFuture(new NotLeaderException(null));
              }
              LeaseTable.Forget forget = leases.toForget(session);
              forget.inodes().forEach(inode -> reply.addForget(inode.value()));
              return CompletableFuture.completedFuture(
                  reply.setForgetNumber(forget.number()).build());
            });
  }

  private static Map<OpenTable.File, Long> files(int fileSystem, KeepOpenRequest request) {
    Map<OpenTable.File, Long> files = new HashMap<>();
    for (OpenInode opened : request.getOpenedList()) {
      files.merge(file(fileSystem, opened), opened.getNumber(), Math::max);
    }
    return files;
  }

  private static OpenTable.File file(int fileSystem, OpenInode inode) {
    return new OpenTable.File(fileSystem, new InodeId(inode.getInode()));
  }
}

package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.group.PartitionPlacement;
import io.curvefs.metaserver.session.AbsentSessions.Holder;
import io.curvefs.metaserver.session.ChangeNotices;
import io.curvefs.metaserver.session.InodeLeaseTable;
import io.curvefs.metaserver.session.SessionOpenInodeTracker;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.proto.OpenInode;
import io.curvefs.runtime.rpc.NotLeaderException;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Receives sessions' reports of their open files on a group's leader, and delivers lease recalls in
 * the responses. Thread-safe.
 */
record OpenFileReportService(PartitionPlacement placement, SessionAdmission admission) {
  /**
   * Handles a report or a poll.
   *
   * @param isAbandoned whether the response is no longer needed; see {@link SharedPoll}
   */
  CompletableFuture<KeepOpenReply> handle(
      MetadataRaftGroup group, KeepOpenRequest request, BooleanSupplier isAbandoned) {
    LeaderState leadership = group.leadership();
    if (leadership == null) {
      return CompletableFuture.failedFuture(new NotLeaderException(null));
    }
    SessionId session = new SessionId(request.getTarget().getSession());
    return admission
        .admit(group, leadership, session)
        .thenCompose(
            admitted -> {
              SessionOpenInodeTracker opens = leadership.opens();
              int fileSystem = request.getTarget().getFileSystem();
              Map<FileKey, Long> opened = files(fileSystem, request);
              boolean recorded =
                  request.getFullList()
                      ? opens.report(session, opened, request.getUpTo())
                      : opens.open(session, opened);
              if (!recorded) {
                return RpcErrors.failedWith(ErrorCode.BUSY, "a file is shut just now");
              }
              if (request.getPreviousSession() != 0) {
                SessionId previous = new SessionId(request.getPreviousSession());
                opens.onMountReturned(previous, opened.keySet());
                if (request.getFullList()) {
                  leadership.absentSessions().onReturned(new Holder(fileSystem, previous));
                }
              }
              for (OpenInode closed : request.getClosedList()) {
                opens.close(file(fileSystem, closed), session, closed.getNumber());
              }
              updateWatches(leadership.notices(), session, request);
              recordKernelNames(leadership, session, request);
              InodeLeaseTable leases = leadership.leases();
              if (request.getLeaseTermMin() >= leadership.term()) {
                leases.reported(session);
              }
              // only now that the open files among the recalled inodes are recorded
              leases.acknowledgeRecall(session, request.getAcknowledgedRecall());
              boolean known =
                  !opens.needsReport(session)
                      && (request.getFullList() || request.getTerm() == leadership.term());
              KeepOpenReply.Builder reply =
                  KeepOpenReply.newBuilder()
                      .setTerm(leadership.term())
                      .setSendFullList(!known)
                      .setSharedWaitMillis((int) leases.periods().pollMillisMax());
              return known && request.getWaitMillis() > 0
                  ? lease(group, leadership, session, request, reply, isAbandoned)
                  : CompletableFuture.completedFuture(reply.build());
            });
  }

  private static void updateWatches(
      ChangeNotices notices, SessionId session, KeepOpenRequest request) {
    int fileSystem = request.getTarget().getFileSystem();
    if (request.getFullList() && request.getWatches()) {
      notices.onFullReport(session);
    } else if (request.getFullList()) {
      notices.removeSession(session);
    }
    request.getClosedList().forEach(closed -> notices.onClosed(session, file(fileSystem, closed)));
    for (NoticeAcknowledgement done : request.getAcknowledgedNoticesList()) {
      notices.acknowledge(session, new FileKey(fileSystem, new InodeId(done.getInode())), done);
    }
  }

  private static void recordKernelNames(
      LeaderState leadership, SessionId session, KeepOpenRequest request) {
    if (request.getFullList() && !leadership.leases().isSettled()) {
      leadership.removedNames().addForAllNames(session, request.getRemovedNamesMillis());
    }
    int millis = request.getKernelNamesMillis();
    if (millis == 0) {
      return;
    }
    if (request.getFullList() && !leadership.leases().isSettled()) {
      leadership.kernelNames().addForAllInodes(session, millis);
    }
    Set<Long> cached = Set.copyOf(request.getKernelNamesList());
    for (InodeId recalled : leadership.leases().pendingRecalls(session).inodes()) {
      if (cached.contains(recalled.value())) {
        leadership
            .kernelNames()
            .add(session, new FileKey(request.getTarget().getFileSystem(), recalled), millis);
      }
    }
  }

  /**
   * Renews the lease and long-polls for recalls. A server that is no longer the leader renews
   * nothing.
   */
  private static CompletableFuture<KeepOpenReply> lease(
      MetadataRaftGroup group,
      LeaderState leadership,
      SessionId session,
      KeepOpenRequest request,
      KeepOpenReply.Builder reply,
      BooleanSupplier isAbandoned) {
    InodeLeaseTable leases = leadership.leases();
    InodeLeaseTable.LeaseRenewal renewal = leases.renew(session);
    reply.setLease(renewal.lease()).setLeaseMillis((int) renewal.period().toMillis());
    // The barrier follows the wait, so that all polls that were held meanwhile share one.
    long mark = group.raft().barrierMark();
    CompletableFuture<@Nullable Void> woken =
        renewal.isNew() // the session is waiting for its new lease
            ? CompletableFuture.completedFuture(null)
            : leases.awaitRecall(session);
    leadership.notices().onPoll(session, request.getReceivedNotices(), woken);
    long waitMillis = Math.min(request.getWaitMillis(), leases.periods().pollMillisMax());
    return atMost(group.scheduler(), woken, Duration.ofMillis(waitMillis))
        .thenCompose(
            waited ->
                group.leadership() == leadership && !isAbandoned.getAsBoolean()
                    ? group.readBarrier(mark)
                    : CompletableFuture.completedFuture(null))
        .thenCompose(
            passed -> {
              if (isAbandoned.getAsBoolean()) { // it may have skipped the barrier
                return RpcErrors.failedWith(ErrorCode.BUSY, "the shared poll has ended");
              }
              // the new leader is waiting for this session's report
              if (group.leadership() != leadership) {
                return CompletableFuture.failedFuture(new NotLeaderException(null));
              }
              InodeLeaseTable.PendingRecalls forget = leases.pendingRecalls(session);
              int fileSystem = request.getTarget().getFileSystem();
              for (InodeId inode : forget.inodes()) {
                reply.addRecalled(inode.value());
                if (leadership
                    .kernelNames()
                    .isLosingName(new FileKey(fileSystem, inode), session)) {
                  reply.addLosingName(inode.value());
                }
              }
              ChangeNoticeService.addNotices(group, leadership, request.getTarget(), reply);
              if (request.hasReceivedReads()) {
                leadership.recentReads().addTo(reply, request, renewal.isNew());
              }
              reply.setRecallHasChange(forget.hasChange());
              reply.setHasDelayed(leadership.takeHasDelayed(session));
              return CompletableFuture.completedFuture(
                  reply.setRecallNumber(forget.number()).build());
            });
  }

  private static Map<FileKey, Long> files(int fileSystem, KeepOpenRequest request) {
    Map<FileKey, Long> files = new HashMap<>();
    for (OpenInode opened : request.getOpenedList()) {
      files.merge(file(fileSystem, opened), opened.getNumber(), Math::max);
    }
    return files;
  }

  private static FileKey file(int fileSystem, OpenInode inode) {
    return new FileKey(fileSystem, new InodeId(inode.getInode()));
  }

  @SuppressWarnings("NullAway") // it does not infer a nullable type argument
  private static CompletableFuture<?> atMost(
      Scheduler scheduler, CompletableFuture<@Nullable Void> wait, Duration timeout) {
    return scheduler.completeOnTimeout(wait, null, timeout);
  }
}

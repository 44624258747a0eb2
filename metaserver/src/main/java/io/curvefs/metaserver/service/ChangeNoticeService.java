package io.curvefs.metaserver.service;

import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.group.LeaderState;
import io.curvefs.metaserver.group.MetadataRaftGroup;
import io.curvefs.metaserver.session.ChangeNotices;
import io.curvefs.metaserver.session.NoticeBuilder;
import io.curvefs.metaserver.session.RecentChanges.Verdict;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.GetInodes;
import io.curvefs.proto.GetInodes.UpdateNotice;
import io.curvefs.proto.Inode;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.Outcome;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Target;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.slice.ContentChanges;
import io.curvefs.slice.FileSpans;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;

/**
 * Sends notices of changes to the sessions that have a file open, lets writers wait, and tells a
 * mount that has lost its session whether it has missed a change.
 */
final class ChangeNoticeService {
  /** How long a writer's wait is held before it must be repeated. */
  private static final Duration HOLD_MAX = Duration.ofSeconds(1);

  /** How long a comparison pauses for a change that is applied, but may not be recorded yet. */
  private static final Duration RECORD_PAUSE = Duration.ofMillis(20);

  private ChangeNoticeService() {}

  /** Returns the file whose content a request changes, if any. */
  private static @Nullable FileKey changedFile(MutateRequest request) {
    long inode = ContentChanges.inodeOf(request);
    return inode <= 0 ? null : new FileKey(request.getTarget().getFileSystem(), new InodeId(inode));
  }

  private static SessionId sessionOf(Target target) {
    return new SessionId(target.getSession());
  }

  /** Returns the argument for {@link #afterChange}. Call it just before the proposal. */
  static @Nullable Inode beforeChange(
      MetadataRaftGroup group, LeaderState leadership, MutateRequest request) {
    FileKey file = changedFile(request);
    if (file != null
        && !request.getCommit().getAppend()
        && (request.getCommit().hasExpected() || request.getCommit().getStagedCount() > 0)
        && leadership.opens().mayBeOpenByOthers(file, sessionOf(request.getTarget()))) {
      byte[] applied = Objects.requireNonNull(group.rows().get(RowKeys.appliedIndex()));
      leadership.mergeGrace().beforeOverwrite(file, ByteBuffer.wrap(applied).getLong());
    }
    return file == null
        ? null
        : new NamespaceRows(group.rows(), file.fileSystem()).inode(file.inode());
  }

  /** Records an applied request, notifies its watchers, and returns {@code MutateReply.notice}. */
  static long afterChange(
      LeaderState leadership, MutateRequest request, @Nullable Inode planned, Outcome outcome) {
    FileKey file = changedFile(request);
    Inode after = outcome.getInode();
    if (file == null || (planned != null && planned.getDataVersion() == after.getDataVersion())) {
      return 0;
    }
    long previous =
        outcome.hasPreviousDataVersion()
            ? outcome.getPreviousDataVersion()
            : after.getDataVersion() - 1;
    SessionId writer = sessionOf(request.getTarget());
    boolean isShared = leadership.opens().isOpenByOthers(file, writer);
    if (planned != null && outcome.hasInode()) {
      List<FileSpan> changed = NoticeBuilder.changedBytes(request, planned, after);
      leadership
          .recentChanges()
          .add(
              file,
              writer.value(),
              previous,
              after.getDataVersion(),
              changed,
              NoticeBuilder.isExact(request, planned),
              isShared);
    }
    if (!isShared) {
      return 0;
    }
    ChangeNotice change =
        planned == null
            ? NoticeBuilder.of(request, Inode.getDefaultInstance(), false, after)
            : NoticeBuilder.of(request, planned, planned.getDataVersion() == previous, after);
    return leadership.notices().onChanged(file, writer, change);
  }

  /** Serves {@code GetInodes.compared}, given the reply with the inode. */
  static CompletableFuture<ReadReply> compare(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request, ReadReply reply) {
    if (request.getGetInodes().getCompared().getSpansCount() > FileSpans.SPANS_MAX) {
      return RpcErrors.failedWith(ErrorCode.BAD_REQUEST, "too many ranges to compare");
    }
    return reply.getInodesCount() == 1
        ? compare(group, leadership, request, reply, Deadline.in(group.scheduler(), HOLD_MAX))
        : CompletableFuture.completedFuture(reply);
  }

  private static CompletableFuture<ReadReply> compare(
      MetadataRaftGroup group,
      LeaderState leadership,
      ReadRequest request,
      ReadReply reply,
      Deadline patience) {
    Inode now = reply.getInodes(0);
    FileKey file = new FileKey(request.getTarget().getFileSystem(), new InodeId(now.getId()));
    Verdict verdict =
        leadership
            .recentChanges()
            .compare(file, request.getGetInodes().getCompared(), now.getDataVersion());
    if (verdict != Verdict.UNKNOWN || patience.hasPassed()) {
      boolean isOverwritten =
          leadership.recentChanges().isOverwritten(file, request.getGetInodes().getCompared());
      return CompletableFuture.completedFuture(
          reply.toBuilder()
              .setUntouched(verdict == Verdict.UNTOUCHED)
              .setTouched(verdict == Verdict.TOUCHED)
              .setOverwritten(isOverwritten)
              .build());
    }
    return group
        .scheduler()
        .completeOnTimeout(new CompletableFuture<Boolean>(), false, RECORD_PAUSE)
        .thenCompose(paused -> compare(group, leadership, request, reply, patience));
  }

  /** Adds a session's notices to the response to its poll. */
  static void addNotices(
      MetadataRaftGroup group, LeaderState leadership, Target target, KeepOpenReply.Builder reply) {
    leadership.notices().addTo(reply, sessionOf(target));
    NamespaceRows rows = new NamespaceRows(group.rows(), target.getFileSystem());
    for (int i = 0; i < reply.getNoticesCount(); i++) {
      ChangeNotice notice = reply.getNotices(i);
      Inode file = rows.inode(new InodeId(notice.getInode()));
      if (file != null) {
        reply.setNotices(i, notice.toBuilder().setFile(file));
      }
    }
  }

  /** Whether a request is for {@link #await}. */
  static boolean isWait(GetInodes get) {
    return get.getIdsCount() == 1
        && (get.getAwaitedNotice() != 0 || get.getUpdateNotice() != UpdateNotice.NONE);
  }

  /**
   * Serves {@code GetInodes.awaited_notice} and {@code update_notice}. A new leader knows the
   * watchers only once all sessions have reported, and a former leader must not take their silence
   * for an expired lease.
   */
  static CompletableFuture<ReadReply> await(
      MetadataRaftGroup group, LeaderState leadership, ReadRequest request) {
    InodeId inode = new InodeId(request.getGetInodes().getIds(0));
    FileKey file = new FileKey(request.getTarget().getFileSystem(), inode);
    if (!leadership.leases().isSettled()) {
      return hold(group, leadership.leases().awaitSettled().thenApply(settled -> true))
          .thenApply(
              any -> {
                leadership.leases().expire();
                return repeat(ContentChanges.UNKNOWN_NOTICE).setShared(true).build();
              });
    }
    long continued = request.getGetInodes().getAwaitedNotice();
    ChangeNotices notices = leadership.notices();
    SessionId writer = sessionOf(request.getTarget());
    LongFunction<CompletableFuture<Long>> settle =
        awaited ->
            awaited == 0
                ? CompletableFuture.completedFuture(0L)
                : hold(group, notices.awaitSettled(file, writer, awaited))
                    .thenApply(isSettled -> isSettled ? 0 : awaited);
    UpdateNotice kind = request.getGetInodes().getUpdateNotice();
    if (kind != UpdateNotice.NONE) {
      return settle
          .apply(
              notices.isOfThisTerm(continued)
                  ? continued
                  : notices.notifyUpdaters(file, writer, kind == UpdateNotice.FLUSH))
          .thenApply(left -> repeat(left).setShared(notices.checkOtherUpdaters(file, writer)))
          .thenCompose(reply -> group.barrier(leadership).thenApply(passed -> reply.build()));
    }
    long number = notices.inThisTerm(continued);
    return settle
        .apply(number)
        .thenCompose(
            left ->
                left != 0
                    ? CompletableFuture.completedFuture(left)
                    : settle.apply(notices.onSynced(file, writer, number)))
        .thenCompose(left -> group.barrier(leadership).thenApply(passed -> repeat(left).build()));
  }

  private static CompletableFuture<Boolean> hold(
      MetadataRaftGroup group, CompletableFuture<Boolean> wait) {
    return group.scheduler().completeOnTimeout(wait, false, HOLD_MAX);
  }

  private static ReadReply.Builder repeat(long notice) {
    return ReadReply.newBuilder().setAwaitedNotice(notice);
  }
}

package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.Discards;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.GetDiscards;
import io.curvefs.proto.IntentBasis;
import io.curvefs.proto.MutateReply;
import io.curvefs.proto.MutateRequest;
import io.curvefs.proto.ReadRequest;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReturnBlocks;
import io.curvefs.proto.SyncReuse;
import io.curvefs.proto.SyncReuseReply;
import io.curvefs.proto.WriteIntent;
import io.curvefs.runtime.rpc.Deadline;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;

/**
 * Sends the metaserver requests with which a mount reserves, returns and discards volume blocks
 * that belong to no file. Thread-safe.
 */
public final class BlockReservationClient {
  /**
   * How long it takes for this mount's closes to take effect in every Raft group. For half of this
   * time, a group caches the result that other groups have no blocks to lend.
   */
  public static final Duration CLOSE_PROPAGATION_DELAY = Duration.ofSeconds(1);

  /** The timeout for requests that can be retried at any time. */
  private static final Duration RETURN_TIMEOUT = Duration.ofSeconds(4);

  /** The timeout for a heartbeat and the close report that follows it. */
  private static final Duration REPORT_TIMEOUT = Duration.ofSeconds(10);

  private final AtomicLong closeReportsSeen = new AtomicLong();
  private final MetaClient meta;
  private final OpenFileTracker openFiles;
  private final SessionKeeper sessions;
  private final MutationSender changes;

  /** When a close report was last observed while a volume was full; null if never. */
  private volatile @Nullable Long closesReportedAt;

  BlockReservationClient(MetaClient meta, OpenFileTracker openFiles, SessionKeeper sessions) {
    this.meta = meta;
    this.openFiles = openFiles;
    this.sessions = sessions;
    this.changes = meta.mutations();
  }

  /** Whether the session's lease is certain to be valid now. */
  public boolean isCurrent(SessionId session) {
    return sessions.isCurrent(session);
  }

  /**
   * Waits until the mount has a valid lease, in the same session or a new one.
   *
   * @throws ErrorCodeException BUSY if the operation timeout expires first
   */
  public void awaitSession() throws ErrorCodeException {
    changes.inSession(session -> session);
  }

  /** Whether the session has ended, which releases its reservations. */
  public boolean hasEnded(SessionId session) {
    return sessions.hasEnded(session);
  }

  /**
   * Blocks reserved by a session.
   *
   * @param number higher than that of every earlier reservation in the group
   * @param scarce whether space is low, so that blocks not needed soon should be returned
   */
  public record ReserveResult(
      SessionId session, long number, List<BlockRange> ranges, boolean scarce) {}

  /**
   * Reserves blocks.
   *
   * @throws ErrorCodeException ENOSPC if there is no space; SPACE_QUARANTINED if space is
   *     quarantined and a retry may succeed; SPACE_HELD_OPEN if a retry may succeed after a file is
   *     closed, see {@link #reportCloses}
   */
  public ReserveResult reserve(Reserve.Builder reserve) throws ErrorCodeException {
    RaftGroupId group = meta.groupOf(new InodeId(reserve.getInode()));
    meta.use(group);
    return changes.inSession(
        session -> {
          MutateRequest.Builder request = MutateRequest.newBuilder().setReserve(reserve);
          MutateReply reply = changes.mutate(group, session, request, changes.deadline());
          return new ReserveResult(
              session.id, reply.getNumber(), reply.getReservedList(), reply.getLowSpace());
        });
  }

  /**
   * Reports this mount's closed files, because a removed file keeps its blocks until its close is
   * reported. Waits for the report for up to {@link #REPORT_TIMEOUT}.
   *
   * @return whether any closes were reported, so that space may be freed within {@link
   *     #CLOSE_PROPAGATION_DELAY}
   */
  public boolean reportCloses() {
    if (openFiles.hasUnreportedCloses()) {
      sessions.heartbeatNow();
      try {
        openFiles.awaitClosesReported(
            meta.scheduler(), Deadline.in(meta.scheduler(), REPORT_TIMEOUT));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt(); // the interrupt ends the writer's next pause
      }
    }
    // Also count closes reported by a regular heartbeat between the failed reservation and this
    // call.
    long ended = openFiles.closeReportsEnded();
    if (closeReportsSeen.getAndSet(ended) != ended) {
      closesReportedAt = meta.scheduler().nanoTime();
    }
    Long reportedAt = closesReportedAt;
    return reportedAt != null
        && meta.scheduler().nanoTime() - reportedAt < CLOSE_PROPAGATION_DELAY.toNanos();
  }

  /**
   * Returns blocks that a session has reserved, as the end of the session would. Uses a short
   * timeout; {@link #resolveInDoubt} resolves a request that times out.
   */
  public void returnBlocks(RaftGroupId group, SessionId owner, ReturnBlocks.Builder blocks)
      throws ErrorCodeException {
    SessionKeeper.ClientSession session = sessions.find(owner);
    if (session != null) {
      returnBlocks(group, session, blocks);
    }
  }

  private void returnBlocks(
      RaftGroupId group, SessionKeeper.ClientSession session, ReturnBlocks.Builder blocks)
      throws ErrorCodeException {
    changes.mutate(
        group,
        session,
        MutateRequest.newBuilder().setReturnBlocks(blocks),
        Deadline.in(meta.scheduler(), RETURN_TIMEOUT));
  }

  /**
   * Resolves the outcome of reservations and returns that timed out, and returns any blocks that
   * such a reservation obtained. After another timeout, leaves the remaining requests for the next
   * call.
   */
  public void resolveInDoubt() {
    BlockReservationRetryQueue.SlottedRequest request = changes.inDoubtRequests().next();
    while (request != null) {
      if (!sessions.hasEnded(request.session().id)) { // otherwise the blocks are already free
        try {
          MutateReply late = changes.send(request, Deadline.in(meta.scheduler(), RETURN_TIMEOUT));
          if (late.getReservedCount() > 0) {
            returnBlocks(
                request.group(),
                request.session(),
                ReturnBlocks.newBuilder()
                    .setNumberMax(late.getNumber())
                    .addAllRanges(late.getReservedList()));
          }
        } catch (ErrorCodeException e) {
          if (e.isInDoubt()) {
            return; // the request has been requeued
          }
          // Nothing was reserved, or the session has ended.
        }
      }
      request = changes.inDoubtRequests().next();
    }
  }

  /**
   * Fetches a group's freed blocks that should be discarded on their volumes. The discards must
   * complete within a quarter of the quarantine period, counted from before this call.
   *
   * @param done keys given to this session that it has discarded or will not discard
   */
  public Discards discards(RaftGroupId group, List<ByteString> done, int rangesMax)
      throws ErrorCodeException {
    return changes.inSession(
        session ->
            meta.reads()
                .read(
                    group,
                    ReadRequest.newBuilder()
                        .setGetDiscards(
                            GetDiscards.newBuilder()
                                .addAllDone(done)
                                .setRecordsReuse(true)
                                .setRangesMax(rangesMax)),
                    session.id.value())
                .getDiscards());
  }

  /** Sends one step of the exchange of reuse records. */
  public SyncReuseReply syncReuse(RaftGroupId group, SyncReuse step, boolean mayWrite)
      throws ErrorCodeException {
    ReadRequest.Builder request = ReadRequest.newBuilder();
    if (!mayWrite) {
      return meta.reads().read(group, request.setCompareReuse(step), 0).getReuse();
    }
    return changes.inSession(
        session ->
            meta.reads().read(group, request.setRecordReuse(step), session.id.value()).getReuse());
  }

  /**
   * A write intent that the metaservers have stored.
   *
   * @param session the one that sent it
   * @param isShared see {@code MutateReply.shared_blocks}
   * @param hasLiveRival whether that has another cause than intents whose sessions have ended
   * @param blocksOfSoleWriters see {@code MutateReply.blocks_of_sole_writers}
   */
  public record StoredIntent(
      SessionId session,
      boolean isShared,
      boolean hasLiveRival,
      List<BlockRange> blocksOfSoleWriters,
      List<Integer> unrecordedVolumes) {
    public StoredIntent(SessionId session, MutateReply reply) {
      this(
          session,
          reply.getSharedBlocks(),
          reply.getSharedBlocks() && !reply.getSharedOnlyWithEndedSessions(),
          reply.getBlocksOfSoleWritersList(),
          reply.getUnrecordedVolumesList());
    }
  }

  public StoredIntent putIntent(RaftGroupId group, WriteIntent intent, @Nullable IntentBasis basis)
      throws ErrorCodeException {
    MutateRequest.Builder request = MutateRequest.newBuilder().setPutWriteIntent(intent);
    return changeIntents(
        group, basis == null ? request : request.setIntentBasis(basis), changes.deadline());
  }

  public void endIntents(RaftGroupId group, EndWriteIntents end, Deadline deadline)
      throws ErrorCodeException {
    changeIntents(group, MutateRequest.newBuilder().setEndWriteIntents(end), deadline);
  }

  @CanIgnoreReturnValue
  private StoredIntent changeIntents(
      RaftGroupId group, MutateRequest.Builder request, Deadline deadline)
      throws ErrorCodeException {
    meta.use(group);
    return changes.inSession(
        deadline,
        session -> {
          MutateReply reply = changes.mutate(group, session, request, deadline);
          return new StoredIntent(session.id, reply);
        });
  }
}

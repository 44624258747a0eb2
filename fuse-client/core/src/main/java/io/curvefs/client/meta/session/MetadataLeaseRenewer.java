package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.error.ErrorCode;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.rpc.LeaderClient;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.rpc.RpcMethod;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Renews a lease for each Raft group that this mount uses, with back-to-back long polls that the
 * leader completes early to recall cached metadata. Never blocks, because mutations by other mounts
 * wait for this mount's acknowledgement. {@link PollSharingTransport} combines the polls of idle
 * groups. Thread-safe.
 */
final class MetadataLeaseRenewer implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(MetadataLeaseRenewer.class);

  /**
   * The deadline of one poll, including retries. The retries reach a new leader as soon as it is
   * elected.
   */
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(8);

  /** How long the leader may delay its response to a poll. */
  private static final int WAIT_MILLIS = 2000;

  /**
   * The timeout of one attempt. It is short because another mount's mutation may be waiting on a
   * lost response. {@link LeaderClient} still accepts a late response.
   */
  private static final Duration ATTEMPT_TIMEOUT = Duration.ofMillis(WAIT_MILLIS + 1000);

  /** The pause after an immediate response without recalls. */
  private static final int PAUSE_MILLIS = 10;

  private static final int FAILED_PAUSE_MILLIS = 500;

  /** The pause when no lease is granted. */
  private static final int NO_LEASE_PAUSE_MILLIS = 1000;

  /** The three requests for a first lease take less than this on a link of 200 ms. */
  private static final Duration FIRST_LEASE_WAIT_MAX = Duration.ofSeconds(1);

  private static final KeepOpenReply NO_RECALL = KeepOpenReply.getDefaultInstance();

  private final MetadataReadLeaseTracker leases;
  private final Scheduler scheduler;
  private final LeaderClient leaders;
  private final MountRoutingTable routes;
  private final SplitFollower follower;
  private final OpenFileReporter reporter;
  private final OpenFileTracker files;
  private final SessionKeeper sessions;
  private final WatchClient watches;
  private final ScheduledExecutorService timer;

  /** The groups in use, each with the result of {@link #use}. */
  private final Map<RaftGroupId, CompletableFuture<Boolean>> groups = new ConcurrentHashMap<>();

  /** The groups that have not granted this worker a lease yet. */
  private final Set<RaftGroupId> awaitingLease = ConcurrentHashMap.newKeySet();

  /** The last {@code KeepOpenReply.reads_number} of each group. */
  private final Map<RaftGroupId, Long> receivedReads = new ConcurrentHashMap<>();

  private volatile int leaseHolders;
  private volatile boolean closed;

  /**
   * @param timer must run only short tasks
   */
  MetadataLeaseRenewer(
      MetadataReadLeaseTracker leases,
      LeaderClient leaders,
      MountRoutingTable routes,
      SplitFollower follower,
      OpenFileReporter reporter,
      OpenFileTracker files,
      SessionKeeper sessions,
      WatchClient watches,
      ScheduledExecutorService timer) {
    this.leases = leases;
    this.scheduler = leaders.scheduler();
    this.leaders = leaders;
    this.routes = routes;
    this.follower = follower;
    this.reporter = reporter;
    this.files = files;
    this.sessions = sessions;
    this.watches = watches;
    this.timer = timer;
  }

  /**
   * Starts acquiring and renewing a lease of the group, if its leader grants one.
   *
   * @return a future that completes when the first attempt has ended, or has taken too long
   */
  @CanIgnoreReturnValue
  CompletableFuture<Boolean> use(RaftGroupId group) {
    CompletableFuture<Boolean> earlier = groups.get(group);
    if (earlier != null) {
      return earlier;
    }
    CompletableFuture<Boolean> attempted = new CompletableFuture<>();
    earlier = groups.putIfAbsent(group, attempted);
    if (earlier != null) {
      return earlier;
    }
    scheduler.completeOnTimeout(attempted, false, FIRST_LEASE_WAIT_MAX);
    reporter.markUsed(group);
    awaitingLease.add(group);
    poll(group, NO_RECALL);
    return attempted;
  }

  private void endAttempt(RaftGroupId group) {
    Objects.requireNonNull(groups.get(group)).complete(true);
  }

  private void pollLater(RaftGroupId group, KeepOpenReply recall, int pauseMillis) {
    try {
      timer.schedule(() -> poll(group, recall), pauseMillis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // already closed
    }
  }

  /**
   * Sends one poll.
   *
   * @param recall the response whose recalls the poll acknowledges
   */
  private void poll(RaftGroupId group, KeepOpenReply recall) {
    SessionKeeper.ClientSession session = sessions.currentNow();
    if (closed) {
      return;
    }
    if (!routes.has(group)) {
      receivedReads.remove(group);
      awaitingLease.remove(group);
      Objects.requireNonNull(groups.remove(group)).complete(true);
      return;
    }
    if (session == null) {
      endAttempt(group);
      pollLater(group, recall, FAILED_PAUSE_MILLIS);
      return;
    }
    leases.useSession(session.id);
    long sentAt = scheduler.bootNanos();
    // The leader holds back the renewal of a predecessor's lease like any other, so ask briefly.
    boolean isFirstLease = awaitingLease.contains(group);
    KeepOpenRequest request =
        reporter
            .acknowledgement(session, group, recall)
            .setWaitMillis(isFirstLease ? 1 : WAIT_MILLIS)
            .setReceivedReads(receivedReads.getOrDefault(group, 0L))
            .build();
    AtomicLong attemptedAt = new AtomicLong(sentAt);
    call(group, request, () -> attemptedAt.set(scheduler.bootNanos()))
        .whenComplete(
            (reply, failure) -> {
              if (failure != null) {
                failed(group, session, failure);
              } else if (reply.getSendFullList()) {
                reporter
                    .sendFullReport(
                        session, group, reply.getTerm(), Deadline.in(scheduler, POLL_TIMEOUT))
                    .whenComplete(
                        (told, untold) ->
                            pollLater(group, NO_RECALL, untold == null ? 0 : FAILED_PAUSE_MILLIS));
              } else {
                reporter.onRecall(reply);
                receiveReads(group, reply);
                reply.getRecalledList().forEach(inode -> leases.invalidate(new InodeId(inode)));
                if (reply.getRecallHasChange()) {
                  reply
                      .getRecalledList()
                      .forEach(inode -> leases.announceChange(new InodeId(inode)));
                }
                long end =
                    MetadataReadLeaseTracker.expiry(
                        sentAt, Duration.ofMillis(reply.getLeaseMillis()));
                // The leader stops sending recalls to this mount as soon as its session expires.
                long latest = Math.min(end, session.leaseEnd());
                watches.onResponse(session.id, group, reply, attemptedAt.get(), latest);
                if (reply.getLeaseMillis() > 0) {
                  awaitingLease.remove(group);
                  leases.accept(session.id, group, reply.getLease(), latest);
                }
                onResponse(group, session, reply, scheduler.bootNanos() - sentAt);
              }
            });
  }

  private void receiveReads(RaftGroupId group, KeepOpenReply reply) {
    if (reply.getReadsNumber() == 0) {
      return;
    }
    receivedReads.put(group, reply.getReadsNumber());
    leaseHolders = reply.getLeaseHolders();
    reply.getReadsList().forEach(leases::announceReads);
    if (reply.getHasMissedReads()) {
      leases.invalidateAll();
    }
  }

  /** Returns the number of mounts that have a lease in the group that responded last. */
  int leaseHolders() {
    return leaseHolders;
  }

  private CompletableFuture<KeepOpenReply> call(
      RaftGroupId group, KeepOpenRequest request, Runnable beforeAttempt) {
    return leaders.call(
        group,
        RpcMethod.KEEP_OPEN,
        request,
        KeepOpenReply.class,
        Deadline.in(scheduler, POLL_TIMEOUT),
        ATTEMPT_TIMEOUT,
        beforeAttempt);
  }

  private void onResponse(
      RaftGroupId group, SessionKeeper.ClientSession session, KeepOpenReply reply, long nanos) {
    endAttempt(group);
    if (reply.getLease() == 0) {
      pollLater(group, reply, NO_LEASE_PAUSE_MILLIS);
    } else if (reply.getRecalledCount() > 0) {
      acknowledgeRecall(group, session, reply);
    } else if (reply.getNoticesCount() == 0
        && nanos < TimeUnit.MILLISECONDS.toNanos(PAUSE_MILLIS)) {
      pollLater(group, reply, PAUSE_MILLIS);
    } else {
      poll(group, reply);
    }
  }

  /**
   * Acknowledges a recall. Files opened from the cache are reported first, because the leader must
   * know of them before it removes a file. The recalled files can no longer be opened from the
   * cache.
   */
  private void acknowledgeRecall(
      RaftGroupId group, SessionKeeper.ClientSession session, KeepOpenReply recall) {
    if (!files.hasUnreportedOpens()) {
      poll(group, recall);
      return;
    }
    reporter
        .reportLocalOpens(session, group, recall, Deadline.in(scheduler, POLL_TIMEOUT))
        .whenComplete(
            (told, failure) -> {
              if (failure == null) {
                poll(group, recall);
              } else {
                failed(group, session, failure);
              }
            });
  }

  /** Retries after a failure. The leader repeats unacknowledged recalls in its next response. */
  private void failed(RaftGroupId group, SessionKeeper.ClientSession session, Throwable failure) {
    endAttempt(group);
    if (RpcErrors.hasCode(failure, ErrorCode.SESSION_EXPIRED)) {
      sessions.markExpired(session.id);
    } else if (RpcErrors.hasCode(failure, ErrorCode.WRONG_GROUP)) {
      var unused = follower.awaitChildren(group); // they delay changes until this mount reports
    }
    log.debug(
        "cannot get a metadata lease from group {}: {}",
        group,
        RpcErrors.unwrap(failure).getMessage());
    pollLater(group, NO_RECALL, FAILED_PAUSE_MILLIS);
  }

  @Override
  public void close() {
    closed = true;
    leases.close();
  }
}

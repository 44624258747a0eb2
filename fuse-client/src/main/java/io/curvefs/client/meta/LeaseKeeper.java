package io.curvefs.client.meta;

import io.curvefs.client.lease.HeldLeases;
import io.curvefs.client.lease.LeaseClock;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.KeepOpenRequest;
import io.curvefs.rpc.Deadline;
import io.curvefs.rpc.LeaderClient;
import io.curvefs.rpc.RefusalReply;
import io.curvefs.rpc.RpcMethod;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Renews a lease for each Raft group that this mount uses, with back-to-back long polls that the
 * leader completes early to recall cached metadata. Never blocks, because mutations by other mounts
 * wait for this mount's acknowledgement. Thread-safe.
 */
final class LeaseKeeper implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(LeaseKeeper.class);

  /**
   * The deadline of one poll, including retries. The retries reach a new leader as soon as it is
   * elected.
   */
  private static final Duration ASK_MAX = Duration.ofSeconds(8);

  /** How long the leader may delay its response to a poll. */
  private static final int WAIT_MILLIS = 2000;

  /**
   * The timeout of one attempt. It is short because another mount's mutation may be waiting on a
   * lost response.
   */
  private static final Duration ATTEMPT_MAX = Duration.ofMillis(WAIT_MILLIS + 1000);

  /** The pause after an immediate response without recalls. */
  private static final int PAUSE_MILLIS = 10;

  private static final int FAILED_PAUSE_MILLIS = 500;

  /** The pause when no lease is granted because a metaserver runs an older version. */
  private static final int NONE_PAUSE_MILLIS = 1000;

  private final HeldLeases leases;
  private final LeaderClient leaders;
  private final OpenReporter reporter;
  private final HeldOpens files;
  private final SessionKeeper sessions;
  private final ScheduledExecutorService timer;
  private final Set<GroupId> groups = ConcurrentHashMap.newKeySet();
  private volatile boolean closed;

  /**
   * Creates the renewer.
   *
   * @param timer must run only short tasks
   */
  LeaseKeeper(
      HeldLeases leases,
      LeaderClient leaders,
      OpenReporter reporter,
      HeldOpens files,
      SessionKeeper sessions,
      ScheduledExecutorService timer) {
    this.leases = leases;
    this.leaders = leaders;
    this.reporter = reporter;
    this.files = files;
    this.sessions = sessions;
    this.timer = timer;
  }

  /** Starts acquiring and renewing a lease of the group, if its leader grants one. */
  void use(GroupId group) {
    if (!groups.contains(group) && groups.add(group)) {
      reporter.used(group);
      ask(group, 0);
    }
  }

  private void askLater(GroupId group, long forgotten, int pauseMillis) {
    try {
      timer.schedule(() -> ask(group, forgotten), pauseMillis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // already closed
    }
  }

  /**
   * Sends one poll.
   *
   * @param forgotten see {@code KeepOpenRequest.forgotten}
   */
  private void ask(GroupId group, long forgotten) {
    SessionKeeper.ClientSession session = sessions.currentNow();
    if (closed) {
      return;
    }
    if (session == null) {
      askLater(group, forgotten, FAILED_PAUSE_MILLIS);
      return;
    }
    leases.use(session.id);
    long asked = LeaseClock.nanos();
    KeepOpenRequest request =
        reporter.request(session, group).setWaitMillis(WAIT_MILLIS).setForgotten(forgotten).build();
    call(group, request)
        .whenComplete(
            (reply, failure) -> {
              if (failure != null) {
                failed(group, session, RefusalReply.unwrap(failure));
              } else if (reply.getSendWhole()) {
                reporter
                    .tellWhole(session, group, reply.getTerm(), Deadline.in(ASK_MAX))
                    .whenComplete(
                        (told, untold) ->
                            askLater(group, 0, untold == null ? 0 : FAILED_PAUSE_MILLIS));
              } else {
                reply.getForgetList().forEach(inode -> leases.forget(new InodeId(inode)));
                if (reply.getLeaseMillis() > 0) {
                  long end = HeldLeases.end(asked, Duration.ofMillis(reply.getLeaseMillis()));
                  // The leader stops sending recalls to this mount as soon as its session expires.
                  long latest = Math.min(end, session.leaseEnd());
                  leases.take(session.id, group, reply.getLease(), latest);
                }
                answered(group, session, reply, LeaseClock.nanos() - asked);
              }
            });
  }

  private CompletableFuture<KeepOpenReply> call(GroupId group, KeepOpenRequest request) {
    return leaders.call(
        group,
        RpcMethod.KEEP_OPEN,
        request,
        KeepOpenReply.class,
        Deadline.in(ASK_MAX),
        ATTEMPT_MAX);
  }

  private void answered(
      GroupId group, SessionKeeper.ClientSession session, KeepOpenReply reply, long nanos) {
    long forgotten = reply.getForgetNumber();
    if (reply.getLease() == 0) {
      askLater(group, forgotten, NONE_PAUSE_MILLIS);
    } else if (reply.getForgetCount() > 0) {
      forgotten(group, session, forgotten);
    } else if (nanos < TimeUnit.MILLISECONDS.toNanos(PAUSE_MILLIS)) {
      askLater(group, forgotten, PAUSE_MILLIS);
    } else {
      ask(group, forgotten);
    }
  }

  /**
   * Acknowledges a recall. Files opened from the cache are reported first, because the leader must
   * know of them before it removes a file. The recalled files can no longer be opened from the
   * cache.
   */
  private void forgotten(GroupId group, SessionKeeper.ClientSession session, long number) {
    if (!files.hasUntold()) {
      ask(group, number);
      return;
    }
    reporter
        .tellHeld(session, group, number, Deadline.in(ASK_MAX))
        .whenComplete(
            (told, failure) -> {
              if (failure == null) {
                ask(group, number);
              } else {
                failed(group, session, RefusalReply.unwrap(failure));
              }
            });
  }

  /** Retries after a failure. The leader repeats unacknowledged recalls in its next response. */
  private void failed(GroupId group, SessionKeeper.ClientSession session, Throwable failure) {
    if (failure instanceof RefusedException refused
        && refused.refusal() == Refusal.SESSION_EXPIRED) {
      sessions.lost(session.id);
    }
    log.debug("cannot get a lease from group {}: {}", group, failure.getMessage());
    askLater(group, 0, FAILED_PAUSE_MILLIS);
  }

  @Override
  public void close() {
    closed = true;
    leases.close();
  }
}

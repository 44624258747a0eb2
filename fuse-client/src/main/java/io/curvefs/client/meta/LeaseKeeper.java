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
 * Keeps a lease of each raft group that is asked for anything: one question after the other, which
 * the group's leader answers when there is something to forget. Never blocks: a change that another
 * mount makes waits for this one. Thread-safe.
 */
final class LeaseKeeper implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(LeaseKeeper.class);

  /** A new leader hears of this mount as soon as there is one. */
  private static final Duration ASK_MAX = Duration.ofSeconds(8);

  /** So long an answer may be held back. */
  private static final int WAIT_MILLIS = 2000;

  /** A change that another mount makes may wait for an answer that was lost. */
  private static final Duration ATTEMPT_MAX = Duration.ofMillis(WAIT_MILLIS + 1000);

  /** After an answer that has neither waited nor brought anything. */
  private static final int PAUSE_MILLIS = 10;

  private static final int FAILED_PAUSE_MILLIS = 500;

  /** Where there are no leases now: an earlier version runs on some metaserver. */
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
   * @param timer runs short tasks only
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

  /** From now on there is a lease of the group, if its leader gives one. */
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
      // closed
    }
  }

  /**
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
                  // The group's leader forgets this mount as soon as its session is over.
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
   * Whoever removes a file must know first that it was opened here from memory. What was forgotten
   * cannot be opened so any more.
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

  /** What was not said to be forgotten is named again with the next answer. */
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

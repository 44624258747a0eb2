package io.curvefs.client.meta.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.ChangeNotice;
import io.curvefs.proto.KeepOpenReply;
import io.curvefs.proto.NoticeAcknowledgement;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Receives the notices of other mounts' changes to this mount's open files, passes on those that
 * concern readers, and acknowledges them. A poll never waits for that, because the work may need a
 * commit, and so the acknowledgement of another mount's recall. Thread-safe.
 */
public final class WatchClient implements AutoCloseable {
  private static final Duration ACKNOWLEDGEMENT_TIMEOUT = Duration.ofSeconds(8);
  private static final Duration RENEWAL_WAIT_MAX = Duration.ofSeconds(2);
  private static final Duration RENEWAL_CHECK_PAUSE = Duration.ofMillis(10);
  private static final Duration FAILED_PAUSE = Duration.ofMillis(500);

  /** Brings the caches of a file that has readers up to date. */
  @FunctionalInterface
  public interface Listener {
    /**
     * Must not block.
     *
     * @param isLate whether the writer may have stopped waiting for this mount
     * @param polledAt a time on the boot clock before the leader built the notice
     * @return completes when the notice may be acknowledged
     */
    CompletableFuture<?> onNotice(ChangeNotice notice, boolean isLate, long polledAt);
  }

  private final MetaClient meta;
  private final Scheduler scheduler;
  private final MountRoutingTable routes;
  private final OpenFileTracker files;
  private final OpenFileReporter reporter;
  private final SessionKeeper sessions;
  private final CompletableFuture<Listener> listener = new CompletableFuture<>();

  /** Until when each group's writers wait for this mount, on the boot clock. */
  private final Map<RaftGroupId, Long> awaitedUntil = new ConcurrentHashMap<>();

  /** For each group, the last session that has received all notices in response to a poll. */
  private final Map<RaftGroupId, SessionId> polledIn = new ConcurrentHashMap<>();

  private final Map<RaftGroupId, Deadline> renewalWaits = new ConcurrentHashMap<>();

  /** The numbers to acknowledge. A group is present while it has a request in flight. */
  @GuardedBy("this")
  private final Map<RaftGroupId, Map<InodeId, Long>> due = new HashMap<>();

  private volatile boolean closed;

  WatchClient(
      MetaClient meta,
      MountRoutingTable routes,
      OpenFileTracker files,
      OpenFileReporter reporter,
      SessionKeeper sessions) {
    this.meta = meta;
    this.scheduler = meta.scheduler();
    this.routes = routes;
    this.files = files;
    this.reporter = reporter;
    this.sessions = sessions;
  }

  /** Sets the listener, which also gets the notices that have arrived so far. */
  public void start(Listener first) {
    listener.complete(first);
  }

  /** Returns null unless the file is open, and this mount gets notices. */
  public @Nullable FileWatch watchOf(InodeId inode) {
    return reporter.watches() ? files.watchOf(inode) : null;
  }

  /** Whether this mount has received every notice of a file that a writer no longer waits for. */
  public boolean isCurrent(InodeId inode) {
    RaftGroupId group = routes.knownGroupOf(inode);
    return group != null && isCurrent(group);
  }

  private boolean isCurrent(RaftGroupId group) {
    Long until = awaitedUntil.get(group);
    return until != null && until - scheduler.bootNanos() > 0;
  }

  /**
   * Waits for the group's first response to a poll of this session. Until then writers may not wait
   * for this mount, and the notices of their changes have not arrived.
   */
  public void awaitFirstPoll(InodeId inode) throws ErrorCodeException {
    if (isCurrent(inode)) {
      return;
    }
    Deadline deadline = meta.mutations().deadline();
    RpcFutures.await(scheduler, meta.firstLeaseAttempt(routes.groupOf(inode)));
    while (!sessions.current(deadline).id.equals(polledIn.get(routes.groupOf(inode)))) {
      if (deadline.hasPassed()) {
        throw new ErrorCodeException(
            ErrorCode.TIMED_OUT,
            "the leader of Raft group "
                + routes.groupOf(inode)
                + " has not answered this mount's polls");
      }
      CompletableFuture<Boolean> pause =
          scheduler.completeOnTimeout(new CompletableFuture<>(), true, RENEWAL_CHECK_PAUSE);
      RpcFutures.await(scheduler, pause); // unlike a plain pause, it ends if the caller is killed
      var unused =
          meta.firstLeaseAttempt(routes.groupOf(inode)); // a split may have replaced the group
    }
  }

  /**
   * Waits briefly until {@link #isCurrent}. All calls share one timeout until the lease is renewed,
   * so call it only once the group's leader has responded.
   */
  public void awaitCurrent(InodeId inode) throws ErrorCodeException {
    Deadline deadline =
        renewalWaits.computeIfAbsent(
            routes.groupOf(inode), group -> Deadline.in(scheduler, RENEWAL_WAIT_MAX));
    while (!isCurrent(inode) && !deadline.hasPassed()) {
      scheduler.pause(RENEWAL_CHECK_PAUSE);
    }
  }

  /** Fetches what has changed outside the former watch. */
  @FunctionalInterface
  public interface CatchUp {
    void run() throws ErrorCodeException;
  }

  /** Has the leader watch a whole file again. Blocks. */
  public void widen(InodeId inode, FileWatch watch, long widening, CatchUp catchUp)
      throws ErrorCodeException {
    files.renumber(inode);
    meta.mutations()
        .inSession(
            session -> {
              reporter.reportLocalOpens(session, meta.mutations().deadline());
              return session;
            });
    catchUp.run();
    watch.confirm(widening);
  }

  /**
   * Handles the response to a poll.
   *
   * @param leaseEnd when the lease that it renews ends
   */
  void onResponse(
      SessionId session, RaftGroupId group, KeepOpenReply reply, long polledAt, long leaseEnd) {
    boolean isLate = !isCurrent(group);
    for (ChangeNotice notice : reply.getNoticesList()) {
      InodeId inode = new InodeId(notice.getInode());
      FileWatch watch = files.watchForNotice(inode);
      if (notice.hasGrown()) {
        files.onExtendedElsewhere(inode);
      }
      Runnable acknowledge = () -> acknowledge(group, Map.of(inode, reply.getNoticeNumber()));
      if (watch != null && watch.onNotice(notice) && notice.hasFile()) {
        listener
            .thenCompose(mount -> mount.onNotice(notice, isLate, polledAt))
            .thenRun(acknowledge);
      } else {
        acknowledge.run();
      }
    }
    if (!reply.getHasMoreNotices()) {
      polledIn.put(group, session);
    }
    if (reply.getLeaseMillis() > 0 && !reply.getHasMoreNotices()) {
      awaitedUntil.put(group, leaseEnd);
      renewalWaits.remove(group);
    }
  }

  private void acknowledge(RaftGroupId group, Map<InodeId, Long> numbers) {
    boolean isIdle;
    synchronized (this) {
      isIdle = !due.containsKey(group);
      Map<InodeId, Long> next = due.computeIfAbsent(group, absent -> new LinkedHashMap<>());
      numbers.forEach((inode, number) -> next.merge(inode, number, Math::max));
    }
    if (isIdle) {
      sendDue(group);
    }
  }

  /** Repeats a failed request, because writers do not wait for a mount that owes an old one. */
  private void sendDue(RaftGroupId group) {
    Map<InodeId, Long> numbers;
    synchronized (this) {
      numbers = due.remove(group);
      if (numbers == null || numbers.isEmpty() || closed || !routes.has(group)) {
        return;
      }
      due.put(group, new LinkedHashMap<>());
    }
    List<NoticeAcknowledgement> done = new ArrayList<>();
    numbers.forEach((inode, number) -> done.add(files.acknowledgement(inode, number)));
    SessionKeeper.ClientSession session = sessions.currentNow();
    CompletableFuture<Boolean> sent =
        session == null
            ? CompletableFuture.completedFuture(false)
            : reporter
                .acknowledge(session, group, done, Deadline.in(scheduler, ACKNOWLEDGEMENT_TIMEOUT))
                .handle((reply, failure) -> failure == null);
    sent.thenAccept(
        isSent -> {
          if (isSent) {
            sendDue(group);
          } else {
            acknowledge(group, numbers);
            scheduler.after(FAILED_PAUSE).execute(() -> sendDue(group));
          }
        });
  }

  @Override
  public void close() {
    closed = true;
  }
}

package io.curvefs.client.meta.session;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.runtime.rpc.Deadline;
import io.curvefs.runtime.time.Scheduler;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reclaims the mount's locks as soon as it has a new session, so that other hosts cannot take over
 * the locks of idle applications. Thread-safe.
 */
public final class LockReclaimer implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(LockReclaimer.class);

  /** A group that is unresponsive for this long is skipped until the next heartbeat. */
  private static final Duration RECLAIM_TIMEOUT = Duration.ofSeconds(5);

  private final Scheduler scheduler;
  private final Set<HeldFileLocks> claims = Collections.synchronizedSet(new LinkedHashSet<>());
  private final AtomicBoolean running = new AtomicBoolean();

  /** Has no thread until a session expires while locks are held. */
  private final ExecutorService thread;

  LockReclaimer(Scheduler scheduler) {
    this.scheduler = scheduler;
    this.thread = scheduler.newPool("lock-reclaim", 1, 1);
  }

  public void add(HeldFileLocks claim) {
    claims.add(claim);
  }

  public void remove(HeldFileLocks claim) {
    claims.remove(claim);
  }

  /** Starts to reclaim the locks that the session does not hold yet; does not wait. */
  void start(SessionId session, MutationSender changes, MountRoutingTable routes) {
    List<HeldFileLocks> due =
        List.copyOf(claims).stream()
            .filter(claim -> !claim.isLost() && !claim.isHeldIn(session))
            .toList();
    if (due.isEmpty() || !running.compareAndSet(false, true)) {
      return;
    }
    try {
      thread.execute(() -> reclaim(due, changes, routes));
    } catch (RejectedExecutionException e) {
      // already closed; the locks expire with the session
    }
  }

  private void reclaim(List<HeldFileLocks> due, MutationSender changes, MountRoutingTable routes) {
    Set<RaftGroupId> unresponsive = new HashSet<>();
    try {
      for (HeldFileLocks claim : due) {
        RaftGroupId group = routes.knownGroupOf(claim.file());
        try {
          if (claims.contains(claim) && !unresponsive.contains(group)) {
            changes.holds(claim, Deadline.in(scheduler, RECLAIM_TIMEOUT));
          }
        } catch (ErrorCodeException e) {
          log.info("inode {}: its locks will be reclaimed later: {}", claim.file(), e.getMessage());
          unresponsive.add(group);
        }
      }
    } finally {
      running.set(false);
    }
  }

  @Override
  public void close() {
    thread.shutdownNow();
  }
}

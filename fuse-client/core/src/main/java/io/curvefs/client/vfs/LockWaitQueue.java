package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.locks.LockClient;
import io.curvefs.client.vfs.FileLocks.LockWaiter;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.curvefs.runtime.rpc.RpcErrors;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * The blocking lock requests of this mount. Each waits in the leader's queue and requests the lock
 * in its turn. If the leader does not queue it, it polls with exponential backoff. The timer never
 * waits for a metaserver, so it also detects signals during an outage. Thread-safe.
 */
final class LockWaitQueue implements AutoCloseable {
  /** The longest delay bounds how late a signal is noticed. */
  private static final ExponentialBackoff BACKOFF_MILLIS = new ExponentialBackoff(2, 100);

  private static final long RETRY_MILLIS = 1000;
  private static final int WAITERS_MAX = 10_000;

  /** A request may wait for a metaserver for as long as {@code meta_timeout}. */
  private static final int REQUEST_THREADS = 8;

  private final FileLocks locks;

  /** Starts no thread until a request waits. */
  private final ScheduledExecutorService thread;

  private final ExecutorService requests;

  /** Files whose waiters are being retried, and whether another round is due. */
  @GuardedBy("this")
  private final Map<InodeId, Boolean> retrying = new HashMap<>();

  /** Waits whose request is in flight. Only the reply may complete them. */
  @GuardedBy("this")
  private final Set<PendingLock> inFlight = new HashSet<>();

  /**
   * The waits of each file, in arrival order. A retry round is scheduled for every file in this
   * map.
   */
  @GuardedBy("this")
  private final Map<InodeId, List<PendingLock>> waits = new HashMap<>();

  private enum Stage {
    /** Must join the leader's queue, or renew its place there. */
    UNQUEUED,
    /** Waits for the leader's reply, and sends nothing. */
    QUEUED,
    /** Requests the lock as soon as no local lock conflicts. */
    READY,
    /** Requests the lock in every round. */
    POLLING
  }

  private static final class PendingLock {
    final InodeId inode;
    final long handle;
    final FileLock lock;
    final LockWaiter waiter;
    volatile Stage stage = Stage.UNQUEUED;
    volatile Runnable leaveQueue = () -> {};

    PendingLock(InodeId inode, long handle, FileLock lock, LockWaiter waiter) {
      this.inode = inode;
      this.handle = handle;
      this.lock = lock;
      this.waiter = waiter;
    }
  }

  LockWaitQueue(FileLocks locks, Scheduler scheduler) {
    this.thread = scheduler.newScheduledPool("lock-waits", 1);
    this.requests = scheduler.newElasticPool("lock-requests", REQUEST_THREADS);
    this.locks = locks;
  }

  synchronized void add(InodeId inode, long handle, FileLock lock, LockWaiter waiter)
      throws ErrorCodeException {
    PendingLock wait = new PendingLock(inode, handle, lock, waiter);
    if (waits.values().stream().mapToInt(List::size).sum() >= WAITERS_MAX) {
      throw new ErrorCodeException(ErrorCode.ENOLCK);
    }
    if (!lock.getFlock() && isBlockedBy(LockOwner.of(lock), wait, new HashSet<>())) {
      throw new ErrorCodeException(ErrorCode.EDEADLK);
    }
    if (!waits.containsKey(inode)) {
      schedule(inode, BACKOFF_MILLIS.first());
    }
    waits.computeIfAbsent(inode, absent -> new ArrayList<>()).add(wait);
    wake(inode);
  }

  /**
   * Whether a wait is blocked by an owner, directly or transitively. Other hosts are not
   * considered.
   */
  @GuardedBy("this")
  private boolean isBlockedBy(LockOwner owner, PendingLock wait, Set<LockOwner> visited) {
    for (FileLock conflict : locks.localConflicts(wait.inode, wait.lock)) {
      LockOwner holder = LockOwner.of(conflict);
      if (holder.equals(owner)) {
        return true;
      }
      if (visited.add(holder)) {
        for (PendingLock next : waits.values().stream().flatMap(List::stream).toList()) {
          if (holder.owns(next.lock) && isBlockedBy(owner, next, visited)) {
            return true;
          }
        }
      }
    }
    return false;
  }

  /** Starts a round for the file's waiters without waiting for the timer. */
  synchronized void wake(InodeId inode) {
    if (waits.containsKey(inode) && retrying.replace(inode, true) == null) {
      retry(inode);
    }
  }

  /** Retries failed work after a delay. */
  void retryLater(Runnable work) {
    run(() -> request(work), RETRY_MILLIS);
  }

  private void schedule(InodeId inode, long pauseMillis) {
    run(
        () -> {
          for (PendingLock wait : claimInterrupted(inode)) {
            fail(wait, new ErrorCodeException(ErrorCode.EINTR));
          }
          synchronized (this) {
            if (!waits.remove(inode, List.of())) {
              if (waitsFor(inode).stream().anyMatch(wait -> wait.stage != Stage.QUEUED)) {
                retry(inode);
              }
              schedule(inode, BACKOFF_MILLIS.after(pauseMillis));
            }
          }
        },
        pauseMillis);
  }

  @GuardedBy("this")
  private void retry(InodeId inode) {
    if (retrying.putIfAbsent(inode, false) == null) {
      request(
          () -> {
            try {
              tryAll(inode);
            } finally {
              retried(inode);
            }
          });
    }
  }

  private synchronized void retried(InodeId inode) {
    if (Boolean.TRUE.equals(retrying.remove(inode))) {
      retry(inode);
    }
  }

  private void request(Runnable work) {
    try {
      requests.execute(work);
    } catch (RejectedExecutionException e) {
      // The mount has shut down, so there are no more waiters.
    }
  }

  private void run(Runnable work, long pauseMillis) {
    try {
      thread.schedule(work, pauseMillis, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      // The mount has shut down, so there are no more waiters.
    }
  }

  private void tryAll(InodeId inode) {
    Set<FileLock> rejected = new HashSet<>();
    for (PendingLock wait : waitsFor(inode)) {
      if (wait.stage == Stage.UNQUEUED) {
        enqueue(wait);
        continue;
      }
      if (wait.stage == Stage.QUEUED || !claim(wait)) {
        continue;
      }
      // If a polling waiter was rejected, the same request from another owner that holds no locks
      // would be rejected too.
      FileLock ownerless = wait.lock.toBuilder().clearOwner().clearPid().build();
      try {
        if (wait.waiter.isInterrupted()) {
          throw new ErrorCodeException(ErrorCode.EINTR);
        }
        if (wait.stage == Stage.READY
            || !rejected.contains(ownerless)
            || locks.hasAny(inode, LockOwner.of(wait.lock))) {
          Attributes now = locks.attempt(inode, wait.handle, wait.lock);
          locks.grant(end(wait), now);
        }
      } catch (IOException | RuntimeException e) {
        if (e instanceof ErrorCodeException why && why.errorCode() == ErrorCode.EAGAIN) {
          rejected.add(ownerless);
          if (wait.stage == Stage.READY && locks.localConflicts(inode, wait.lock).isEmpty()) {
            wait.stage = Stage.UNQUEUED;
          }
        } else {
          fail(wait, e);
        }
      } finally {
        unclaim(wait);
      }
    }
  }

  /** Does not claim the wait, so a signal can end it while the mount waits for a session. */
  private void enqueue(PendingLock wait) {
    LockClient.QueuedLock queued;
    try {
      queued = locks.queue(wait.inode, wait.lock);
    } catch (ErrorCodeException | RuntimeException e) {
      if (claim(wait)) {
        fail(wait, e);
      }
      return;
    }
    wait.stage = Stage.QUEUED;
    wait.leaveQueue = queued.cancel();
    if (!waitsFor(wait.inode).contains(wait)) {
      queued.cancel().run();
    }
    queued
        .turn()
        .whenComplete(
            (turn, failure) -> {
              if (failure != null) {
                // The request for the lock reports an error that persists.
                boolean isOutage =
                    RpcErrors.unwrap(failure) instanceof ErrorCodeException why && why.isInDoubt();
                wait.stage = isOutage ? Stage.UNQUEUED : Stage.READY;
                return;
              }
              wait.stage =
                  switch (turn) {
                    case YOUR_TURN -> Stage.READY;
                    case POLL_AGAIN -> Stage.UNQUEUED;
                    case NOT_QUEUED, UNRECOGNIZED -> Stage.POLLING;
                  };
              wake(wait.inode);
            });
  }

  private void fail(PendingLock wait, Exception why) {
    end(wait).failed(why);
    wait.leaveQueue.run();
  }

  private synchronized List<PendingLock> waitsFor(InodeId inode) {
    return List.copyOf(waits.getOrDefault(inode, List.of()));
  }

  /**
   * Gives the caller the exclusive right to complete a wait. Returns false if it is already
   * completed or in flight.
   */
  private synchronized boolean claim(PendingLock wait) {
    return waits.getOrDefault(wait.inode, List.of()).contains(wait) && inFlight.add(wait);
  }

  /** Polls under the monitor, because a wait must leave the list before it is completed. */
  private synchronized List<PendingLock> claimInterrupted(InodeId inode) {
    List<PendingLock> claimed = new ArrayList<>();
    for (PendingLock wait : waitsFor(inode)) {
      if (wait.waiter.isInterrupted() && inFlight.add(wait)) {
        claimed.add(wait);
      }
    }
    return claimed;
  }

  private synchronized void unclaim(PendingLock wait) {
    inFlight.remove(wait);
  }

  private synchronized LockWaiter end(PendingLock wait) {
    inFlight.remove(wait);
    Objects.requireNonNull(waits.get(wait.inode)).remove(wait);
    return wait.waiter;
  }

  @Override
  public void close() {
    thread.shutdownNow();
    requests.shutdownNow();
  }
}

package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.FileLocks.LockWaiter;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileLock;
import io.curvefs.runtime.flow.ExponentialBackoff;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Queues blocking lock requests. They are retried immediately when a lock is released on this
 * mount, and with exponential backoff for locks held by other hosts; such a retry costs a request
 * but no Raft log entry. The timer never waits for a metaserver, so it also detects signals during
 * an outage. Thread-safe.
 */
final class LockWaitQueue implements AutoCloseable {
  /** The longest delay bounds how late a lock released by another host, or a signal, is noticed. */
  private static final ExponentialBackoff BACKOFF_MILLIS = new ExponentialBackoff(2, 100);

  private static final long RETRY_MILLIS = 1000;
  private static final int WAITERS_MAX = 10_000;

  /** A request may wait for a metaserver for as long as {@code meta_timeout}. */
  private static final int REQUEST_THREADS = 8;

  private final FileLocks locks;

  /** Starts no thread until a request waits. */
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(new DefaultThreadFactory("lock-waits", true));

  private final ExecutorService requests =
      Executors.newFixedThreadPool(
          REQUEST_THREADS, new DefaultThreadFactory("lock-requests", true));

  /** Files whose waiters are being retried, and whether a lock was released here meanwhile. */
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

  private record PendingLock(InodeId inode, long handle, FileLock lock, LockWaiter waiter) {}

  LockWaitQueue(FileLocks locks) {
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

  /** Retries the file's waiters after a lock was released on this mount. */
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
          for (PendingLock wait : waitsFor(inode)) {
            if (wait.waiter.isInterrupted() && claim(wait)) {
              end(wait).failed(new ErrorCodeException(ErrorCode.EINTR));
            }
          }
          synchronized (this) {
            if (!waits.remove(inode, List.of())) {
              retry(inode);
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
      if (!claim(wait)) {
        continue;
      }
      // If one waiter was rejected, the same request from another owner that holds no locks would
      // be rejected too.
      FileLock ownerless = wait.lock.toBuilder().clearOwner().clearPid().build();
      try {
        if (wait.waiter.isInterrupted()) {
          throw new ErrorCodeException(ErrorCode.EINTR);
        }
        if (!rejected.contains(ownerless) || locks.hasAny(inode, LockOwner.of(wait.lock))) {
          Attributes now = locks.attempt(inode, wait.handle, wait.lock);
          locks.grant(end(wait), now);
        }
      } catch (IOException | RuntimeException e) {
        if (e instanceof ErrorCodeException why && why.errorCode() == ErrorCode.EAGAIN) {
          rejected.add(ownerless);
        } else {
          end(wait).failed(e);
        }
      } finally {
        unclaim(wait);
      }
    }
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

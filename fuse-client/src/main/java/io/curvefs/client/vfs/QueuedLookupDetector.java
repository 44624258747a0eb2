package io.curvefs.client.vfs;

import com.google.protobuf.ByteString;
import io.curvefs.client.vfs.PathWalkDentryTracker.DentryKey;
import io.curvefs.id.InodeId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Recognizes lookups that Linux has queued behind a delayed one, for callers without a thread id.
 *
 * <p>Linux sends one lookup of a name at a time. A lookup that came through a stale entry is
 * delayed until that entry is no longer checked, so those queued behind it would pass the check.
 * They look the same as the retry of a caller whose working directory was renamed, which must pass.
 * The difference is that the retry of a caller that used the stale name looks that name up again.
 * Thread-safe.
 */
final class QueuedLookupDetector {
  private record ExpectedRetry(List<DentryKey> staleNames, long deadline, CountDownLatch walked) {
    boolean hasExpired() {
      return deadline - System.nanoTime() <= 0;
    }

    boolean awaitWalk() {
      try {
        return walked.await(PathWalkDentryTracker.GRACE.toNanos(), TimeUnit.NANOSECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        return false;
      }
    }
  }

  /** By the directory in which a lookup has just failed; nearly always empty. */
  private final Map<InodeId, ExpectedRetry> retries = new ConcurrentHashMap<>();

  /** To be called just before a lookup in the directory fails because of these names. */
  void expectRetry(InodeId directory, List<DentryKey> staleNames) {
    long deadline = System.nanoTime() + PathWalkDentryTracker.GRACE.toNanos();
    retries.put(directory, new ExpectedRetry(staleNames, deadline, new CountDownLatch(1)));
  }

  /** To be called for every lookup. */
  void observe(InodeId parent, ByteString name) {
    if (retries.isEmpty()) {
      return;
    }
    retries.values().removeIf(ExpectedRetry::hasExpired);
    for (ExpectedRetry retry : retries.values()) {
      if (retry.staleNames.contains(new DentryKey(parent, name))) {
        retry.walked.countDown();
      }
    }
  }

  /**
   * Whether a lookup in the directory may have been queued, and must fail with ESTALE too. Waits
   * for the retry of the previous failure, for at most {@link PathWalkDentryTracker#GRACE}.
   */
  boolean mayHaveBeenQueued(InodeId directory) {
    ExpectedRetry retry = retries.get(directory);
    if (retry == null || retry.hasExpired() || !retry.awaitWalk()) {
      return false;
    }
    expectRetry(directory, retry.staleNames);
    return true;
  }
}

package io.curvefs.client.vfs;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps two hosts from writing in a directory on which each has an exclusive flock(2), as databases
 * such as Badger take it. Linux passes neither that lock nor its release to FUSE, so the mount
 * looks it up. Thread-safe; the monitor is never held during a lookup or a request.
 *
 * <p>Invariant: once the mount has found the flock, it creates a file in the directory or opens one
 * for writing only while it holds the directory's {@linkplain GuardLocks guard lock}. It polls the
 * flock meanwhile, and releases the guard lock when that is gone.
 *
 * <p>A lookup takes milliseconds, so it needs a <em>candidate</em>: an open handle of the directory
 * that has not been listed. Each candidate causes one lookup, so tree walkers cause none.
 */
public final class DirectoryFlockGuard {
  private static final Logger log = LoggerFactory.getLogger(DirectoryFlockGuard.class);

  /** Longer than the other mount needs to notice that its flock is gone. */
  private static final Duration PATIENCE = Duration.ofMillis(2500);

  /** For each directory and minute. Some programs open the directory anew for each file. */
  static final int MISSES_MAX = 4;

  private final GuardLocks guards;

  private final Cache<InodeId, AtomicInteger> misses =
      Caffeine.newBuilder()
          .expireAfterWrite(Duration.ofMinutes(1))
          .maximumSize(1000)
          .executor(Runnable::run)
          .build();

  /** Null if this mount's locks are local. */
  private volatile @Nullable Predicate<InodeId> isLocked;

  /** For each directory, its candidates and whether a lookup has followed their open. */
  @GuardedBy("this")
  private final Map<InodeId, Map<Long, Boolean>> candidates = new HashMap<>();

  @GuardedBy("this")
  private final Map<InodeId, Guard> guarded = new HashMap<>();

  private static final class Guard {
    /** The opens that have relied on it. Guarded by the enclosing object. */
    long uses;
  }

  DirectoryFlockGuard(GuardLocks guards) {
    this.guards = guards;
  }

  /**
   * Turns the guard on, and continues with the guard locks of an earlier worker.
   *
   * @param lookup whether a process of this host has an exclusive flock on a directory
   */
  public void start(Predicate<InodeId> lookup) {
    isLocked = lookup;
    for (InodeId inode : guards.lockedInodes()) {
      if (guards.heldOn(inode).stream().anyMatch(GuardLocks.DIRECTORY::owns)) {
        onAcquired(inode);
      }
    }
  }

  synchronized void onOpened(InodeId directory, long handle) {
    candidates.computeIfAbsent(directory, first -> new HashMap<>()).put(handle, false);
  }

  synchronized void onListed(InodeId directory, long handle) {
    Map<Long, Boolean> handles = candidates.get(directory);
    if (handles != null && handles.remove(handle) != null && handles.isEmpty()) {
      candidates.remove(directory);
    }
  }

  void onReleased(InodeId directory, long handle) {
    Guard guard;
    synchronized (this) {
      onListed(directory, handle);
      guard = candidates.containsKey(directory) ? null : guarded.get(directory);
    }
    if (guard != null) {
      releaseIfUnlocked(directory, guard);
    }
  }

  /**
   * Checks a create in a directory, or an open of one of its files for writing.
   *
   * @throws ErrorCodeException EBUSY if this host and another both have the directory's flock
   */
  void beforeWriting(InodeId directory) throws ErrorCodeException {
    Predicate<InodeId> lookup = isLocked;
    if (lookup == null) {
      return;
    }
    Map<Long, Boolean> due = dueForLookup(directory);
    if (due.isEmpty()) {
      return;
    }
    AtomicInteger missed = misses.get(directory, first -> new AtomicInteger());
    if (missed.get() >= MISSES_MAX) {
      return;
    }
    if (lookup.test(directory)) {
      acquire(directory);
    } else {
      missed.incrementAndGet();
      markLookedUp(directory, due);
    }
  }

  /** Returns the directory's candidates if one of them needs a lookup, and otherwise none. */
  private synchronized Map<Long, Boolean> dueForLookup(InodeId directory) {
    Guard guard = guarded.get(directory);
    if (guard != null) {
      guard.uses++;
      return Map.of();
    }
    Map<Long, Boolean> handles = candidates.getOrDefault(directory, Map.of());
    return handles.containsValue(false) ? Map.copyOf(handles) : Map.of();
  }

  private synchronized void markLookedUp(InodeId directory, Map<Long, Boolean> before) {
    Map<Long, Boolean> handles = candidates.get(directory);
    if (handles != null) {
      before.keySet().forEach(handle -> handles.replace(handle, true));
    }
  }

  private void acquire(InodeId directory) throws ErrorCodeException {
    try {
      var unused = guards.acquire(directory, GuardLocks.DIRECTORY, PATIENCE);
    } catch (IOException e) {
      abandonIfInDoubt(directory).run();
      if (!(e instanceof ErrorCodeException why)) {
        throw new ErrorCodeException(
            ErrorCode.EIO, "cannot lock directory " + directory + ": " + e);
      }
      if (why.errorCode() != ErrorCode.EAGAIN) {
        throw why;
      }
      log.warn(
          "inode {}: an open for writing fails with EBUSY, because programs on this and another"
              + " host both have flock on this directory, which Linux applies to one host only."
              + " End one of them, or have them lock a file instead",
          directory);
      throw new ErrorCodeException(ErrorCode.EBUSY);
    }
    onAcquired(directory);
  }

  private synchronized Runnable abandonIfInDoubt(InodeId directory) {
    return guarded.containsKey(directory)
        ? () -> {}
        : guards.abandon(directory, GuardLocks.DIRECTORY);
  }

  private synchronized void onAcquired(InodeId directory) {
    Guard guard = new Guard();
    if (guarded.putIfAbsent(directory, guard) == null) {
      guards.later(() -> poll(directory, guard));
    }
  }

  private void poll(InodeId directory, Guard guard) {
    releaseIfUnlocked(directory, guard);
    synchronized (this) {
      if (guard.equals(guarded.get(directory))) {
        guards.later(() -> poll(directory, guard));
      }
    }
  }

  private void releaseIfUnlocked(InodeId directory, Guard guard) {
    long uses;
    synchronized (this) {
      uses = guard.uses;
    }
    Predicate<InodeId> lookup = isLocked;
    if (lookup != null && lookup.test(directory)) {
      return;
    }
    Runnable unlock;
    synchronized (this) {
      // An open during the lookup may belong to a new flock.
      if (guard.uses != uses || !guarded.remove(directory, guard)) {
        return;
      }
      unlock = guards.abandon(directory, GuardLocks.DIRECTORY);
    }
    unlock.run();
  }
}

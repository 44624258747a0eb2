package io.curvefs.client.meta.lease;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.LongSupplier;

/**
 * Tracks until when the kernel may resolve an inode's names from its cache, for the leader that
 * recalls the inode's lease.
 *
 * <p>Invariant: a name is {@linkplain #add added} before its lease is checked, and a recall ends
 * the lease before it reads the deadline. The leader therefore learns of every name that the kernel
 * gets. Likewise, this mount's own removal stops a name from being pinned before it {@linkplain
 * #beginRemoval reads the deadline} for its request. Thread-safe.
 *
 * <p>A pause in pinning covers the whole mount, because the first removal does not show how large a
 * tree is being removed. The pause is therefore short unless more removals follow. A rename that
 * replaces a name, as the writer of a status file does repeatedly, pauses only {@linkplain
 * #addPrivate private} pins.
 */
public final class KernelNameTracker {
  /** The longest timeout of a tracked name. Another host's rename may have to wait for it. */
  public static final Duration TIMEOUT_MAX = Duration.ofSeconds(1);

  /** Includes a margin, because Linux starts a timeout only when the caller runs again. */
  public static final long LIFETIME_NANOS = TIMEOUT_MAX.plusSeconds(1).toNanos();

  /** Outlasts the wait of the removal that caused it, so that the next one finds no pin. */
  private static final long FIRST_PAUSE_NANOS = 2 * LIFETIME_NANOS;

  /** The length of a pause that begins within this time after the previous one began. */
  private static final long PAUSE_NANOS = 10 * LIFETIME_NANOS;

  /** See {@link #addPrivate}. */
  private static final long PRIVATE_PAUSE_NANOS = TimeUnit.MINUTES.toNanos(10);

  private static final int CANDIDATES = 1 << 15;

  private final LongSupplier nanoTime;
  private final int generationSizeMax;

  /** The deadline of the names that an earlier worker gave to the kernel. */
  private final long inherited;

  /**
   * The inodes that were last passed to {@link #add}, also during a pause. Each replaces the
   * previous one with the same hash.
   */
  private final AtomicLongArray candidates = new AtomicLongArray(CANDIDATES);

  /** The latest deadline of the names that this mount has begun to remove. */
  private final AtomicLong removedUntil;

  private volatile Generation generation;
  private volatile long pausedUntil;
  private volatile long privatePausedUntil;

  @GuardedBy("this")
  private long pausedAt;

  /**
   * The deadlines that were added within one lifetime after {@code start}, and those of the
   * generation before. Older ones have passed. The names are keyed by {@link #hashOf}.
   */
  private record Generation(
      long start,
      Map<InodeId, Long> current,
      Map<InodeId, Long> previous,
      Map<Long, Long> currentNames,
      Map<Long, Long> previousNames) {}

  /**
   * Creates an empty tracker.
   *
   * @param sizeMax the maximum number of tracked inodes
   * @param hasPredecessor whether another worker has served the kernel until now
   */
  public KernelNameTracker(LongSupplier nanoTime, int sizeMax, boolean hasPredecessor) {
    long now = nanoTime.getAsLong();
    this.nanoTime = nanoTime;
    this.pausedUntil = now;
    this.privatePausedUntil = now;
    this.pausedAt = now - PAUSE_NANOS;
    this.generationSizeMax = sizeMax / 2;
    this.inherited = hasPredecessor ? now + LIFETIME_NANOS : now;
    this.removedUntil = new AtomicLong(inherited);
    this.generation =
        new Generation(now - 2 * LIFETIME_NANOS, Map.of(), Map.of(), Map.of(), Map.of());
  }

  /**
   * Records that the kernel may be about to get a name of this inode.
   *
   * @return false if the tracker is full or paused; the kernel must then not cache the name
   */
  public boolean add(InodeId inode) {
    addCandidate(inode);
    return addDeadline(inode, nanoTime.getAsLong());
  }

  /** Records an attempt to pin a name of this inode; see {@link #onRemoteRemoval}. */
  public void addCandidate(InodeId inode) {
    if (!isCandidate(inode)) {
      candidates.set(slotOf(inode), inode.value());
    }
  }

  /**
   * Like {@link #add}, for a name in an active directory that no other host seems to use. Once this
   * mount has delayed another host's change, it pins no such names for a long time, because each
   * job of a work queue may be a new directory. After the pin has expired, the removal of the name,
   * as of the previous checkpoint, pauses nothing.
   */
  public boolean addPrivate(InodeId inode) {
    long now = nanoTime.getAsLong();
    return privatePausedUntil - now <= 0 && addDeadline(inode, now);
  }

  private boolean addDeadline(InodeId inode, long now) {
    Generation latest = generationAt(now);
    if (pausedUntil - now > 0 || latest.current.size() >= generationSizeMax) {
      return false;
    }
    latest.current.merge(inode, now + LIFETIME_NANOS, Math::max);
    return true;
  }

  /**
   * Records the name of an added inode, in case this mount goes on to remove it.
   *
   * @return false if the tracker is full
   */
  public boolean addName(EntryName name) {
    long now = nanoTime.getAsLong();
    Map<Long, Long> names = generationAt(now).currentNames;
    if (names.size() >= generationSizeMax) {
      return false;
    }
    names.merge(hashOf(name), now + LIFETIME_NANOS, Math::max);
    return true;
  }

  /**
   * Returns for how many milliseconds the kernel may still resolve the names that one mutation of
   * this mount removes or replaces. Each of them gets that deadline, because a rename moves a
   * timeout to another name.
   */
  public int beginRemoval(Set<EntryName> names) {
    Generation latest = generationAt(nanoTime.getAsLong());
    long deadline = inherited;
    for (EntryName name : names) {
      Long hash = hashOf(name);
      deadline = Math.max(deadline, latest.currentNames.getOrDefault(hash, inherited));
      deadline = Math.max(deadline, latest.previousNames.getOrDefault(hash, inherited));
    }
    int millis = millisUntil(deadline);
    if (millis > 0) {
      removedUntil.accumulateAndGet(deadline, Math::max);
      for (EntryName name : names) {
        latest.currentNames.merge(hashOf(name), deadline, Math::max);
      }
    }
    return millis;
  }

  /** Returns how long the kernel may still resolve any name passed to {@link #beginRemoval}. */
  public int millisLeftOfRemoved() {
    return millisUntil(removedUntil.get());
  }

  /** A collision at worst makes another host wait needlessly. */
  private static long hashOf(EntryName name) {
    return name.parent().value() * 0x9E37_79B9_7F4A_7C15L + name.name().hashCode();
  }

  private Generation generationAt(long now) {
    return now - generation.start < LIFETIME_NANOS ? generation : rotate(now);
  }

  /**
   * Pauses pinning if another host is removing or renaming a name that this mount has pinned or
   * tried to pin. All mounts that scan a tree thus pause at its first removal, whether or not they
   * delay that one, and each further removal extends the pause.
   */
  public void onRemoteRemoval(InodeId inode) {
    boolean isDelayed = millisLeft(inode) > 0;
    if (isDelayed) {
      pausePrivate();
    }
    if (isDelayed || isCandidate(inode)) {
      pause();
    }
  }

  /** To be called when a pin has delayed another host; see {@link #addPrivate}. */
  public void pausePrivate() {
    privatePausedUntil = nanoTime.getAsLong() + PRIVATE_PAUSE_NANOS;
  }

  private boolean isCandidate(InodeId inode) {
    return candidates.get(slotOf(inode)) == inode.value();
  }

  private static int slotOf(InodeId inode) {
    return inode.hashCode() & (CANDIDATES - 1);
  }

  /** Pins no names for a while, so that the removals which follow need not wait. */
  public synchronized void pause() {
    long now = nanoTime.getAsLong();
    pausedUntil = now + (now - pausedAt < PAUSE_NANOS ? PAUSE_NANOS : FIRST_PAUSE_NANOS);
    pausedAt = now;
  }

  private synchronized Generation rotate(long now) {
    if (now - generation.start >= LIFETIME_NANOS) {
      generation =
          new Generation(
              now,
              new ConcurrentHashMap<>(),
              generation.current,
              new ConcurrentHashMap<>(),
              generation.currentNames);
    }
    return generation;
  }

  /** Returns how long the kernel may still resolve a name of this inode from its cache. */
  public int millisLeft(InodeId inode) {
    Generation latest = generation;
    return millisUntil(
        Math.max(
            latest.current.getOrDefault(inode, inherited),
            latest.previous.getOrDefault(inode, inherited)));
  }

  /** Returns an upper bound of {@link #millisLeft(InodeId)} for all inodes. */
  public int millisLeft() {
    return millisUntil(Math.max(inherited, generation.start + 2 * LIFETIME_NANOS));
  }

  private int millisUntil(long deadline) {
    long nanos = Math.min(deadline - nanoTime.getAsLong(), LIFETIME_NANOS);
    return (int) TimeUnit.NANOSECONDS.toMillis(Math.max(0, nanos));
  }
}

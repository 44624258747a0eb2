package io.curvefs.client.meta.lease;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.RaftGroupId;
import io.curvefs.id.SessionId;
import io.curvefs.proto.RecordedReads;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the read leases of this mount; leased metadata may be served from the cache. A Raft
 * group's leader does not change leased metadata until this mount has {@link #invalidate
 * invalidated} it or the lease has expired. Performs no I/O and depends only on the clock.
 * Thread-safe.
 */
public final class MetadataReadLeaseTracker implements AutoCloseable {
  /**
   * The fraction of the granted lease duration that is used, allowing for a 10% difference in clock
   * rates.
   */
  private static final double USABLE_FRACTION = 0.9;

  /**
   * The number of hash buckets. Inodes share buckets; a collision at worst keeps a response that
   * was in flight from being cached.
   */
  private static final int BUCKETS = 1 << 16;

  /**
   * A mutation without a response for this long may have been applied and seen by other mounts.
   * Until the response arrives, reads of the inodes in its scope bypass the cache.
   */
  static final Duration OVERDUE_AFTER = Duration.ofSeconds(1);

  /**
   * How long a timed-out mutation may still be applied. The period is finite because requests have
   * deadlines.
   */
  static final Duration IN_DOUBT_PERIOD = Duration.ofMinutes(1);

  private final LongSupplier nanoTime;

  /** The sequence number of the latest invalidation. */
  private final AtomicLong sequence = new AtomicLong();

  /** The sequence number of the last {@link #invalidate}, by inode hash. */
  private final AtomicLongArray invalidated = new AtomicLongArray(BUCKETS);

  /** The sequence number of the last {@link #completeMutation}, by inode hash. */
  private final AtomicLongArray changed = new AtomicLongArray(BUCKETS);

  /** This mount's in-flight mutations, by Raft group. */
  private final Map<RaftGroupId, InFlightMutations> inFlight = new ConcurrentHashMap<>();

  /**
   * The in-flight mutations that remove or replace each name. Each list is guarded by its entry.
   */
  private final Map<EntryName, List<PendingMutation>> removals = new ConcurrentHashMap<>();

  /** The leases that have not been released, by epoch. */
  private final Map<Integer, Lease> byEpoch = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private int lastEpoch;

  private final List<LeaseListener> listeners = new CopyOnWriteArrayList<>();
  private final List<Consumer<InodeId>> changeListeners = new CopyOnWriteArrayList<>();
  private final List<Consumer<RecordedReads>> readListeners = new CopyOnWriteArrayList<>();

  /** The newest lease of each group, which may have expired. */
  @GuardedBy("this")
  private final Map<RaftGroupId, Lease> leases = new HashMap<>();

  /** The session that owns the leases. */
  @GuardedBy("this")
  private @Nullable SessionId session;

  @GuardedBy("this")
  private boolean closed;

  /**
   * A cache that stores epochs. It takes the epoch from a {@link LeaseStamp} and stores it under
   * the same lock that this listener takes, so that it misses no change.
   */
  @FunctionalInterface
  public interface LeaseListener {
    /**
     * Drops the epoch of an inode. Runs on an I/O thread, so it must not block.
     *
     * @param isRecall whether the directory's entries lose their epoch too; false for this mount's
     *     own changes
     */
    void endLease(InodeId inode, boolean isRecall);
  }

  /** A lease granted by one Raft group's leader. */
  private static final class Lease {
    final long number;
    final InFlightMutations inFlight;
    volatile long end;

    /** Replaced by {@link #invalidateAll}. */
    volatile int epoch;

    /** No new lease is accepted before this time. Null if there is no such restriction. */
    final @Nullable Long inDoubtUntil;

    Lease(long number, InFlightMutations inFlight, long end, @Nullable Long inDoubtUntil) {
      this.number = number;
      this.inFlight = inFlight;
      this.end = end;
      this.inDoubtUntil = inDoubtUntil;
    }
  }

  private static final class InFlightMutations {
    /** In the order in which they were sent. */
    private final Queue<PendingMutation> changes = new ConcurrentLinkedQueue<>();

    void add(PendingMutation change) {
      changes.add(change);
    }

    void remove(PendingMutation change) {
      changes.remove(change);
    }

    /** Whether an overdue mutation may have changed the inode, or any inode if that is null. */
    boolean isOverdue(@Nullable InodeId inode, long now) {
      if (changes.isEmpty()) {
        return false;
      }
      for (PendingMutation change : changes) {
        if (now - change.sentAt <= OVERDUE_AFTER.toNanos()) {
          return false;
        }
        if (inode == null || change.scope == null || change.scope.contains(inode)) {
          return true;
        }
      }
      return false;
    }
  }

  /**
   * An in-flight mutation sent by this mount. Must be completed with {@link #completeMutation} or
   * {@link #markInDoubt}.
   */
  public final class PendingMutation {
    private final RaftGroupId group;
    private final LeaseStamp stamp;
    private final long sentAt = nanoTime.getAsLong();
    private final @Nullable List<InodeId> scope;
    private final Set<EntryName> removed;

    /** See {@link #extendScope}. */
    private volatile @Nullable PendingMutation elsewhere;

    private PendingMutation(
        RaftGroupId group,
        LeaseStamp stamp,
        @Nullable List<InodeId> scope,
        Set<EntryName> removed) {
      this.removed = removed;
      this.scope = scope;
      this.group = group;
      this.stamp = stamp;
    }

    /** See {@link LeaseStamp#lease}. */
    public long lease() {
      return stamp.lease();
    }
  }

  /**
   * The lease and invalidation state captured before a request is sent, used to check whether its
   * response is still valid.
   */
  public final class LeaseStamp {
    private final InFlightMutations inFlight;
    private final long lease;
    private final int epoch;
    private final long invalidationSequence;

    /** The sequence number of the last {@link #completeMutation} that the response reflects. */
    private final long changes;

    private LeaseStamp(
        InFlightMutations inFlight,
        long lease,
        int epoch,
        long invalidationSequence,
        long changes) {
      this.inFlight = inFlight;
      this.lease = lease;
      this.epoch = epoch;
      this.invalidationSequence = invalidationSequence;
      this.changes = changes;
    }

    /** Returns the number of the lease under which the request was sent, or 0 if none. */
    public long lease() {
      return lease;
    }

    /**
     * Whether another mount has changed the inode or its directory entries since the request was
     * sent.
     */
    public boolean isInvalidated(InodeId inode) {
      return invalidated.get(bucket(inode)) > invalidationSequence;
    }

    /**
     * Returns the epoch to cache with the inode, or 0 if the inode has changed since the request
     * was sent; see {@link #isHeld}.
     */
    public int epochFor(InodeId inode) {
      return changed.get(bucket(inode)) <= changes ? epochForEntries(inode) : 0;
    }

    /** Like {@link #epochFor}, for the directory's entries that this mount has not changed. */
    public int epochForEntries(InodeId directory) {
      return isInvalidated(directory) ? 0 : epoch;
    }

    /** Whether the response is still valid for the inode. */
    public boolean isValidFor(InodeId inode) {
      return isHeld(epochFor(inode), inode, 0);
    }

    /**
     * Whether the response is still valid for the directory's entries, except those that this mount
     * has changed.
     */
    public boolean isValidForEntries(InodeId directory) {
      return isHeld(epochForEntries(directory), directory, 0);
    }
  }

  /**
   * @param nanoTime a clock that keeps running while the host is suspended
   */
  public MetadataReadLeaseTracker(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  public void addListener(LeaseListener listener) {
    listeners.add(listener);
  }

  /** Registers a listener for {@link #announceReads}. It must not block. */
  public void addReadListener(Consumer<RecordedReads> listener) {
    readListeners.add(listener);
  }

  /** Reports new access times, which change without a recall. */
  public void announceReads(RecordedReads reads) {
    readListeners.forEach(listener -> listener.accept(reads));
  }

  /** Registers a listener for {@link #announceChange}. It must not block. */
  public void addChangeListener(Consumer<InodeId> listener) {
    changeListeners.add(listener);
  }

  /**
   * Reports that an inode was recalled because it, or a neighbour, is about to change. Caches that
   * outlast a lease drop it then, but not when the leader has merely run out of room.
   */
  public void announceChange(InodeId inode) {
    changeListeners.forEach(listener -> listener.accept(inode));
  }

  /**
   * Whether metadata that was cached with this epoch may be served now. An epoch is a small number
   * that stands for one lease until it is released or everything is invalidated; 0 is never held.
   * Read the epoch from the cache first: a lease that is valid now was also valid during that read.
   *
   * @param inode the leased inode, which for an entry is its directory; null if unknown
   * @param nanos the time within which the lease must not expire
   */
  public boolean isHeld(int epoch, @Nullable InodeId inode, long nanos) {
    Lease lease = epoch == 0 ? null : byEpoch.get(epoch);
    if (lease == null) {
      return false;
    }
    long now = nanoTime.getAsLong();
    return lease.end - now > nanos && !lease.inFlight.isOverdue(inode, now);
  }

  /**
   * Captures the lease state. Call before sending a request, and store the result with the leased
   * part of the response.
   */
  public synchronized LeaseStamp stamp(RaftGroupId group) {
    long now = sequence.get();
    Lease held = leases.get(group);
    return held == null
        ? new LeaseStamp(inFlightOf(group), 0, 0, now, now)
        : new LeaseStamp(held.inFlight, held.number, held.epoch, now, now);
  }

  private InFlightMutations inFlightOf(RaftGroupId group) {
    return inFlight.computeIfAbsent(group, absent -> new InFlightMutations());
  }

  /**
   * Like {@link #stamp}, for a mutation. The leader sends this mount no recall for its own
   * mutations.
   */
  public PendingMutation beginMutation(RaftGroupId group) {
    return beginMutation(group, null, Set.of());
  }

  /**
   * Begins a mutation that changes only the given inodes without a recall.
   *
   * @param scope null for all inodes of the group
   * @param removed the names that it removes or replaces
   */
  public PendingMutation beginMutation(
      RaftGroupId group, @Nullable List<InodeId> scope, Set<EntryName> removed) {
    PendingMutation change = new PendingMutation(group, stamp(group), scope, removed);
    inFlightOf(group).add(change);
    for (EntryName name : removed) {
      removals.compute(
          name,
          (same, known) -> {
            List<PendingMutation> all = known == null ? new ArrayList<>(1) : known;
            all.add(change);
            return all;
          });
    }
    return change;
  }

  /**
   * Adds an inode of another group to a mutation that is not sent yet. The response does not list
   * that inode, so its lease ends with the mutation, whatever the outcome.
   */
  public void extendScope(PendingMutation change, RaftGroupId group, InodeId inode) {
    change.elsewhere = beginMutation(group, List.of(inode), Set.of());
  }

  private void endRemovals(PendingMutation change) {
    for (EntryName name : change.removed) {
      removals.computeIfPresent(
          name, (same, all) -> all.remove(change) && all.isEmpty() ? null : all);
    }
  }

  /**
   * Whether an in-flight mutation of this mount removes or replaces a name. Once it is applied,
   * another mount can change that name without recalling its former inode, so the lease on that
   * inode does not cover the name. Call it before reading the inode from the cache: a removal ends
   * the inode's lease before it stops counting here.
   */
  public boolean isBeingRemoved(EntryName name) {
    return removals.containsKey(name);
  }

  private static int bucket(InodeId inode) {
    return inode.hashCode() & (BUCKETS - 1);
  }

  /** Invalidates all responses about an inode, including those still in flight. */
  public void invalidate(InodeId inode) {
    invalidated.accumulateAndGet(bucket(inode), sequence.incrementAndGet(), Math::max);
    listeners.forEach(listener -> listener.endLease(inode, true));
  }

  /**
   * Completes a mutation and invalidates the cached state of the inodes, except their directory
   * entries.
   *
   * @param inodes the inodes that the mutation changed
   * @return a stamp for checking whether the response is still valid
   */
  public LeaseStamp completeMutation(PendingMutation change, Collection<InodeId> inodes) {
    PendingMutation elsewhere = change.elsewhere;
    if (elsewhere != null) {
      var unused = completeMutation(elsewhere, Objects.requireNonNull(elsewhere.scope));
    }
    long number = sequence.incrementAndGet();
    inodes.forEach(inode -> changed.accumulateAndGet(bucket(inode), number, Math::max));
    listeners.forEach(listener -> inodes.forEach(inode -> listener.endLease(inode, false)));
    LeaseStamp stamp = change.stamp;
    stamp.inFlight.remove(change);
    endRemovals(change);
    return new LeaseStamp(
        stamp.inFlight, stamp.lease, stamp.epoch, stamp.invalidationSequence, number);
  }

  /** Invalidates all that a mutation may have changed, if its response does not say. */
  public void invalidateScope(PendingMutation change) {
    if (change.scope == null) {
      invalidateAll();
    } else {
      change.scope.forEach(this::invalidate);
    }
  }

  /** Invalidates all responses. */
  public synchronized void invalidateAll() {
    leases.values().forEach(this::beginEpoch);
  }

  @GuardedBy("this")
  private void beginEpoch(Lease lease) {
    byEpoch.remove(lease.epoch);
    lease.epoch = ++lastEpoch;
    byEpoch.put(lease.epoch, lease);
  }

  /** Releases the group's lease and installs another. */
  @GuardedBy("this")
  private void replace(RaftGroupId group, long number, long end, @Nullable Long inDoubtUntil) {
    Lease next = new Lease(number, inFlightOf(group), end, inDoubtUntil);
    release(leases.put(group, next));
    beginEpoch(next);
  }

  /**
   * Marks a mutation that got no response as in doubt: it may have been applied, or may be applied
   * later.
   */
  public synchronized void markInDoubt(PendingMutation change) {
    PendingMutation elsewhere = change.elsewhere;
    if (elsewhere != null) {
      markInDoubt(elsewhere);
    }
    RaftGroupId group = change.group;
    change.stamp.inFlight.remove(change);
    Lease held = leases.get(group);
    long now = nanoTime.getAsLong();
    replace(group, held == null ? 0 : held.number, now, now + IN_DOUBT_PERIOD.toNanos());
    endRemovals(change);
  }

  /** Switches to the given session and releases the leases of any other session. */
  public synchronized void useSession(SessionId current) {
    if (!current.equals(session)) {
      leases.values().forEach(this::release);
      leases.clear();
      session = current;
    }
  }

  /**
   * Returns the local clock time at which a lease expires for this mount.
   *
   * @param sentAt the clock time at which the lease was requested
   * @param duration the lease duration granted by the leader
   */
  public static long expiry(long sentAt, Duration duration) {
    return sentAt + (long) (duration.toNanos() * USABLE_FRACTION);
  }

  /**
   * Accepts a lease or a renewal.
   *
   * @param owner the requesting session; the lease is ignored unless it is the current session
   * @param number increases with each lease of the group; an older lease is ignored
   * @param end the expiry, in clock time
   */
  public synchronized void accept(SessionId owner, RaftGroupId group, long number, long end) {
    if (closed || !owner.equals(session)) {
      return;
    }
    Lease held = leases.get(group);
    Long doubted = held == null ? null : held.inDoubtUntil;
    if (doubted != null && doubted - nanoTime.getAsLong() > 0) {
      return;
    }
    if (held != null && held.number == number && doubted == null) {
      held.end = end;
    } else if (held == null || held.number <= number) {
      replace(group, number, end, null);
    }
  }

  private void release(@Nullable Lease lease) {
    if (lease != null) {
      lease.end = nanoTime.getAsLong();
      byEpoch.remove(lease.epoch);
    }
  }

  /** Whether this mount holds an unexpired lease of the group. */
  public synchronized boolean hasLease(RaftGroupId group) {
    Lease held = leases.get(group);
    return held != null && held.end - nanoTime.getAsLong() > 0;
  }

  /**
   * Releases a group's lease and stops accepting leases that are not newer than this number. Called
   * before confirming the release to a new leader.
   */
  public synchronized void release(RaftGroupId group, long number) {
    Lease held = leases.get(group);
    if (held == null || held.number < number) {
      Long doubted = held == null ? null : held.inDoubtUntil;
      replace(group, number, nanoTime.getAsLong(), doubted);
    }
  }

  /** Releases all leases and accepts no new ones. */
  @Override
  public synchronized void close() {
    closed = true;
    leases.values().forEach(this::release);
  }
}

package io.curvefs.client.lease;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.GroupId;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the read leases of this mount; leased metadata may be served from the cache. A Raft
 * group's leader does not change leased metadata until this mount has {@link #forget invalidated}
 * it or the lease has expired. Performs no I/O and depends only on the clock. Thread-safe.
 */
public final class HeldLeases implements AutoCloseable {
  /**
   * The fraction of the granted lease duration that is used, allowing for a 10% difference in clock
   * rates.
   */
  private static final double SHARE = 0.9;

  /**
   * The number of hash buckets. Inodes share buckets; a collision at worst causes an unnecessary
   * request.
   */
  private static final int CELLS = 1 << 16;

  /**
   * A mutation without a response for this long may have been applied and seen by other mounts.
   * Until the response arrives, all reads of that group bypass the cache.
   */
  static final Duration LATE = Duration.ofSeconds(1);

  /**
   * How long a timed-out mutation may still be applied. The period is finite because requests have
   * deadlines.
   */
  static final Duration DOUBT = Duration.ofMinutes(1);

  private final LongSupplier nanoTime;

  /** The sequence number of the latest invalidation. */
  private final AtomicLong count = new AtomicLong();

  /** The sequence number of the last {@link #forget}, by inode hash. */
  private final AtomicLongArray forgotten = new AtomicLongArray(CELLS);

  /** The sequence number of the last {@link #answered}, by inode hash. */
  private final AtomicLongArray changed = new AtomicLongArray(CELLS);

  /** This mount's in-flight mutations, by Raft group. */
  private final Map<GroupId, Unanswered> unanswered = new ConcurrentHashMap<>();

  /** The sequence number of the last {@link #forgetAll}. */
  private volatile long allForgotten;

  /** The newest lease of each group, which may have expired. */
  @GuardedBy("this")
  private final Map<GroupId, Lease> leases = new HashMap<>();

  /** The session that owns the leases. */
  @GuardedBy("this")
  private @Nullable SessionId session;

  @GuardedBy("this")
  private boolean closed;

  /** A lease granted by one Raft group's leader. */
  private static final class Lease {
    final long number;
    volatile long end;

    /** No new lease is accepted before this time. Null if there is no such restriction. */
    final @Nullable Long doubtedUntil;

    Lease(long number, long end, @Nullable Long doubtedUntil) {
      this.number = number;
      this.end = end;
      this.doubtedUntil = doubtedUntil;
    }
  }

  private static final class Unanswered {
    /** In the order in which they were sent. */
    @GuardedBy("this")
    private final Set<Change> changes = new LinkedHashSet<>();

    private volatile @Nullable Change oldest;

    synchronized void add(Change change) {
      changes.add(change);
      oldest = changes.iterator().next();
    }

    synchronized void remove(Change change) {
      changes.remove(change);
      oldest = changes.isEmpty() ? null : changes.iterator().next();
    }

    boolean isLate(long now) {
      Change first = oldest;
      return first != null && now - first.asked > LATE.toNanos();
    }
  }

  /**
   * An in-flight mutation sent by this mount. Must be completed with {@link #answered} or {@link
   * #doubt}.
   */
  public final class Change {
    private final GroupId group;
    private final Question question;
    private final long asked = nanoTime.getAsLong();

    private Change(GroupId group, Question question) {
      this.group = group;
      this.question = question;
    }

    /** See {@link Question#lease}. */
    public long lease() {
      return question.lease();
    }
  }

  /**
   * The lease and invalidation state captured before a request is sent, used to check whether its
   * response is still valid.
   */
  public final class Question {
    private final Unanswered unanswered;
    private final @Nullable Lease lease;
    private final long forgets;

    /** The sequence number of the last {@link #answered} that the response reflects. */
    private final long changes;

    private Question(Unanswered unanswered, @Nullable Lease lease, long forgets, long changes) {
      this.unanswered = unanswered;
      this.lease = lease;
      this.forgets = forgets;
      this.changes = changes;
    }

    /** Returns the number of the lease under which the request was sent, or 0 if none. */
    public long lease() {
      return lease == null ? 0 : lease.number;
    }

    /**
     * Whether another mount has changed the inode or its directory entries since the request was
     * sent.
     */
    public boolean isForgotten(InodeId inode) {
      return forgotten.get(cell(inode)) > forgets;
    }

    /** Whether the response is still valid for the inode. */
    public boolean holds(InodeId inode) {
      return changed.get(cell(inode)) <= changes && holdsNames(inode);
    }

    /**
     * Whether the response is still valid for the directory's entries, except those that this mount
     * has changed.
     */
    public boolean holdsNames(InodeId directory) {
      // Order matters: a lease that is valid now was also valid during the preceding invalidation
      // check.
      if (lease == null || forgotten.get(cell(directory)) > forgets || allForgotten > forgets) {
        return false;
      }
      long now = nanoTime.getAsLong();
      return lease.end - now > 0 && !unanswered.isLate(now);
    }
  }

  /**
   * Creates an empty set of leases.
   *
   * @param nanoTime a clock that keeps running while the host is suspended
   */
  public HeldLeases(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /**
   * Captures the lease state. Call before sending a request, and store the result with the leased
   * part of the response.
   */
  public synchronized Question ask(GroupId group) {
    long now = count.get();
    return new Question(unansweredOf(group), leases.get(group), now, now);
  }

  private Unanswered unansweredOf(GroupId group) {
    return unanswered.computeIfAbsent(group, absent -> new Unanswered());
  }

  /**
   * Like {@link #ask}, for a mutation. The leader sends this mount no recall for its own mutations.
   */
  public Change change(GroupId group) {
    Change change = new Change(group, ask(group));
    unansweredOf(group).add(change);
    return change;
  }

  private static int cell(InodeId inode) {
    return inode.hashCode() & (CELLS - 1);
  }

  /** Invalidates all responses about an inode, including those still in flight. */
  public void forget(InodeId inode) {
    forgotten.accumulateAndGet(cell(inode), count.incrementAndGet(), Math::max);
  }

  /**
   * Completes a mutation and invalidates the cached state of the inodes, except their directory
   * entries.
   *
   * @param inodes the inodes that the mutation changed
   * @return a stamp for checking whether the response is still valid
   */
  public Question answered(Change change, Collection<InodeId> inodes) {
    long number = count.incrementAndGet();
    inodes.forEach(inode -> changed.accumulateAndGet(cell(inode), number, Math::max));
    Question question = change.question;
    question.unanswered.remove(change);
    return new Question(question.unanswered, question.lease, question.forgets, number);
  }

  /** Invalidates all responses. */
  public synchronized void forgetAll() {
    allForgotten = count.incrementAndGet();
  }

  /**
   * Marks a mutation that got no response as in doubt: it may have been applied, or may be applied
   * later.
   */
  public synchronized void doubt(Change change) {
    GroupId group = change.group;
    change.question.unanswered.remove(change);
    Lease held = leases.get(group);
    letGo(held);
    long now = nanoTime.getAsLong();
    leases.put(group, new Lease(held == null ? 0 : held.number, now, now + DOUBT.toNanos()));
  }

  /** Switches to the given session and releases the leases of any other session. */
  public synchronized void use(SessionId current) {
    if (!current.equals(session)) {
      leases.values().forEach(this::letGo);
      leases.clear();
      session = current;
    }
  }

  /**
   * Returns the local clock time at which a lease expires for this mount.
   *
   * @param asked the clock time at which the lease was requested
   * @param runs the lease duration granted by the leader
   */
  public static long end(long asked, Duration runs) {
    return asked + (long) (runs.toNanos() * SHARE);
  }

  /**
   * Accepts a lease or a renewal.
   *
   * @param owner the requesting session; the lease is ignored unless it is the current session
   * @param number increases with each lease of the group; an older lease is ignored
   * @param end the expiry, in clock time
   */
  public synchronized void take(SessionId owner, GroupId group, long number, long end) {
    if (closed || !owner.equals(session)) {
      return;
    }
    Lease held = leases.get(group);
    Long doubted = held == null ? null : held.doubtedUntil;
    if (doubted != null && doubted - nanoTime.getAsLong() > 0) {
      return;
    }
    if (held != null && held.number == number && doubted == null) {
      held.end = end;
    } else if (held == null || held.number <= number) {
      letGo(held);
      leases.put(group, new Lease(number, end, null));
    }
  }

  private void letGo(@Nullable Lease lease) {
    if (lease != null) {
      lease.end = nanoTime.getAsLong();
    }
  }

  /** Whether this mount holds an unexpired lease of the group. */
  public synchronized boolean hasLease(GroupId group) {
    Lease held = leases.get(group);
    return held != null && held.end - nanoTime.getAsLong() > 0;
  }

  /**
   * Releases a group's lease and stops accepting leases that are not newer than this number. Called
   * before confirming the release to a new leader.
   */
  public synchronized void letGo(GroupId group, long number) {
    Lease held = leases.get(group);
    if (held == null || held.number < number) {
      letGo(held);
      Long doubted = held == null ? null : held.doubtedUntil;
      leases.put(group, new Lease(number, nanoTime.getAsLong(), doubted));
    }
  }

  /** Releases all leases and accepts no new ones. */
  @Override
  public synchronized void close() {
    closed = true;
    leases.values().forEach(this::letGo);
  }
}

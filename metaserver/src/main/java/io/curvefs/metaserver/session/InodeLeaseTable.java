package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.LeasedRanges.RangeKey;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks, for one leader term, which sessions hold leases to cache inodes and their directory
 * entries. Invariant: an inode does not change until every holder has invalidated it or the
 * holder's lease has expired. Leases from earlier leaders count as invalidated once every session
 * has reported, or after the longest possible lease period. Has no external dependency except the
 * clock. Thread-safe.
 *
 * <p>This object's monitor guards all its parts: {@link LeaseHolders}, {@link LeasedRanges}, {@link
 * LeaseRecalls}, {@link LeaseConflictTracker} and {@link EarlierTermLeases}.
 *
 * <p>During the cooldown after a change, every path through a directory may need a lookup at the
 * leader. A directory therefore gets none after a mkdir or a transaction that has only added a name
 * to it, nor after a symlink, unless that recalled a lease or came during a cooldown.
 */
public final class InodeLeaseTable {
  private final LongSupplier nanoTime;
  private final Consumer<SessionId> onUnresponsive;
  private final LeasePeriods periods;
  private final RecallCounters counters;
  private final EarlierTermLeases earlierTerms;

  /** The last lease or recall number. No other leader of the group uses the same numbers. */
  private final AtomicLong lastNumber;

  @GuardedBy("this")
  private final LeaseHolders holders = new LeaseHolders();

  @GuardedBy("this")
  private final LeasedRanges ranges;

  @GuardedBy("this")
  private final LeaseRecalls recalls;

  /** The range that is being recalled because the table is full. */
  @GuardedBy("this")
  private @Nullable RangeKey evicting;

  @GuardedBy("this")
  private final LeaseConflictTracker changes;

  @GuardedBy("this")
  private final Set<FileKey> unleasable = new HashSet<>();

  /**
   * Creates the table for a term.
   *
   * @param term the leader's term
   * @param earlierTermHolders the sessions that may hold leases from earlier leaders
   * @param nanoTime the monotonic clock
   * @param onUnresponsive notified when a session's lease expires during a recall, leaving its
   *     state unknown; called before the waiting change proceeds, and must not call back into this
   *     table
   */
  public InodeLeaseTable(
      long term,
      LeasePeriods periods,
      Collection<SessionId> earlierTermHolders,
      LongSupplier nanoTime,
      Consumer<SessionId> onUnresponsive,
      RecallCounters counters) {
    this(
        term,
        periods,
        earlierTermHolders,
        nanoTime,
        onUnresponsive,
        counters,
        Runtime.getRuntime().maxMemory());
  }

  InodeLeaseTable(
      long term,
      LeasePeriods periods,
      Collection<SessionId> earlierTermHolders,
      LongSupplier nanoTime,
      Consumer<SessionId> onUnresponsive,
      RecallCounters counters,
      long heapBytes) {
    this.counters = counters;
    this.lastNumber = new AtomicLong(term << 32);
    this.nanoTime = nanoTime;
    this.onUnresponsive = onUnresponsive;
    this.periods = periods;
    this.earlierTerms = new EarlierTermLeases(this, earlierTermHolders, nanoTime.getAsLong());
    this.changes = new LeaseConflictTracker(periods.cooldown(), nanoTime.getAsLong());
    this.ranges = new LeasedRanges(heapBytes);
    this.recalls =
        new LeaseRecalls(holders, ranges, changes, lastNumber::incrementAndGet, nanoTime, counters);
  }

  // ---- leases ----

  public LeasePeriods periods() {
    return periods;
  }

  /**
   * The result of a lease request.
   *
   * @param lease the lease number
   * @param period how long the lease lasts from the time of the request; zero if it has expired
   * @param isNew whether the lease was just granted
   */
  public record LeaseRenewal(long lease, Duration period, boolean isNew) {}

  /**
   * Grants or renews a session's lease. The period starts at its oldest unacknowledged recall, if
   * any, so no recall waits for longer than one period.
   */
  public synchronized LeaseRenewal renew(SessionId session) {
    LeaseHolder holder = holders.get(session);
    boolean isNew = holder == null;
    if (holder == null) {
      holder = new LeaseHolder(session, lastNumber.incrementAndGet(), ranges.addHolder());
      holders.add(holder);
    }
    long now = nanoTime.getAsLong();
    long start = holder.recalls.isEmpty() ? now : holder.recalls.getFirst().began;
    holder.until = start + periods.metadata().toNanos();
    return new LeaseRenewal(holder.lease, Duration.ofNanos(Math.max(0, holder.until - now)), isNew);
  }

  /** Stops or resumes granting leases on a file. Recalls nothing. */
  public synchronized void setLeasable(FileKey file, boolean isLeasable) {
    if (isLeasable) {
      unleasable.remove(file);
    } else {
      unleasable.add(file);
    }
  }

  /** Returns a timestamp, which must be taken before reading rows that are to be leased. */
  public long readTimestamp() {
    return nanoTime.getAsLong();
  }

  /**
   * Leases inodes that are about to be returned to a session.
   *
   * @param lease the session's lease number
   * @param readTimestamp see {@link #readTimestamp}
   * @return the inodes that were not leased and must not be cached
   */
  public List<InodeId> lease(
      long lease, long readTimestamp, int fileSystem, Collection<InodeId> inodes) {
    List<InodeId> notLeased = leaseSome(lease, readTimestamp, fileSystem, inodes);
    if (!notLeased.isEmpty()) {
      evictOldestRange();
    }
    return notLeased;
  }

  /** Whether rows of an inode's range that were read at this timestamp are certainly current. */
  public synchronized boolean isRangeUnchanged(int fileSystem, InodeId inode, long readTimestamp) {
    return changes.isRangeUnchanged(new FileKey(fileSystem, inode), readTimestamp);
  }

  /**
   * Leases inodes of one range, with a single conflict check if the range is unchanged.
   *
   * @param first the number at which the range starts
   * @return the inodes that were not leased
   */
  public List<InodeId> leaseRange(
      long lease, long readTimestamp, int fileSystem, long first, BitSet offsets) {
    if (offsets.isEmpty()) {
      return List.of();
    }
    FileKey file = new FileKey(fileSystem, new InodeId(first + offsets.nextSetBit(0)));
    synchronized (this) {
      if (changes.isRangeUnchanged(file, readTimestamp)
          && areLeasable(fileSystem, first, offsets)
          && leaseSome(lease, readTimestamp, fileSystem, List.of(file.inode())).isEmpty()) {
        int holder = Objects.requireNonNull(holders.withLease(lease)).index;
        ranges.addLeases(file, offsets, holder);
        return List.of();
      }
    }
    List<InodeId> inodes = offsets.stream().mapToObj(at -> new InodeId(first + at)).toList();
    return lease(lease, readTimestamp, fileSystem, inodes);
  }

  private synchronized boolean areLeasable(int fileSystem, long first, BitSet offsets) {
    if (unleasable.isEmpty()) {
      return true;
    }
    for (int at = offsets.nextSetBit(0); at >= 0; at = offsets.nextSetBit(at + 1)) {
      if (unleasable.contains(new FileKey(fileSystem, new InodeId(first + at)))) {
        return false;
      }
    }
    return true;
  }

  private synchronized List<InodeId> leaseSome(
      long lease, long readTimestamp, int fileSystem, Collection<InodeId> inodes) {
    LeaseHolder holder = holders.withLease(lease);
    if (holder == null || holder.until - nanoTime.getAsLong() <= 0) {
      return List.copyOf(inodes);
    }
    List<InodeId> notLeased = new ArrayList<>();
    for (InodeId inode : inodes) {
      FileKey file = new FileKey(fileSystem, inode);
      if (!lease(holder, readTimestamp, file)) {
        notLeased.add(inode);
      }
    }
    return notLeased;
  }

  @GuardedBy("this")
  private boolean lease(LeaseHolder holder, long readTimestamp, FileKey file) {
    if (holder.index >= InodeRangeLeaseHolders.HOLDERS_MAX
        || (!unleasable.isEmpty() && unleasable.contains(file))
        || changes.isChangedByOthers(file, holder.session.value(), readTimestamp)) {
      return false;
    }
    return ranges.addLease(file, holder.index);
  }

  /** Groups the leased ones of some inodes by the indexes of their possible holders. */
  synchronized Map<BitSet, List<Long>> byHolders(int fileSystem, List<Long> inodes) {
    Map<BitSet, List<Long>> grouped = new LinkedHashMap<>();
    for (long inode : inodes) {
      FileKey file = new FileKey(fileSystem, new InodeId(inode));
      InodeRangeLeaseHolders range = ranges.get(RangeKey.of(file));
      int offset = LeasedRanges.offsetInRange(file);
      if (range != null && range.isLeasedByOthers(offset, -1)) {
        BitSet indexes = new BitSet();
        range.collectHolders(offset, indexes);
        grouped.computeIfAbsent(indexes, same -> new ArrayList<>()).add(inode);
      }
    }
    return grouped;
  }

  /** Returns the index of a session among the holders, or -1 if it has no lease. */
  synchronized int indexOf(SessionId session) {
    LeaseHolder holder = holders.get(session);
    return holder == null ? -1 : holder.index;
  }

  synchronized int holderCount() {
    return holders.all().size();
  }

  /** Returns how often the whole table has been scanned. */
  synchronized int sweeps() {
    return ranges.sweeps();
  }

  /** Recalls the oldest leased range if the table is full. */
  private void evictOldestRange() {
    int fileSystem;
    List<InodeId> inodes;
    synchronized (this) {
      if (!ranges.isFull() || evicting != null) {
        return;
      }
      RangeKey oldest = ranges.oldest();
      evicting = oldest;
      fileSystem = oldest.fileSystem();
      inodes = ranges.leasedInodes(oldest);
    }
    InodeChange change = begin(fileSystem, inodes);
    change
        .recalled()
        .thenRun(
            () -> {
              change.end();
              synchronized (this) {
                evicting = null;
              }
            });
  }

  // ---- recalls ----

  /**
   * The inodes that a session must invalidate.
   *
   * @param number the recall number to pass to {@link #acknowledgeRecall}
   * @param hasChange whether a mutation caused one of the recalls, rather than a full table
   */
  public record PendingRecalls(List<InodeId> inodes, long number, boolean hasChange) {}

  /** Returns all recalls that the session has not acknowledged. */
  public synchronized PendingRecalls pendingRecalls(SessionId session) {
    LeaseHolder holder = holders.get(session);
    if (holder == null || holder.recalls.isEmpty()) {
      return new PendingRecalls(List.of(), 0, false);
    }
    List<InodeId> inodes =
        holder.recalls.stream()
            .flatMap(recall -> recall.files.stream())
            .map(FileKey::inode)
            .distinct()
            .toList();
    RangeKey evicted = evicting;
    boolean hasChange =
        holder.recalls.stream()
            .flatMap(recall -> recall.files.stream())
            .anyMatch(file -> !RangeKey.of(file).equals(evicted));
    return new PendingRecalls(inodes, holder.recalls.getLast().number, hasChange);
  }

  /**
   * Returns a future that completes when the session has a recall, when the term ends, or when this
   * method is called again, because a session has only one waiter. The caller may complete it
   * earlier.
   */
  public CompletableFuture<@Nullable Void> awaitRecall(SessionId session) {
    CompletableFuture<@Nullable Void> woken = new CompletableFuture<>();
    CompletableFuture<@Nullable Void> before;
    synchronized (this) {
      LeaseHolder holder = holders.get(session);
      if (holder == null || !holder.recalls.isEmpty()) {
        return CompletableFuture.completedFuture(null);
      }
      before = holder.woken;
      holder.woken = woken;
    }
    before.complete(null);
    return woken;
  }

  /** Records that the session has acknowledged all recalls up to this number. */
  public void acknowledgeRecall(SessionId session, long number) {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      LeaseHolder holder = holders.get(session);
      while (holder != null
          && !holder.recalls.isEmpty()
          && holder.recalls.getFirst().number <= number) {
        recalls.acknowledge(holder.recalls.removeFirst(), done);
      }
    }
    completeAll(done);
  }

  /**
   * Must be called outside the lock, because the continuations append to the log and send
   * responses.
   */
  private static void completeAll(List<CompletableFuture<@Nullable Void>> done) {
    done.forEach(waiting -> waiting.complete(null));
  }

  // ---- changes ----

  /** Whether other sessions use any of these inodes of a change, or they keep changing. */
  synchronized boolean isContended(InodeChange change, Collection<InodeId> inodes) {
    for (FileKey file : change.files) {
      if (inodes.contains(file.inode()) && changes.isContended(file, change.began)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Ends a change.
   *
   * @param lease see {@link InodeChange#end(long)}
   * @param leasableAtOnce see {@link InodeChange#skipCooldown}
   * @param exempt see {@link InodeChange#skipCooldownFor}
   */
  @CanIgnoreReturnValue
  synchronized ChangeLeaseInfo end(
      InodeChange change,
      long lease,
      Collection<InodeId> leasableAtOnce,
      @Nullable SessionId exempt) {
    long now = nanoTime.getAsLong();
    for (FileKey file : change.files) {
      if (leasableAtOnce.contains(file.inode())) {
        continue;
      }
      if (exempt == null) {
        changes.end(file, change.changer, now);
      } else {
        changes.endWithoutPauseFor(file, exempt.value(), now);
      }
    }
    ChangeLeaseInfo leased = leaseToChanger(change, lease, now);
    // Last, because it denies a lease to every request that began earlier, including this one.
    for (FileKey file : change.files) {
      if (leasableAtOnce.contains(file.inode())) {
        changes.endWithoutPause(file, now);
      }
    }
    return leased;
  }

  @GuardedBy("this")
  private ChangeLeaseInfo leaseToChanger(InodeChange change, long lease, long now) {
    Set<InodeId> distinct = new LinkedHashSet<>();
    change.files.forEach(file -> distinct.add(file.inode()));
    List<InodeId> inodes = List.copyOf(distinct);
    LeaseHolder holder = holders.withLease(lease);
    if (change.files.isEmpty()
        || holder == null
        || holder.until - now <= 0
        || holder.session.value() != change.changer) {
      return new ChangeLeaseInfo(inodes, 0, List.of());
    }
    List<InodeId> notLeased = new ArrayList<>();
    for (FileKey file : change.files) {
      if (!lease(holder, change.began, file)) {
        notLeased.add(file.inode());
      }
    }
    return new ChangeLeaseInfo(inodes, lease, notLeased);
  }

  /**
   * The lease information returned to the session that changed inodes.
   *
   * @param lease the lease number, or 0 if none of the inodes is leased
   * @param notLeased the inodes that are not leased
   */
  public record ChangeLeaseInfo(List<InodeId> changed, long lease, List<InodeId> notLeased) {
    /** For a change whose leases were all recalled beforehand. */
    public static final ChangeLeaseInfo NONE = new ChangeLeaseInfo(List.of(), 0, List.of());
  }

  /** Begins to change inodes. */
  public InodeChange begin(int fileSystem, Collection<InodeId> inodes) {
    return begin(fileSystem, inodes, null);
  }

  /**
   * Begins a change for a session that needs no recall if it is the only holder, because it
   * invalidates the inodes when it gets the response.
   *
   * @param changer the requesting session, or null if no session gets such a response
   */
  public InodeChange begin(
      int fileSystem, Collection<InodeId> inodes, @Nullable SessionId changer) {
    int session = changer == null ? LeaseConflictTracker.SEVERAL : changer.value();
    List<FileKey> files = inodes.stream().map(inode -> new FileKey(fileSystem, inode)).toList();
    List<CompletableFuture<@Nullable Void>> woken = new ArrayList<>();
    InodeChange change;
    synchronized (this) {
      LeaseHolder own = changer == null ? null : holders.get(changer);
      Set<LeaseRecall> awaited =
          recalls.beginChange(files, session, own == null ? -1 : own.index, woken);
      change = changeAfter(awaited, session, files);
    }
    completeAll(woken);
    return change;
  }

  @GuardedBy("this")
  private InodeChange changeAfter(Set<LeaseRecall> awaited, int session, List<FileKey> files) {
    if (files.isEmpty()) {
      return new InodeChange(
          this, nanoTime, session, files, CompletableFuture.completedFuture(null), 0);
    }
    long now = nanoTime.getAsLong();
    long wait = earlierTerms.maxWaitNanos(now);
    CompletableFuture<@Nullable Void> recalled = earlierTerms.settled();
    for (LeaseRecall recall : awaited) {
      wait = Math.max(wait, recall.until - now);
      recalled = recalled.thenCompose(earlier -> recall.done);
    }
    if (!awaited.isEmpty()) {
      counters.waits.increment();
      recalled =
          recalled.whenComplete(
              (done, failure) -> counters.waitNanos.add(nanoTime.getAsLong() - now));
    }
    return new InodeChange(this, nanoTime, session, files, recalled, wait);
  }

  /**
   * Returns whether a change of these inodes would wait for a holder that has already been silent
   * for the given time, after a recall or since the start of the term.
   */
  public synchronized boolean isStalled(int fileSystem, Collection<InodeId> inodes, Duration time) {
    long limit = nanoTime.getAsLong() - time.toNanos();
    for (InodeId inode : inodes) {
      LeaseRecall recall = recalls.inProgress(new FileKey(fileSystem, inode));
      if ((recall != null && recall.unansweredSince - limit <= 0)
          || earlierTerms.isWaitingSince(limit)) {
        return true;
      }
    }
    return false;
  }

  // ---- expiry and shutdown ----

  /** Records that a session no longer holds leases from earlier leaders. */
  public void reported(SessionId session) {
    earlierTerms.remove(session);
  }

  /** Returns whether the wait for holders of earlier leaders' leases is over. */
  public boolean isSettled() {
    return earlierTerms.settled().isDone();
  }

  /** Returns a future that completes when {@link #isSettled}, or when the term ends. */
  public CompletableFuture<?> awaitSettled() {
    return earlierTerms.settled().copy();
  }

  /** Records that only these sessions may hold leases from earlier leaders. */
  public void settle(Set<SessionId> holders) {
    earlierTerms.retainOnly(holders);
  }

  public void removeSession(SessionId session) {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      LeaseHolder holder = holders.get(session);
      if (holder != null) {
        end(holder, done);
      }
    }
    completeAll(done);
    reported(session);
  }

  /** Ends expired leases that have pending recalls. */
  public void expire() {
    long now = nanoTime.getAsLong();
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    // lock per holder: there may be many, and other threads need the lock
    for (LeaseHolder holder : holdersWithRecalls()) {
      synchronized (this) {
        if (!holder.recalls.isEmpty() && holder.until - now <= 0) {
          counters.timeouts.increment();
          onUnresponsive.accept(holder.session);
          end(holder, done);
        }
      }
    }
    earlierTerms.expire(now);
    completeAll(done);
  }

  private synchronized List<LeaseHolder> holdersWithRecalls() {
    return holders.all().stream().filter(holder -> !holder.recalls.isEmpty()).toList();
  }

  @GuardedBy("this")
  private void end(LeaseHolder holder, List<CompletableFuture<@Nullable Void>> done) {
    holders.remove(holder);
    ranges.endHolder(holder.index);
    holder.recalls.forEach(recall -> recalls.acknowledge(recall, done));
    holder.recalls.clear();
    done.add(holder.woken);
  }

  /** Releases all waiters at the end of the term. */
  public void close() {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      for (LeaseHolder holder : holders.all()) {
        holder.recalls.forEach(recall -> done.add(recall.done));
        done.add(holder.woken);
      }
      holders.clear();
      ranges.clear();
      recalls.clear();
    }
    earlierTerms.close();
    completeAll(done);
  }
}

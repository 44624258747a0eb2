package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.id.InodeId;
import io.curvefs.id.SessionId;
import io.curvefs.metaserver.session.OpenTable.File;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks, for one leader term, which sessions hold leases to cache inodes and their directory
 * entries. Invariant: an inode does not change until every holder has invalidated it or the
 * holder's lease has expired. Leases from earlier leaders count as invalidated once every session
 * has reported, or after one lease period. Has no external dependency except the clock.
 * Thread-safe.
 *
 * <p>Holders are tracked per range of 256 inode numbers, mostly files that are written and read
 * together, because a record per file and session would mean billions of records. Each inode also
 * records whether it is leased at all.
 */
public final class LeaseTable {
  /**
   * The lease duration, measured from the renewal request. Sessions use a tenth less, measured from
   * when they sent the request.
   */
  public static final Duration LEASE = Duration.ofSeconds(10);

  /** Covers 4 million inodes. Inodes in further ranges are not leased. */
  private static final int RANGES_MAX = 1 << 14;

  private final LongSupplier nanoTime;
  private final Consumer<SessionId> silent;
  private final long leaseNanos;

  /** The last lease or recall number. No other leader of the group uses the same numbers. */
  @GuardedBy("this")
  private long lastNumber;

  @GuardedBy("this")
  private final Map<SessionId, Holder> holders = new HashMap<>();

  @GuardedBy("this")
  private final Map<Long, Holder> byLease = new HashMap<>();

  @GuardedBy("this")
  private final BitSet indexes = new BitSet();

  @GuardedBy("this")
  private final Map<RangeKey, LeasedRange> ranges = new LinkedHashMap<>();

  @GuardedBy("this")
  private boolean isMakingRoom;

  @GuardedBy("this")
  private final RecentChanges changes;

  /** Sessions that may still hold leases from earlier leaders. */
  @GuardedBy("this")
  private final Set<SessionId> earlier;

  private final CompletableFuture<@Nullable Void> settled = new CompletableFuture<>();
  private final long settledAt;

  private record RangeKey(int fileSystem, long number) {
    static RangeKey of(File file) {
      return new RangeKey(file.fileSystem(), file.inode().value() >>> LeasedRange.BITS);
    }
  }

  private static final class Holder {
    final SessionId session;
    final long lease;
    final int index;
    final Deque<Recall> recalls = new ArrayDeque<>();
    long until;

    /** Completes when there is a recall for this holder. */
    CompletableFuture<@Nullable Void> woken = new CompletableFuture<>();

    Holder(SessionId session, long lease, int index) {
      this.session = session;
      this.lease = lease;
      this.index = index;
    }
  }

  private static final class Recall {
    final long number;
    final Collection<File> files;
    final CompletableFuture<@Nullable Void> done = new CompletableFuture<>();

    /** Number of holders that have not acknowledged the recall yet. */
    int left;

    Recall(long number, Collection<File> files) {
      this.number = number;
      this.files = files;
    }
  }

  /**
   * Creates the table for a term.
   *
   * @param term the leader's term
   * @param earlier the sessions that may hold leases from earlier leaders
   * @param nanoTime the monotonic clock
   * @param silent notified when a session's lease expires during a recall, leaving its state
   *     unknown; called before the waiting change proceeds, and must not call back into this table
   */
  public LeaseTable(
      long term, Collection<SessionId> earlier, LongSupplier nanoTime, Consumer<SessionId> silent) {
    this.lastNumber = term << 32;
    this.earlier = new HashSet<>(earlier);
    this.nanoTime = nanoTime;
    this.silent = silent;
    this.leaseNanos = LEASE.toNanos();
    this.settledAt = nanoTime.getAsLong() + leaseNanos;
    this.changes = new RecentChanges(nanoTime.getAsLong());
    if (earlier.isEmpty()) {
      settled.complete(null);
    }
  }

  // ---- leases ----

  /**
   * The result of a lease request.
   *
   * @param lease the lease number
   * @param renewed whether the lease period restarts from the time of the request
   * @param isNew whether the lease was just granted
   */
  public record Renewal(long lease, boolean renewed, boolean isNew) {}

  /** Grants a session a lease, or renews it unless the session has unacknowledged recalls. */
  public synchronized Renewal renew(SessionId session) {
    Holder holder = holders.get(session);
    boolean isNew = holder == null;
    if (holder == null) {
      holder = new Holder(session, ++lastNumber, indexes.nextClearBit(0));
      indexes.set(holder.index);
      holders.put(session, holder);
      byLease.put(holder.lease, holder);
    }
    boolean renewed = holder.recalls.isEmpty();
    if (renewed) {
      holder.until = nanoTime.getAsLong() + leaseNanos;
    }
    return new Renewal(holder.lease, renewed, isNew);
  }

  /** Returns a timestamp, which must be taken before reading rows that are to be leased. */
  public long reading() {
    return nanoTime.getAsLong();
  }

  /**
   * Leases inodes that are about to be returned to a session.
   *
   * @param lease the session's lease number
   * @param reading see {@link #reading}
   * @return the inodes that were not leased and must not be cached
   */
  public List<InodeId> lease(long lease, long reading, int fileSystem, Collection<InodeId> inodes) {
    List<InodeId> refused = leaseSome(lease, reading, fileSystem, inodes);
    if (!refused.isEmpty()) {
      makeRoom();
    }
    return refused;
  }

  private synchronized List<InodeId> leaseSome(
      long lease, long reading, int fileSystem, Collection<InodeId> inodes) {
    Holder holder = byLease.get(lease);
    if (holder == null || holder.until - nanoTime.getAsLong() <= 0) {
      return List.copyOf(inodes);
    }
    List<InodeId> refused = new ArrayList<>();
    for (InodeId inode : inodes) {
      File file = new File(fileSystem, inode);
      if (!lease(holder, reading, file)) {
        refused.add(inode);
      }
    }
    return refused;
  }

  @GuardedBy("this")
  private boolean lease(Holder holder, long reading, File file) {
    if (holder.index >= LeasedRange.HOLDERS_MAX
        || changes.isChangedByOthers(file, holder.session.value(), reading)) {
      return false;
    }
    RangeKey key = RangeKey.of(file);
    LeasedRange range = ranges.get(key);
    if (range == null) {
      if (ranges.size() == RANGES_MAX) {
        return false;
      }
      range = new LeasedRange();
      ranges.put(key, range);
    }
    range.rely(place(file), holder.index);
    return true;
  }

  /** Recalls the oldest leased range if the table is full. */
  private void makeRoom() {
    int fileSystem;
    List<InodeId> inodes;
    synchronized (this) {
      if (ranges.size() < RANGES_MAX || isMakingRoom) {
        return;
      }
      isMakingRoom = true;
      Map.Entry<RangeKey, LeasedRange> oldest = ranges.entrySet().iterator().next();
      long first = oldest.getKey().number << LeasedRange.BITS;
      fileSystem = oldest.getKey().fileSystem;
      inodes = oldest.getValue().relied().mapToObj(place -> new InodeId(first + place)).toList();
    }
    Change change = begin(fileSystem, inodes);
    change
        .free()
        .thenRun(
            () -> {
              change.end();
              synchronized (this) {
                isMakingRoom = false;
              }
            });
  }

  private static int place(File file) {
    return LeasedRange.place(file.inode().value());
  }

  // ---- recalls ----

  /**
   * The inodes that a session must invalidate.
   *
   * @param number the recall number to pass to {@link #forgotten}
   */
  public record Forget(List<InodeId> inodes, long number) {}

  /** Returns all recalls that the session has not acknowledged. */
  public synchronized Forget toForget(SessionId session) {
    Holder holder = holders.get(session);
    if (holder == null || holder.recalls.isEmpty()) {
      return new Forget(List.of(), 0);
    }
    List<InodeId> inodes =
        holder.recalls.stream()
            .flatMap(recall -> recall.files.stream())
            .map(File::inode)
            .distinct()
            .toList();
    return new Forget(inodes, holder.recalls.getLast().number);
  }

  /**
   * Returns a future that completes when the session has a recall, when the term ends, or when this
   * method is called again, because a session has only one waiter. The caller may complete it
   * earlier.
   */
  public CompletableFuture<@Nullable Void> awaitForget(SessionId session) {
    CompletableFuture<@Nullable Void> woken = new CompletableFuture<>();
    CompletableFuture<@Nullable Void> before;
    synchronized (this) {
      Holder holder = holders.get(session);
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
  public void forgotten(SessionId session, long number) {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      Holder holder = holders.get(session);
      while (holder != null
          && !holder.recalls.isEmpty()
          && holder.recalls.getFirst().number <= number) {
        forgotten(holder.recalls.removeFirst(), done);
      }
    }
    goOn(done);
  }

  @GuardedBy("this")
  private void forgotten(Recall recall, List<CompletableFuture<@Nullable Void>> done) {
    if (--recall.left > 0) {
      return;
    }
    for (File file : recall.files) {
      changes.end(file);
      RangeKey key = RangeKey.of(file);
      LeasedRange range = ranges.get(key);
      if (range != null) {
        range.forget(place(file));
        if (range.isEmpty()) {
          ranges.remove(key);
        }
      }
    }
    done.add(recall.done);
  }

  /**
   * Must be called outside the lock, because the continuations append to the log and send
   * responses.
   */
  private static void goOn(List<CompletableFuture<@Nullable Void>> done) {
    done.forEach(waiting -> waiting.complete(null));
  }

  // ---- changes ----

  /** An in-progress change of inodes. They are not leased to other sessions until it ends. */
  public final class Change {
    private final int changer;
    private final long began = nanoTime.getAsLong();
    private final List<File> files;
    private final CompletableFuture<@Nullable Void> free;
    private final long nanosMax;

    private Change(
        int changer, List<File> files, CompletableFuture<@Nullable Void> free, long nanosMax) {
      this.changer = changer;
      this.files = files;
      this.free = free;
      this.nanosMax = nanosMax;
    }

    /**
     * Returns a future that completes when all leases on the inodes are recalled, after which they
     * may change.
     */
    public CompletableFuture<@Nullable Void> free() {
      return free;
    }

    /**
     * Returns the delay after which {@link LeaseTable#expire} must be called if the recalls have
     * not completed.
     */
    public long nanosMax() {
      return nanosMax;
    }

    /** Ends the change, whether or not it was applied. Must be called exactly once. */
    public void end() {
      end(0);
    }

    /**
     * Ends the part of a transaction. After a commit, its inodes can be leased again at once: the
     * session that has made a directory is about to fill it. After an abort they stay unleased for
     * a while, so that the retry need not wait for recalls.
     */
    public void endTransaction(boolean committed) {
      if (!committed) {
        end();
        return;
      }
      synchronized (LeaseTable.this) {
        long now = nanoTime.getAsLong();
        files.forEach(file -> changes.endWithoutPause(file, now));
      }
    }

    /**
     * Ends the change and leases the inodes to the session that made it, which is about to receive
     * their new state.
     *
     * @param lease the session's lease number
     */
    public Told end(long lease) {
      synchronized (LeaseTable.this) {
        long now = nanoTime.getAsLong();
        for (File file : files) {
          changes.end(file, changer, now);
        }
        List<InodeId> inodes = files.stream().map(File::inode).distinct().toList();
        Holder holder = byLease.get(lease);
        if (files.isEmpty()
            || holder == null
            || holder.until - now <= 0
            || holder.session.value() != changer) {
          return new Told(inodes, 0, List.of());
        }
        List<InodeId> refused = new ArrayList<>();
        for (File file : files) {
          if (!lease(holder, began, file)) {
            refused.add(file.inode());
          }
        }
        return new Told(inodes, lease, refused);
      }
    }
  }

  /**
   * The lease information returned to the session that changed inodes.
   *
   * @param lease the lease number, or 0 if none of the inodes is leased
   * @param refused the inodes that are not leased
   */
  public record Told(List<InodeId> changed, long lease, List<InodeId> refused) {}

  /** Begins to change inodes. */
  public Change begin(int fileSystem, Collection<InodeId> inodes) {
    return begin(fileSystem, inodes, null);
  }

  /**
   * Begins a change for a session that needs no recall if it is the only holder, because it
   * invalidates the inodes when it gets the response.
   *
   * @param changer the requesting session, or null if no session gets such a response
   */
  public Change begin(int fileSystem, Collection<InodeId> inodes, @Nullable SessionId changer) {
    int session = changer == null ? RecentChanges.SEVERAL : changer.value();
    List<File> files = inodes.stream().map(inode -> new File(fileSystem, inode)).toList();
    List<CompletableFuture<@Nullable Void>> woken = new ArrayList<>();
    Change change;
    synchronized (this) {
      Set<File> relied = new HashSet<>();
      BitSet reliers = new BitSet();
      Holder own = changer == null ? null : holders.get(changer);
      int but = own == null ? -1 : own.index;
      for (File file : files) {
        changes.begin(file, session);
        LeasedRange range = ranges.get(RangeKey.of(file));
        if (range != null && range.isRelied(place(file), but)) {
          long first = file.inode().value() - place(file);
          for (int place : range.recall(place(file), but, reliers)) {
            relied.add(new File(fileSystem, new InodeId(first + place)));
          }
        }
      }
      change = begin(session, files, relied, reliers, woken);
    }
    goOn(woken);
    return change;
  }

  @GuardedBy("this")
  private Change begin(
      int session,
      List<File> files,
      Set<File> relied,
      BitSet reliers,
      List<CompletableFuture<@Nullable Void>> woken) {
    if (files.isEmpty()) {
      return new Change(session, files, CompletableFuture.completedFuture(null), 0);
    }
    long now = nanoTime.getAsLong();
    long wait = settled.isDone() ? 0 : settledAt - now;
    if (relied.isEmpty()) {
      return new Change(session, files, settled, wait);
    }
    Recall recall = new Recall(++lastNumber, relied);
    relied.forEach(file -> changes.begin(file, RecentChanges.SEVERAL));
    recall.left = 1; // an extra count, held until the recall is queued for all holders
    for (Holder holder : holders.values()) {
      if (reliers.get(holder.index)) {
        recall.left++;
        holder.recalls.add(recall);
        woken.add(holder.woken);
        wait = Math.max(wait, holder.until - now);
      }
    }
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    forgotten(recall, done);
    if (!done.isEmpty()) { // all holders are gone
      return new Change(session, files, settled, wait);
    }
    CompletableFuture<@Nullable Void> free =
        settled.isDone() ? recall.done : recall.done.thenCompose(forgotten -> settled);
    return new Change(session, files, free, wait);
  }

  // ---- expiry and shutdown ----

  /** Records that a session no longer holds leases from earlier leaders. */
  public void reported(SessionId session) {
    boolean all;
    synchronized (this) {
      all = earlier.remove(session) && earlier.isEmpty();
    }
    if (all) {
      settled.complete(null);
    }
  }

  /** Returns whether the wait for holders of earlier leaders' leases is over. */
  public boolean isSettled() {
    return settled.isDone();
  }

  /** Records that only these sessions may hold leases from earlier leaders. */
  public void settle(Set<SessionId> holders) {
    boolean all;
    synchronized (this) {
      earlier.retainAll(holders);
      all = earlier.isEmpty();
    }
    if (all) {
      settled.complete(null);
    }
  }

  /** Releases all leases of an ended session. */
  public void forget(SessionId session) {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      Holder holder = holders.get(session);
      if (holder != null) {
        end(holder, done);
      }
    }
    goOn(done);
    reported(session);
  }

  /** Ends expired leases that have pending recalls. */
  public void expire() {
    long now = nanoTime.getAsLong();
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    // lock per holder: there may be many, and other threads need the lock
    for (Holder holder : holders()) {
      synchronized (this) {
        if (!holder.recalls.isEmpty() && holder.until - now <= 0) {
          silent.accept(holder.session);
          end(holder, done);
        }
      }
    }
    if (settledAt - now <= 0) {
      settled.complete(null);
    }
    goOn(done);
  }

  private synchronized List<Holder> holders() {
    return List.copyOf(holders.values());
  }

  @GuardedBy("this")
  private void end(Holder holder, List<CompletableFuture<@Nullable Void>> done) {
    holders.remove(holder.session);
    byLease.remove(holder.lease);
    indexes.clear(holder.index);
    ranges.values().forEach(range -> range.end(holder.index));
    ranges.values().removeIf(LeasedRange::isEmpty);
    holder.recalls.forEach(recall -> forgotten(recall, done));
    holder.recalls.clear();
    done.add(holder.woken);
  }

  /** Releases all waiters at the end of the term. */
  public void close() {
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    synchronized (this) {
      for (Holder holder : holders.values()) {
        holder.recalls.forEach(recall -> done.add(recall.done));
        done.add(holder.woken);
      }
      holders.clear();
      byLease.clear();
      ranges.clear();
    }
    settled.complete(null);
    goOn(done);
  }
}

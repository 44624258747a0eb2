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
 * Which sessions repeat without asking what the leader of one term has told them of inodes, and of
 * the names in them. Invariant: no inode changes before all who may rely on it have forgotten it,
 * or their leases have run out. What earlier leaders have told counts as forgotten when every
 * session has reported, or after the time of a lease. Pure but for the clock. Thread-safe.
 *
 * <p>Holders are known by ranges of 256 inode numbers, which are mostly files that were written and
 * are read together: a record for each file and session would be billions. For each inode it is
 * known whether anybody relies on it.
 */
public final class LeaseTable {
  /**
   * How long a lease runs from the question that renewed it. Sessions count a tenth less from when
   * they have asked.
   */
  public static final Duration LEASE = Duration.ofSeconds(10);

  /** 4 million inodes; what lies in others is not leased. */
  private static final int RANGES_MAX = 1 << 14;

  private final LongSupplier nanoTime;
  private final Consumer<SessionId> silent;
  private final long leaseNanos;

  /** Of leases and recalls: no other leader of the group uses the same. */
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

  /** Sessions that may rely on what earlier leaders have told them. */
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

    /** Completes when there is something to forget. */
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

    /** Holders that have not forgotten the files yet. */
    int left;

    Recall(long number, Collection<File> files) {
      this.number = number;
      this.files = files;
    }
  }

  /**
   * @param term of the leader
   * @param earlier sessions that may have leases of earlier leaders
   * @param nanoTime the monotonic clock
   * @param silent told of a session whose lease has run out while somebody waited for it: nothing
   *     is known of it any more. Called before what waited goes on; must not call back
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
   * What a session is answered that asks for a lease.
   *
   * @param lease its number
   * @param renewed whether it runs anew from when the session has asked
   * @param isNew whether the session has just got it
   */
  public record Renewal(long lease, boolean renewed, boolean isNew) {}

  /** Gives a session a lease, or renews it, unless there is something that it has not forgotten. */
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

  /** To be taken before rows are read that are to be leased. */
  public long reading() {
    return nanoTime.getAsLong();
  }

  /**
   * A session is about to be told of inodes.
   *
   * @param lease of the session
   * @param reading see {@link #reading}
   * @return those that it must not rely on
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

  /** Takes back what was leased first, if there is no room for more. */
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

  // ---- what is to be forgotten ----

  /**
   * What a session is to forget.
   *
   * @param number to be named in {@link #forgotten}
   */
  public record Forget(List<InodeId> inodes, long number) {}

  /** All that the session has not said to have forgotten. */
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
   * Completes when there is something for the session to forget, or the term is over; or when this
   * is called again, for a session waits once. The caller may complete it before.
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

  /** The session has forgotten all up to this number. */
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

  /** Outside of the lock: it puts entries into the log, and sends answers. */
  private static void goOn(List<CompletableFuture<@Nullable Void>> done) {
    done.forEach(waiting -> waiting.complete(null));
  }

  // ---- changes ----

  /** A change of inodes. Nobody is leased them until it has ended. */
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

    /** Completes when nobody relies on what the inodes were; from then on they may change. */
    public CompletableFuture<@Nullable Void> free() {
      return free;
    }

    /** When {@link LeaseTable#expire} is to be called, if it is not free before. */
    public long nanosMax() {
      return nanosMax;
    }

    /** The inodes have changed, or they will not. To be called once. */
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
     * The same; the session that has made the change is about to be told what the inodes are now.
     *
     * @param lease of the session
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
   * What the session that has changed inodes is told of them.
   *
   * @param lease 0: it must not rely on any of that
   * @param refused those of which it must not
   */
  public record Told(List<InodeId> changed, long lease, List<InodeId> refused) {}

  /** Begins to change inodes. */
  public Change begin(int fileSystem, Collection<InodeId> inodes) {
    return begin(fileSystem, inodes, null);
  }

  /**
   * The same for a session that needs not be told, if nobody else relies on them: it forgets what
   * they were when it is answered.
   *
   * @param changer null: nobody is answered so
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
    recall.left = 1; // until all are told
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
    if (!done.isEmpty()) { // those who relied on it are gone
      return new Change(session, files, settled, wait);
    }
    CompletableFuture<@Nullable Void> free =
        settled.isDone() ? recall.done : recall.done.thenCompose(forgotten -> settled);
    return new Change(session, files, free, wait);
  }

  // ---- ends ----

  /** A session relies on nothing that earlier leaders have told it. */
  public void reported(SessionId session) {
    boolean all;
    synchronized (this) {
      all = earlier.remove(session) && earlier.isEmpty();
    }
    if (all) {
      settled.complete(null);
    }
  }

  /** Whether nobody is waited for any more who may rely on what earlier leaders have told. */
  public boolean isSettled() {
    return settled.isDone();
  }

  /** No others than these may rely on what earlier leaders have told them. */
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

  /** The session is over, and relies on nothing any more. */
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

  /** Ends leases that have run out and that somebody waits for. */
  public void expire() {
    long now = nanoTime.getAsLong();
    List<CompletableFuture<@Nullable Void>> done = new ArrayList<>();
    for (Holder holder : holders()) { // one by one: there may be many, and others need the lock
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

  /** The term is over: nobody is to wait for anything. */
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

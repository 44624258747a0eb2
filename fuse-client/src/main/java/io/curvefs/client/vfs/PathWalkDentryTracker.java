package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.state.MountState;
import io.curvefs.client.state.RecordKind;
import io.curvefs.client.state.StateRecord;
import io.curvefs.id.InodeId;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Tracks the directory entries that the kernel may have used for a path walk that is still in
 * progress. The kernel opens a file by inode number, so only this record shows which names it
 * resolved. The entries survive the worker, because opens wait in the kernel during a restart.
 * Thread-safe; {@link #leadingTo} takes no lock.
 */
final class PathWalkDentryTracker {
  /** How long after a path walk its open request may still arrive, by the {@link PathWalkClock}. */
  static final Duration GRACE = Duration.ofSeconds(1);

  /** The {@link Dentry#childVersion} of an entry that the kernel does not cache. */
  private static final long UNCACHED = -1;

  /**
   * How many entries survive the worker if they expire within seconds: 8 MiB of shared memory. A
   * scan would otherwise allocate several times as much, for good.
   */
  private static final int SHORT_LIVED_SAVED_MAX = 1 << 16;

  private static final Duration SHORT_TIMEOUT_MAX = Duration.ofSeconds(10);

  private final MountState state;
  private final int savedMax;
  private final long timeoutNanos;
  private final int sizeMax;
  private final LongSupplier nanoTime;
  final PathWalkClock walkClock;

  /** The newest entry of each inode; older ones follow through {@link Dentry#next}. */
  private final Map<InodeId, Dentry> byChild = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Map<DentryKey, Dentry> byName = new HashMap<>();

  @GuardedBy("this")
  private final Deque<Dentry> byAge = new ArrayDeque<>();

  /** The newest part of {@link #byAge}. Older entries have no record any more. */
  @GuardedBy("this")
  private final Deque<Dentry> savedByAge = new ArrayDeque<>();

  private final AtomicLong lastSerial = new AtomicLong();

  /**
   * A name in a directory. Implements equals and hashCode explicitly, because a record's generated
   * methods are slow until warmed up.
   */
  record DentryKey(InodeId parent, ByteString name, int hash) {
    DentryKey(InodeId parent, ByteString name) {
      this(parent, name, 31 * parent.hashCode() + name.hashCode());
    }

    @Override
    public int hashCode() {
      return hash;
    }

    @Override
    public boolean equals(@Nullable Object other) {
      return other instanceof DentryKey that
          && that.parent.equals(parent)
          && that.name.equals(name);
    }
  }

  /** One cached entry, compared by identity. */
  static final class Dentry {
    final DentryKey name;
    final InodeId child;

    /** A version of the child at which it had this name; 0 if none is known. */
    final long childVersion;

    private final StateRecord record;

    /** When the kernel stops using the entry, on the monotonic clock. */
    private volatile long expires;

    private volatile @Nullable Dentry next;

    /** Guarded by the tracker. */
    private boolean isUnlinked;

    /** ESTALE replies for this entry that the kernel does not have yet. Guarded by the tracker. */
    private int pendingReplies;

    /** Threads that got ESTALE for this entry after the kernel had dropped it. */
    private volatile Set<Integer> retrying = Set.of();

    private Dentry(SavedDentry saved, StateRecord record, long now) {
      this.name = saved.name;
      this.child = saved.child;
      this.childVersion = saved.childVersion;
      this.record = record;
      this.expires = now + saved.cachedNanos;
    }

    boolean isRetriedBy(int thread) {
      return retrying.contains(thread);
    }

    synchronized void retriedBy(int thread) {
      Set<Integer> more = new HashSet<>(retrying);
      more.add(thread);
      retrying = more;
    }
  }

  /** The content of a {@link RecordKind#KERNEL_DENTRY} record. */
  private record SavedDentry(
      long serial, DentryKey name, InodeId child, long childVersion, long cachedNanos) {
    byte[] encode() {
      ByteBuffer out =
          ByteBuffer.allocate(5 * Long.BYTES + name.name.size()).order(ByteOrder.LITTLE_ENDIAN);
      out.putLong(serial).putLong(name.parent.value()).putLong(child.value());
      name.name.copyTo(out.putLong(childVersion).putLong(cachedNanos));
      return out.array();
    }

    static SavedDentry decode(byte[] record) {
      ByteBuffer in = ByteBuffer.wrap(record).order(ByteOrder.LITTLE_ENDIAN);
      long serial = in.getLong();
      InodeId parent = new InodeId(in.getLong());
      InodeId child = new InodeId(in.getLong());
      long childVersion = in.getLong();
      long cachedNanos = in.getLong();
      return new SavedDentry(
          serial, new DentryKey(parent, ByteString.copyFrom(in)), child, childVersion, cachedNanos);
    }
  }

  /**
   * Creates an empty tracker.
   *
   * @param timeout how long the kernel caches an entry
   * @param sizeMax beyond this many entries the oldest are no longer tracked
   */
  PathWalkDentryTracker(Duration timeout, int sizeMax, LongSupplier nanoTime, MountState state) {
    this.state = state;
    this.savedMax = timeout.compareTo(SHORT_TIMEOUT_MAX) > 0 ? sizeMax : SHORT_LIVED_SAVED_MAX;
    this.timeoutNanos = timeout.toNanos();
    this.sizeMax = sizeMax;
    this.nanoTime = nanoTime;
    this.walkClock = new PathWalkClock(nanoTime);
  }

  /**
   * Adopts the entries of earlier workers. Their timeouts start again, because it is unknown how
   * long the opens that used them have been waiting.
   *
   * @param retrying the threads that must not get ESTALE again
   */
  synchronized void inherit(Set<Integer> retrying) {
    long now = nanoTime.getAsLong();
    Map<Long, Dentry> bySerial = new TreeMap<>();
    for (StateRecord record : state.inherited(RecordKind.KERNEL_DENTRY)) {
      SavedDentry saved = SavedDentry.decode(record.bytes());
      bySerial.put(saved.serial, new Dentry(saved, record, now));
      lastSerial.accumulateAndGet(saved.serial, Math::max);
    }
    if (!bySerial.isEmpty()) {
      walkClock.observeRestart();
    }
    for (Dentry dentry : bySerial.values()) {
      dentry.retrying = retrying;
      link(dentry);
    }
  }

  /** Records an entry before it is sent to the kernel. */
  void add(DentryKey name, InodeId child, long childVersion) {
    add(name, child, childVersion, timeoutNanos);
  }

  /**
   * Records an entry that the kernel uses for one path walk only. It needs no validation, but it
   * connects its inode to the cached entries above it.
   */
  void addUncached(DentryKey name, InodeId child) {
    add(name, child, UNCACHED, 0);
  }

  private void add(DentryKey name, InodeId child, long childVersion, long cachedNanos) {
    long serial = lastSerial.incrementAndGet();
    SavedDentry saved = new SavedDentry(serial, name, child, childVersion, cachedNanos);
    StateRecord record = state.addBytes(RecordKind.KERNEL_DENTRY, saved.encode());
    synchronized (this) {
      link(new Dentry(saved, record, nanoTime.getAsLong()));
    }
  }

  @GuardedBy("this")
  private void link(Dentry dentry) {
    long now = walkClock.nanos();
    while (!byAge.isEmpty() && (byAge.size() >= sizeMax || nanosLeft(byAge.getFirst(), now) <= 0)) {
      unlink(byAge.removeFirst());
    }
    while (savedByAge.size() > Math.min(byAge.size(), savedMax)) {
      Dentry oldest = savedByAge.removeFirst();
      if (!oldest.isUnlinked) {
        oldest.record.remove();
      }
    }
    dentry.next = byChild.get(dentry.child);
    byChild.put(dentry.child, dentry);
    byAge.add(dentry);
    savedByAge.add(dentry);
    Dentry previous = byName.put(dentry.name, dentry);
    if (previous != null && previous.child.equals(dentry.child)) {
      unlink(previous);
    } else if (previous != null) {
      dropped(previous);
    }
  }

  /**
   * This mount has removed or renamed the entry, so the kernel has updated its cache itself.
   *
   * @return the inode that the name led to, or null if it was not tracked
   */
  synchronized @Nullable InodeId remove(DentryKey name) {
    Dentry dentry = byName.get(name);
    if (dentry == null) {
      return null;
    }
    unlink(dentry);
    return dentry.child;
  }

  @GuardedBy("this")
  private void unlink(Dentry dentry) {
    if (dentry.isUnlinked) {
      return;
    }
    dentry.isUnlinked = true;
    if (dentry.pendingReplies == 0) {
      dentry.record.remove();
    }
    byName.remove(dentry.name, dentry);
    Dentry before = byChild.get(dentry.child);
    Dentry after = dentry.next;
    if (before == dentry) {
      byChild.compute(dentry.child, (child, first) -> after);
      return;
    }
    while (before != null && before.next != dentry) {
      before = before.next;
    }
    if (before != null) {
      before.next = after;
    }
  }

  /** Whether the kernel may still start path walks through the entry. */
  boolean isCached(Dentry dentry) {
    return dentry.expires - nanoTime.getAsLong() > 0;
  }

  /** The kernel has dropped the entry before its timeout. */
  synchronized void dropped(Dentry dentry) {
    if (isCached(dentry)) {
      dentry.expires = nanoTime.getAsLong();
    }
  }

  /**
   * The current request will fail with ESTALE for this entry. The entry's record stays until the
   * reply, even if the entry expires, so that a successor fails the resent request too. It is then
   * removed, so that a successor does not fail the retry.
   */
  synchronized void reportingStale(Dentry dentry) {
    dentry.pendingReplies++;
    state.currentRequest().afterReply(() -> replied(dentry));
  }

  private synchronized void replied(Dentry dentry) {
    dentry.pendingReplies--;
    if (dentry.pendingReplies == 0) {
      dentry.record.remove();
    }
  }

  /**
   * Blocks until the other opens that used these entries have had {@link #GRACE} to arrive, and
   * then stops tracking the entries, even if the {@link PathWalkClock} has stopped.
   */
  void retire(List<Dentry> stale) {
    synchronized (this) {
      long now = nanoTime.getAsLong();
      for (Dentry dentry : stale) {
        if (isCached(dentry) || (nanosLeft(dentry, now) <= 0 && !dentry.isUnlinked)) {
          dentry.expires = now;
        }
      }
    }
    for (Dentry dentry : stale) {
      while (nanosLeft(dentry) > 0) {
        LockSupport.parkNanos(nanosLeft(dentry));
      }
      synchronized (this) {
        unlink(dentry);
      }
    }
  }

  /** How long {@link #leadingTo} still returns the entry, unless a path walk is stalled. */
  long nanosLeft(Dentry dentry) {
    return nanosLeft(dentry, nanoTime.getAsLong());
  }

  private static long nanosLeft(Dentry dentry, long now) {
    return dentry.expires + GRACE.toNanos() - now;
  }

  /** The cached entries of an inode, of their directories, and so on up to the root. */
  List<Dentry> leadingTo(InodeId inode) {
    long now = walkClock.nanos();
    List<Dentry> found = new ArrayList<>();
    Set<InodeId> visited = new HashSet<>(); // stale entries can form a cycle
    collect(inode, now, found);
    for (int i = 0; i < found.size(); i++) {
      InodeId parent = found.get(i).name.parent;
      if (visited.add(parent)) {
        collect(parent, now, found);
      }
    }
    found.removeIf(dentry -> dentry.childVersion == UNCACHED);
    return found;
  }

  private void collect(InodeId inode, long now, List<Dentry> found) {
    for (Dentry dentry = byChild.get(inode); dentry != null; dentry = dentry.next) {
      if (nanosLeft(dentry, now) > 0) {
        found.add(dentry);
      }
    }
  }
}

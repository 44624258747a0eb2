package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.ServedData;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongSupplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * Maps the bytes of one file to the extents that this host last read or wrote there. Objects never
 * change, so that describes the served data without a copy. Thread-safe; it calls no other class,
 * and ignores all events unless it {@link #isTracked}.
 *
 * <p>Invariant: <b>a range's entry describes this host's copy, apart from writes through mappings.
 * </b> Another mount's change only marks the entry, and the next read replaces it.
 */
final class ServedExtents {
  /**
   * Beyond this, all but the uncommitted ranges become unknown. If another mount writes to the
   * file, the kernel drops its pages first. An entry takes about 200 bytes.
   */
  private static final int ENTRIES_MAX = 1 << 17;

  /**
   * While the files of a mount have more than this together, each may have only a few. At twice
   * this, no file waits for a drop of its pages.
   */
  private static final int MOUNT_ENTRIES_MAX = 1 << 18;

  private static final int FEW_ENTRIES = 1 << 7;

  /** The times of unwatched writes are rounded up to this, so that neighbours share an entry. */
  private static final long TIME_UNIT_NANOS = Duration.ofMillis(250).toNanos();

  private static final long DIRTY = Long.MAX_VALUE;
  private static final long SEALED = DIRTY - 1;

  /** What other mounts have done to a range since its base, in rising order of certainty. */
  private enum Change {
    NONE,
    POSSIBLE,
    CERTAIN
  }

  /**
   * An uncommitted {@link WriteKind#UNWATCHED} write.
   *
   * @param before a later time on the boot clock
   * @param mayFollowSync whether a late notice has reported a sync that may precede it
   */
  private record Unwatched(long before, boolean mayFollowSync) {}

  /**
   * @param since the first data version that includes this mount's writes to the range, or {@link
   *     #DIRTY} or {@link #SEALED} before their commit or mark
   * @param isSynced whether a later write(2) follows the change
   */
  private record Entry(
      WriteOrigin base,
      long since,
      Change change,
      boolean isSynced,
      @Nullable Unwatched unwatched) {
    static final Entry UNKNOWN = new Entry(WriteOrigin.UNKNOWN, 0, Change.NONE, false);

    Entry(WriteOrigin base, long since, Change change, boolean isSynced) {
      this(base, since, change, isSynced, null);
    }

    Entry with(WriteOrigin newBase, long newSince) {
      return new Entry(newBase, newSince, change, isSynced, newSince >= SEALED ? unwatched : null);
    }

    Entry with(Change newChange, boolean isNowSynced) {
      return new Entry(base, since, newChange, isNowSynced, unwatched);
    }

    Entry with(@Nullable Unwatched write) {
      return write == null ? this : new Entry(base, since, change, isSynced, write);
    }

    /** Gives a version to an unknown base, and to an uncontested write that has replaced one. */
    WriteOrigin baseAt(long marked) {
      boolean isOwn = since == SEALED && base.version() == 0 && change == Change.NONE && !isSynced;
      return base.slice() == null || isOwn ? base.at(marked) : base;
    }

    boolean isOvertaken() {
      return since >= SEALED && change != Change.NONE;
    }
  }

  /** Consecutive appended bytes, and where the kernel may have cached them; -1 if nowhere. */
  private record Appended(long shownAt, long bytes) {
    Appended after(long skipped) {
      return new Appended(shownAt < 0 ? -1 : shownAt + skipped, bytes - skipped);
    }
  }

  private volatile boolean isTracked;

  /** The appends that are not sealed yet, oldest first. */
  @GuardedBy("this")
  private final Deque<Appended> appended = new ArrayDeque<>();

  @GuardedBy("this")
  private RangeMap<Entry> entries = new RangeMap<>(Entry.UNKNOWN);

  /** The entries that were left when the others were last forgotten. */
  @GuardedBy("this")
  private int entriesKept;

  private final AtomicLong mountEntries;

  @GuardedBy("this")
  private boolean hasOtherWriter;

  /** Whether this host may have been served data in a range without a base. */
  @GuardedBy("this")
  private boolean hasForgotten;

  @GuardedBy("this")
  private final OwnVersions own = new OwnVersions();

  /** No data that this host was served is of a later data version. */
  @GuardedBy("this")
  private long servedVersion;

  /** The kernel's pages include all changes of other mounts up to this data version, if not 0. */
  @GuardedBy("this")
  private long pagesVersion;

  /** The versions of the last change of another mount, and of the last one that is synced. */
  @GuardedBy("this")
  private long changedVersion;

  @GuardedBy("this")
  private long syncedVersion;

  /** All entries are marked for the changes up to this data version. */
  @GuardedBy("this")
  private long checkedVersion;

  /** Covers the entries whose change is not synced. */
  @GuardedBy("this")
  private FileSpan unsynced = FileSpan.getDefaultInstance();

  /**
   * @param mountEntries the sum over all files of the mount, without the first entry of each
   */
  ServedExtents(AtomicLong mountEntries) {
    this.mountEntries = mountEntries;
  }

  boolean isTracked() {
    return isTracked;
  }

  synchronized void setTracked(boolean tracks) {
    isTracked = tracks;
    clear();
    hasForgotten = false;
    hasOtherWriter = false;
    pagesVersion = 0;
  }

  /** Forgets everything, as after a loss of uncommitted data. */
  synchronized void clear() {
    mountEntries.addAndGet(1 - entries.size());
    entries = new RangeMap<>(Entry.UNKNOWN);
    entriesKept = 0;
    appended.clear();
    hasForgotten = true;
  }

  /** Records that this host may have been served data that no entry describes. */
  synchronized void onServedUnseen() {
    hasForgotten = true;
  }

  @GuardedBy("this")
  private int entriesMax() {
    return mountEntries.get() > MOUNT_ENTRIES_MAX ? FEW_ENTRIES : ENTRIES_MAX;
  }

  @GuardedBy("this")
  private boolean isOverLimit() {
    return entries.size() - entriesKept > entriesMax();
  }

  /** See {@link ServedData#hasTooManyBases}. */
  synchronized boolean hasTooManyBases() {
    return hasOtherWriter && isOverLimit();
  }

  /**
   * Forgets the bases of the dropped pages. Any that was served or written since is newer. {@link
   * #pagesVersion} stays, because an old kernel may still have queued some for write-back.
   */
  synchronized void onPagesDropped(long version) {
    hasForgotten = true;
    Entry forgotten = Entry.UNKNOWN.with(WriteOrigin.UNKNOWN, version);
    update(FileSpans.ALL, entry -> entry.since < version ? forgotten : entry);
    entriesKept = Math.min(entries.size(), entriesMax());
  }

  /** Forgets all bases of committed data, but not which ranges are overwritten, if they are few. */
  @GuardedBy("this")
  private void forgetCommitted(int entriesMax) {
    hasForgotten = true;
    Entry forgotten = Entry.UNKNOWN.with(WriteOrigin.UNKNOWN, own.latest());
    entries.update(
        0,
        Long.MAX_VALUE,
        entry ->
            entry.since >= SEALED
                ? entry
                : entry.change == Change.CERTAIN || entry.isSynced
                    ? forgotten.with(entry.change, entry.isSynced)
                    : forgotten);
    if (entries.size() > entriesMax) {
      entries.update(0, Long.MAX_VALUE, entry -> entry.since >= SEALED ? entry : forgotten);
    }
    entriesKept = entries.size();
  }

  @GuardedBy("this")
  private void update(FileSpan span, UnaryOperator<Entry> change) {
    if (!isTracked) {
      return;
    }
    int before = entries.size();
    if (isOverLimit() && (!hasOtherWriter || mountEntries.get() > 2L * MOUNT_ENTRIES_MAX)) {
      forgetCommitted(entriesMax());
    }
    entries.update(span.getBegin(), span.getEnd(), change);
    if (entries.size() != before) {
      mountEntries.addAndGet(entries.size() - before);
      entriesKept = Math.min(entriesKept, entries.size());
    }
  }

  // ---- this mount's reads and writes ----

  /** Records committed data that this host has or is about to get. It may be outdated already. */
  synchronized void onServed(FileSpan span, WriteOrigin base, long version) {
    servedVersion = Math.max(servedVersion, version);
    boolean isOld = version < changedVersion;
    Entry served =
        new Entry(base, version, isOld ? Change.POSSIBLE : Change.NONE, version < syncedVersion);
    unsynced = isOld ? FileSpans.around(unsynced, span) : unsynced;
    update(span, entry -> entry.since <= version ? served : entry);
  }

  /** Like {@link #onServed}, for the extents of a chunk, which must not overlap. */
  void onServed(int chunk, List<Extent> extents, long version) {
    for (Extent extent : extents) {
      onServed(FileSpans.of(chunk, extent), WriteOrigin.of(chunk, extent, version), version);
    }
  }

  /**
   * Records the extents that the kernel's pages had at a data version, where no base is known.
   *
   * @return false if they may be others, or if no more should be recorded
   */
  synchronized boolean tryAddCached(List<Part<WriteOrigin>> bases, long openedAt, long version) {
    if (pagesVersion != openedAt
        || own.unchangedSince(openedAt) < version
        || entries.size() + bases.size() > entriesMax() / 2) {
      return false;
    }
    for (Part<WriteOrigin> base : bases) {
      update(
          FileSpans.of(base.begin(), base.end()),
          entry ->
              entry.base.slice() == null && entry.since <= version
                  ? entry.with(base.value(), version)
                  : entry);
    }
    return true;
  }

  /** Records data of which the extents are not known. */
  synchronized void forget(FileSpan span) {
    update(
        span,
        entry ->
            entry.since >= SEALED ? entry : Entry.UNKNOWN.with(WriteOrigin.UNKNOWN, entry.since));
  }

  /**
   * Records a write at a fixed offset, and returns the bases of its parts. It omits those that keep
   * the base of an earlier write in the same dirty block.
   */
  @CanIgnoreReturnValue
  List<Part<WriteOrigin>> onWritten(long begin, long end, WriteKind kind, LongSupplier bootNanos) {
    if (!isTracked) {
      return List.of(new Part<>(begin, end, WriteOrigin.NONE));
    }
    Unwatched unwatched =
        kind == WriteKind.UNWATCHED
            ? new Unwatched(
                (Math.floorDiv(bootNanos.getAsLong(), TIME_UNIT_NANOS) + 1) * TIME_UNIT_NANOS,
                false)
            : null;
    List<Part<WriteOrigin>> bases = new ArrayList<>();
    synchronized (this) {
      WriteOrigin whole = WriteOrigin.UNKNOWN.at(Math.max(own.latest(), syncedVersion));
      // The entries are marked for all earlier changes that the served data may lack.
      long marked = Math.max(servedVersion, changedVersion);
      boolean mayBeServed = hasForgotten;
      for (Part<Entry> part : entries.within(begin, end)) {
        if (replaces(kind, part.value(), mayBeServed)) {
          bases.add(new Part<>(part.begin(), part.end(), WriteOrigin.NONE));
        } else if (part.value().since != DIRTY) {
          bases.add(new Part<>(part.begin(), part.end(), baseOf(part.value(), kind, marked)));
        }
      }
      update(
          FileSpans.of(begin, end),
          entry ->
              replaces(kind, entry, mayBeServed)
                  ? new Entry(whole, DIRTY, Change.NONE, false)
                  : entry
                      .with(WriteOrigin.UNKNOWN.at(entry.base.version()), DIRTY)
                      .with(unwatched));
    }
    return bases;
  }

  /** A forgotten range may have lost its marks too, so a mapped page does not rely on them. */
  @GuardedBy("this")
  private WriteOrigin baseOf(Entry entry, WriteKind kind, long marked) {
    return kind == WriteKind.MAPPED && entry.base.slice() == null && pagesVersion > 0
        ? entry.base.at(pagesVersion)
        : entry.baseAt(marked);
  }

  /** Like {@link #onWritten}, for a write whose bytes become the next base at once, as a copy. */
  synchronized List<Part<WriteOrigin>> onCopyWritten(long begin, long end, WriteKind kind) {
    WriteOrigin whole = WriteOrigin.copy(Math.max(own.latest(), syncedVersion));
    List<Part<WriteOrigin>> bases = new ArrayList<>();
    for (Part<Entry> part : entries.within(begin, end)) {
      WriteOrigin base = replaces(kind, part.value(), false) ? WriteOrigin.NONE : part.value().base;
      bases.add(new Part<>(part.begin(), part.end(), base));
    }
    update(
        FileSpans.of(begin, end),
        entry ->
            replaces(kind, entry, false)
                    || (entry.base.slice() == null && entry.change == Change.NONE)
                ? new Entry(whole, entry.since, Change.NONE, false)
                : entry.with(WriteOrigin.copy(entry.base.version()), entry.since));
    return bases;
  }

  /** Like {@link #onAppended}, for a copy. No version is known to have it where it is shown. */
  synchronized void onCopyAppended(FileSpan span, FileSpan shown) {
    update(span, entry -> new Entry(entry.base.at(-1), entry.since, entry.change, true));
    update(shown, entry -> new Entry(WriteOrigin.copy(-1), entry.since, Change.NONE, true));
  }

  /** A write(2) repeats nothing in a range that this host was never served. */
  private static boolean replaces(WriteKind kind, Entry entry, boolean mayBeServed) {
    return switch (kind) {
      case PLAIN, CACHED -> true;
      case REWRITE, UNWATCHED ->
          entry.isSynced || (entry.base.slice() == null && entry.since != DIRTY && !mayBeServed);
      case MAPPED -> false;
    };
  }

  /** Records an append with its provisional offset; see {@link AppendPart#shownAt}. */
  synchronized void onAppended(long offset, long bytes, long shownAt) {
    markAppended(FileSpans.of(offset, offset + bytes));
    Appended last = appended.peekLast();
    boolean continues = last != null && last.after(last.bytes).shownAt == shownAt;
    appended.add(
        last != null && continues
            ? new Appended(appended.removeLast().shownAt, last.bytes + bytes)
            : new Appended(shownAt, bytes));
  }

  /**
   * An append leaves the bases of its range, because it may not be in the kernel's pages there. It
   * is a change like another mount's, which each later write(2) follows.
   */
  @GuardedBy("this")
  private void markAppended(FileSpan span) {
    update(
        span,
        entry ->
            entry.since >= SEALED
                ? entry
                : new Entry(entry.base.at(0), entry.since, entry.change, true));
  }

  /**
   * A mapped page repeats an append where the kernel has cached it, wherever its commit puts it.
   */
  @GuardedBy("this")
  private void onAppendsSealed(PendingBlock block) {
    Extent slice = WriteOrigin.of(block.chunk(), block.extents().get(0), 0).slice();
    for (long done = 0; done < block.id().length() && !appended.isEmpty(); ) {
      Appended part = appended.removeFirst();
      long bytes = Math.min(part.bytes, block.id().length() - done);
      if (bytes < part.bytes) {
        appended.addFirst(part.after(bytes));
      }
      if (part.shownAt >= 0) {
        WriteOrigin base = new WriteOrigin(slice, part.shownAt - done, 0);
        update(
            FileSpans.of(part.shownAt, part.shownAt + bytes),
            entry ->
                entry.since >= SEALED ? entry : new Entry(base, entry.since, Change.NONE, true));
      }
      done += bytes;
    }
  }

  synchronized void onSealed(PendingBlock block) {
    if (isTracked && block.isAppend()) {
      onAppendsSealed(block);
      return;
    }
    for (Extent extent : isTracked ? block.extents() : List.<Extent>of()) {
      WriteOrigin sealed = WriteOrigin.of(block.chunk(), extent, 0);
      update(
          FileSpans.of(block.chunk(), extent),
          entry -> entry.with(sealed.at(entry.base.version()), SEALED));
    }
  }

  synchronized void onCommitted(List<PendingBlock> blocks, Attributes after) {
    onChangedLocally(after);
    long version = after.dataVersion();
    long end = after.length();
    for (PendingBlock block : isTracked ? blocks : List.<PendingBlock>of()) {
      if (block.isAppend()) {
        long begin = Math.max(0, end - block.id().length());
        markAppended(FileSpans.of(begin, end));
        end = begin;
        continue;
      }
      settle(block, version, !block.isMerged());
    }
  }

  /** Records that a pending mark has ordered blocks with all other changes, as a commit does. */
  synchronized void onMarked(List<PendingBlock> blocks, long version) {
    blocks.forEach(block -> settle(block, version, !block.isMerged()));
  }

  /** Records that journaled blocks have ended at a data version that is not known. */
  synchronized void onRemoved(Collection<PendingBlock> blocks) {
    for (PendingBlock block : blocks) {
      settle(block, own.latest(), false);
    }
  }

  /**
   * @param isCurrent whether the file has the block's data at that version
   */
  @GuardedBy("this")
  private void settle(PendingBlock block, long version, boolean isCurrent) {
    for (Extent extent : isTracked && !block.isAppend() ? block.extents() : List.<Extent>of()) {
      WriteOrigin stored = WriteOrigin.of(block.chunk(), extent, version);
      update(
          FileSpans.of(block.chunk(), extent),
          entry ->
              entry.since == SEALED && entry.base.at(version).equals(stored)
                  ? entry.with(isCurrent ? stored : entry.base, version)
                  : entry);
    }
  }

  synchronized void onChangedLocally(Attributes after) {
    own.add(after.previousDataVersion(), after.dataVersion());
  }

  /** Records the data version of the file before this mount's first change. */
  synchronized void onOpenedAt(long version) {
    own.startAt(version);
    servedVersion = Math.max(servedVersion, version);
    pagesVersion = version;
  }

  /** See {@link ServedData#inherit}. */
  synchronized void onInherited(long version) {
    if (version > 0 && (pagesVersion == 0 || version < pagesVersion)) {
      pagesVersion = version;
    }
  }

  synchronized long pagesVersion() {
    return pagesVersion;
  }

  /** See {@link OwnVersions#unchangedSince}. */
  synchronized long unchangedSince(long version) {
    return own.unchangedSince(version);
  }

  // ---- other mounts' changes ----

  synchronized void onChangedElsewhere(FileSpan span, long upTo, boolean isCertain) {
    long version = upTo == own.latest() ? own.first() : upTo;
    if (FileSpans.isEmpty(span) || (!isCertain && version <= checkedVersion)) {
      return; // a lock costs a sole writer no scan
    }
    checkedVersion = !isCertain && span.equals(FileSpans.ALL) ? version : checkedVersion;
    hasOtherWriter |= isCertain;
    Change change = isCertain ? Change.CERTAIN : Change.POSSIBLE;
    changedVersion = Math.max(changedVersion, version);
    unsynced = FileSpans.around(unsynced, span);
    update(
        span,
        entry ->
            entry.base.version() < version && entry.change.compareTo(change) < 0
                ? entry.with(change, entry.isSynced)
                : entry);
  }

  synchronized void onOtherWriter() {
    hasOtherWriter = true;
  }

  synchronized boolean hasOtherWriter() {
    return hasOtherWriter;
  }

  synchronized void onSyncedElsewhere() {
    syncedVersion = changedVersion;
    update(unsynced, entry -> entry.change == Change.NONE ? entry : entry.with(entry.change, true));
    unsynced = FileSpan.getDefaultInstance();
  }

  /** See {@link ServedData#onSyncMissed}. */
  synchronized void onSyncMissed(OptionalLong earliest) {
    update(
        unsynced,
        entry -> {
          Unwatched write = entry.unwatched;
          return write == null
                  || entry.change == Change.NONE
                  || (earliest.isPresent() && write.before - earliest.getAsLong() <= 0)
              ? entry
              : entry.with(new Unwatched(write.before, true));
        });
  }

  synchronized boolean hasUnwatchedWrites() {
    return entries.within(0, Long.MAX_VALUE).stream()
        .anyMatch(part -> part.value().unwatched != null);
  }

  /**
   * Returns the parts of a base whose write cannot follow another host's sync.
   *
   * @param hasAllNotices whether the mount has caught up since its unwatched writes
   */
  synchronized List<Part<WriteOrigin>> unordered(Part<WriteOrigin> base, boolean hasAllNotices) {
    RangeMap<Boolean> isUnordered = new RangeMap<>(true);
    for (Part<Entry> part : entries.within(base.begin(), base.end())) {
      Unwatched write = part.value().unwatched;
      if (write != null && (write.mayFollowSync || !hasAllNotices)) {
        isUnordered.put(part.begin(), part.end(), false);
      }
    }
    return isUnordered.within(base.begin(), base.end()).stream()
        .filter(Part::value)
        .map(part -> new Part<>(part.begin(), part.end(), base.value()))
        .toList();
  }

  boolean isOvertaken(long begin, long end) {
    if (!isTracked) {
      return false;
    }
    synchronized (this) {
      return changedVersion > 0
          && entries.within(begin, end).stream().anyMatch(part -> part.value().isOvertaken());
    }
  }

  /** Whether another mount may have changed a part of a range since its base. */
  synchronized boolean mayBeChanged(long begin, long end) {
    return changedVersion > 0
        && entries.within(begin, end).stream().anyMatch(part -> part.value().change != Change.NONE);
  }

  /** Whether another mount is known to have changed a part of a range since its base. */
  synchronized boolean isOverwritten(long begin, long end) {
    return entries.within(begin, end).stream()
        .anyMatch(part -> part.value().change == Change.CERTAIN);
  }
}

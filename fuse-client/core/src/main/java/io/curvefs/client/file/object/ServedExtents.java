package io.curvefs.client.file.object;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.file.object.RangeMap.Part;
import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileSpan;
import io.curvefs.slice.FileSpans;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;

/**
 * Maps the bytes of one file to the extents that this host last read or wrote there. Objects never
 * change, so that describes the served data without a copy. Thread-safe; it calls no other class,
 * and ignores all events unless it {@link #isTracked}.
 *
 * <p>Invariant: <b>a range's entry describes this host's copy, apart from writes through mappings.
 * </b> Another mount's change only marks the entry, and the next read replaces it.
 */
final class ServedExtents {
  /** Beyond this, all but the uncommitted ranges become unknown. An entry takes about 200 bytes. */
  private static final int ENTRIES_MAX = 1 << 15;

  /**
   * While the files of a mount have more than this together, each may have only a few, unless
   * another mount has overwritten a part of it.
   */
  private static final int MOUNT_ENTRIES_MAX = 1 << 18;

  private static final int FEW_ENTRIES = 1 << 7;

  private static final long DIRTY = Long.MAX_VALUE;
  private static final long SEALED = DIRTY - 1;

  /** What other mounts have done to a range since its base, in rising order of certainty. */
  private enum Change {
    NONE,
    POSSIBLE,
    CERTAIN
  }

  /**
   * @param since the first data version that includes this mount's writes to the range, or {@link
   *     #DIRTY} or {@link #SEALED} before their commit
   * @param isSynced whether a later write(2) follows the change
   */
  private record Entry(WriteOrigin base, long since, Change change, boolean isSynced) {
    static final Entry UNKNOWN = new Entry(WriteOrigin.UNKNOWN, 0, Change.NONE, false);

    Entry with(WriteOrigin newBase, long newSince) {
      return new Entry(newBase, newSince, change, isSynced);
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

  /** Only this mount has changed the file between these two data versions. */
  @GuardedBy("this")
  private long ownFrom;

  @GuardedBy("this")
  private long ownUpTo;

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
  }

  /** Forgets everything, as after a loss of uncommitted data. */
  synchronized void clear() {
    mountEntries.addAndGet(1 - entries.size());
    entries = new RangeMap<>(Entry.UNKNOWN);
    entriesKept = 0;
    appended.clear();
  }

  @GuardedBy("this")
  private void update(FileSpan span, UnaryOperator<Entry> change) {
    if (!isTracked) {
      return;
    }
    int before = entries.size();
    if (before - entriesKept
        > (mountEntries.get() > MOUNT_ENTRIES_MAX && !hasOtherWriter ? FEW_ENTRIES : ENTRIES_MAX)) {
      Entry forgotten = Entry.UNKNOWN.with(WriteOrigin.UNKNOWN, ownUpTo);
      entries.update(0, Long.MAX_VALUE, entry -> entry.since >= SEALED ? entry : forgotten);
      entriesKept = entries.size();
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
  List<Part<WriteOrigin>> onWritten(long begin, long end, WriteKind kind) {
    if (!isTracked) {
      return List.of(new Part<>(begin, end, WriteOrigin.NONE));
    }
    List<Part<WriteOrigin>> bases = new ArrayList<>();
    synchronized (this) {
      WriteOrigin own = WriteOrigin.UNKNOWN.at(Math.max(ownUpTo, syncedVersion));
      for (Part<Entry> part : entries.within(begin, end)) {
        if (replaces(kind, part.value())) {
          bases.add(new Part<>(part.begin(), part.end(), WriteOrigin.NONE));
        } else if (part.value().since != DIRTY) {
          bases.add(new Part<>(part.begin(), part.end(), part.value().base));
        }
      }
      update(
          FileSpans.of(begin, end),
          entry ->
              replaces(kind, entry)
                  ? new Entry(own, DIRTY, Change.NONE, false)
                  : entry.with(WriteOrigin.UNKNOWN.at(entry.base.version()), DIRTY));
    }
    return bases;
  }

  /** Like {@link #onWritten}, for a write whose bytes become the next base at once, as a copy. */
  synchronized List<Part<WriteOrigin>> onCopyWritten(long begin, long end, WriteKind kind) {
    WriteOrigin own = WriteOrigin.copy(Math.max(ownUpTo, syncedVersion));
    List<Part<WriteOrigin>> bases = new ArrayList<>();
    for (Part<Entry> part : entries.within(begin, end)) {
      WriteOrigin base = replaces(kind, part.value()) ? WriteOrigin.NONE : part.value().base;
      bases.add(new Part<>(part.begin(), part.end(), base));
    }
    update(
        FileSpans.of(begin, end),
        entry ->
            replaces(kind, entry) || (entry.base.slice() == null && entry.change == Change.NONE)
                ? new Entry(own, entry.since, Change.NONE, false)
                : entry.with(WriteOrigin.copy(entry.base.version()), entry.since));
    return bases;
  }

  /** Like {@link #onAppended}, for a copy. No version is known to have it where it is shown. */
  synchronized void onCopyAppended(FileSpan span, FileSpan shown) {
    update(span, entry -> new Entry(entry.base.at(-1), entry.since, entry.change, true));
    update(shown, entry -> new Entry(WriteOrigin.copy(-1), entry.since, Change.NONE, true));
  }

  private static boolean replaces(WriteKind kind, Entry entry) {
    return switch (kind) {
      case PLAIN -> true;
      case REWRITE -> entry.isSynced || (entry.base.slice() == null && entry.since != DIRTY);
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
      for (Extent extent : block.extents()) {
        WriteOrigin stored = WriteOrigin.of(block.chunk(), extent, version);
        update(
            FileSpans.of(block.chunk(), extent),
            entry ->
                entry.since == SEALED && entry.base.at(version).equals(stored)
                    ? entry.with(block.isMerged() ? entry.base : stored, version)
                    : entry);
      }
    }
  }

  synchronized void onChangedLocally(Attributes after) {
    ownFrom = after.previousDataVersion() == ownUpTo ? ownFrom : after.previousDataVersion();
    ownUpTo = after.dataVersion();
  }

  /** Records the data version of the file before this mount's first change. */
  synchronized void onOpenedAt(long version) {
    if (version > ownUpTo) {
      ownFrom = version;
      ownUpTo = version;
    }
  }

  /**
   * Returns a data version at which no other mount has changed the file since the given one, or -1
   * if none is known.
   */
  synchronized long unchangedSince(long version) {
    return version >= ownFrom ? ownUpTo : -1;
  }

  // ---- other mounts' changes ----

  synchronized void onChangedElsewhere(FileSpan span, long upTo, boolean isCertain) {
    long version = upTo == ownUpTo ? ownFrom : upTo;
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
                ? new Entry(entry.base, entry.since, change, entry.isSynced)
                : entry);
  }

  synchronized void onSyncedElsewhere() {
    syncedVersion = changedVersion;
    update(
        unsynced,
        entry ->
            entry.change == Change.NONE
                ? entry
                : new Entry(entry.base, entry.since, entry.change, true));
    unsynced = FileSpan.getDefaultInstance();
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

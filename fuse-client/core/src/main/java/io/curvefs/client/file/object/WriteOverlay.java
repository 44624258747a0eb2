package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.AttributesToCommit;
import io.curvefs.client.file.PageChecksums;
import io.curvefs.client.file.WriteKind;
import io.curvefs.client.meta.Attributes;
import io.curvefs.id.SliceId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.nio.ByteBuffer;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Stores the uncommitted state that readers see on top of one file's committed state: the dirty
 * data, the sealed blocks, and their effect on the attributes. Only this class adds or removes
 * data, so it also keeps the derived state, such as the end offset, up to date.
 *
 * <p>The methods for readers take the file's lock. The callers of all other methods must hold it.
 * Assertions check this, because Error Prone cannot see that the parts of a file share one lock.
 */
public final class WriteOverlay {
  private final ObjectIoContext store;
  private final FileWriteLock lock;
  private final LongSupplier bootNanos;
  final DirtyBlocks active = new DirtyBlocks();
  final SealedBlockQueue pending = new SealedBlockQueue();
  final ServedExtents served;

  /**
   * The attribute changes to send with the next commit. There are none unless the file has
   * uncommitted writes.
   */
  final AttributesToCommit attributes = new AttributesToCommit();

  /** The end offset of the data written since the last commit; 0 if there is none. */
  private long writtenEnd;

  /** Incremented whenever the pending blocks change in a way that readers can see. */
  private long generation;

  private final PageChecksums.FileChecksums checksums;

  /** The time of the last write, or of the last attribute change attached to it. */
  private Timestamp changed = Timestamp.getDefaultInstance();

  /**
   * The modification time to commit: that of the last write, unless it was set explicitly since.
   */
  private Timestamp mtime = Timestamp.getDefaultInstance();

  /** Set before any data is accepted or recovered. Until then, readers need not take the lock. */
  private volatile boolean hasHadData;

  /**
   * Whether appended data was ever accepted or recovered. If not, reads skip the checks for
   * appends.
   */
  private volatile boolean hasAppended;

  /**
   * Whether a commit has placed an append at another offset than this mount had assumed, which
   * shows that another mount is writing to the file too.
   */
  private boolean hasMovedAppends;

  /**
   * How often appends were committed at another offset than their provisional one, or were removed
   * without the response to a commit.
   */
  private long possibleMoves;

  /** Whether the last append {@linkplain AppendPart#isShown is shown}. */
  private volatile boolean showsAppends;

  /** The data version of the last commit of appends. */
  private long placedVersion = -1;

  /** The length of that version, with the writes that were still uncommitted then. */
  private long placedEnd;

  /** Whether the last write ended with a newline. */
  private boolean endsLine;

  /**
   * The effect of uncommitted writes on the attributes.
   *
   * @param end the file offset where they end
   * @param mtime the modification time to commit
   * @param changed the time of the last write or attribute change
   * @param attributes the attributes that were set
   */
  public record UncommittedChanges(
      long end, Timestamp mtime, Timestamp changed, SetAttributes attributes) {}

  /** The extents that the pending blocks added to a chunk at one moment. */
  record PendingExtents(List<Extent> extents, long generation) {}

  WriteOverlay(ObjectIoContext store, FileWriteLock lock) {
    this.store = store;
    this.lock = lock;
    this.bootNanos = store.scheduler()::bootNanos;
    this.served = new ServedExtents(store.servedEntries());
    this.checksums = store.checksums().new FileChecksums();
  }

  // ---- changes ----

  /** Returns the starts of the dirty blocks to seal now, in order. */
  List<Long> write(
      long offset,
      ByteBuffer src,
      int length,
      WriteKind kind,
      @Nullable AppendPart append,
      Deque<BufferPage> pages) {
    assert Thread.holdsLock(lock);
    beforeData(append != null);
    List<Long> due;
    if (append != null) {
      showsAppends = append.isShown();
      due = active.append(offset, src, length, append.mayContinue(), pages);
      if (served.isTracked()) {
        served.onAppended(offset, length, append.shownAt());
        checksums.remove(
            Math.min(offset, append.isShown() ? append.shownAt() : offset), Long.MAX_VALUE);
      }
    } else {
      due = active.put(offset, src, length, takeBases(offset, src, length, kind), pages);
    }
    endsLine = append != null && src.get(src.position() - 1) == '\n';
    writtenEnd = Math.max(writtenEnd, offset + length);
    changed = store.clock().now();
    mtime = changed;
    return due;
  }

  /** Returns the bases of a write, which replaces them. */
  private List<RangeMap.Part<WriteOrigin>> takeBases(
      long offset, ByteBuffer src, int length, WriteKind kind) {
    long end = offset + length;
    List<RangeMap.Part<WriteOrigin>> bases = served.onWritten(offset, end, kind, bootNanos);
    if (!served.isTracked()) {
      return bases;
    }
    MappedPages mapped = kind == WriteKind.MAPPED ? new MappedPages(checksums, offset, end) : null;
    checksums.onWritten(offset, src.slice(src.position(), length), kind);
    return mapped == null
        ? bases
        : bases.stream()
            .map(part -> new RangeMap.Part<>(part.begin(), part.end(), part.value().with(mapped)))
            .toList();
  }

  void recover(List<PendingBlock> blocks) {
    assert Thread.holdsLock(lock);
    for (PendingBlock block : blocks) {
      beforeData(block.isAppend());
      pending.add(block);
      changed = block.changed();
      mtime = block.mtime();
    }
    publish(pending.end());
  }

  private void beforeData(boolean isAppend) {
    if (isAppend) {
      hasAppended = true;
    }
    hasHadData = true;
  }

  /**
   * Seals a dirty block, passes it to the callback, and adds it to the queue. Returns null if the
   * dirty block no longer exists.
   */
  @Nullable PendingBlock seal(
      long start, SliceId fresh, boolean mayInline, Consumer<PendingBlock> prepare) {
    assert Thread.holdsLock(lock);
    PendingBlock block = active.seal(start, fresh, mayInline && fitsInCommit(), changed);
    if (block == null) {
      return null;
    }
    if (active.isEmpty()) { // an explicitly set mtime applies to all data written so far
      block.setMtime(mtime);
    }
    prepare.accept(block);
    served.onSealed(block);
    if (block.inline() != null || block.fileEnd() == writtenEnd) {
      store.tails().remember(store, block);
    }
    pending.add(block);
    publish(writtenEnd);
    return block;
  }

  /** Attaches attribute changes to the dirty data, or else to the last block. */
  void attach(SetAttributes set) {
    assert Thread.holdsLock(lock);
    changed = store.clock().now();
    mtime = set.hasMtime() ? set.getMtime() : mtime;
    if (active.isEmpty()) {
      Objects.requireNonNull(pending.last()).setMtime(mtime);
    }
    attributes.add(set);
  }

  void setMtimeOfSealed(Timestamp time) {
    assert Thread.holdsLock(lock);
    pending.all().forEach(block -> block.setMtime(time));
    mtime = time;
  }

  /** Records a successful upload, and returns the block's data. The caller then owns its pages. */
  DirtyBlock uploaded(PendingBlock block) {
    assert Thread.holdsLock(lock);
    block.uploaded();
    publish(writtenEnd);
    return block.endSending(store.buffer());
  }

  /** Like {@link #uploaded}, for an append to the journal. */
  DirtyBlock appended(PendingBlock block) {
    assert Thread.holdsLock(lock);
    publish(writtenEnd);
    return block.appended(store.buffer());
  }

  /** The result needs no lock. */
  ServedExtents served() {
    return served;
  }

  /** The result needs no lock. */
  PageChecksums.FileChecksums checksums() {
    return checksums;
  }

  /** Starts to track the served data, which includes the writes that are uncommitted now. */
  void trackServed() {
    assert Thread.holdsLock(lock);
    served.setTracked(true);
    for (PendingBlock block : pending.all()) {
      if (block.isAppend()) {
        served.onAppended(block.fileStart(), block.id().length(), -1);
      }
      if (block.isAppend() || !block.isFinal()) {
        served.onSealed(block);
      }
    }
    if (active.areAppends()) {
      served.onAppended(active.end() - active.bytes(), active.bytes(), -1);
    }
    active.forEachRange(
        span -> served.onWritten(span.getBegin(), span.getEnd(), WriteKind.PLAIN, bootNanos));
  }

  /**
   * Removes the blocks of a successful commit.
   *
   * @param hasMoved whether the metaserver has put appends at another offset than this mount had
   *     assumed
   */
  void committed(PendingCommit commit, Attributes after, boolean hasMoved) {
    assert Thread.holdsLock(lock);
    attributes.committed(commit.attributes());
    hasMovedAppends |= hasMoved;
    possibleMoves += hasMoved ? 1 : 0;
    pending.remove(commit.blocks(), BlockState.COMMITTED, store.buffer());
    publish(
        hasMoved && endWithoutAppends() == 0
            ? after.length() + pending.appendedBytes() + active.bytes()
            : writtenEnd);
    if (commit.request().getAppend()) {
      placedVersion = after.dataVersion();
      placedEnd = Math.max(after.length(), writtenEnd);
    }
  }

  /**
   * Removes blocks for any reason other than the response to their commit, such as a truncation or
   * a reconciliation.
   */
  void remove(List<PendingBlock> blocks, BlockState last) {
    assert Thread.holdsLock(lock);
    if (blocks.stream().anyMatch(PendingBlock::isAppend)) {
      possibleMoves++;
    }
    pending.remove(blocks, last, store.buffer());
    served.onRemoved(blocks);
    onCut();
  }

  /** See {@link SealedBlockQueue#replace}. */
  List<PendingBlock> replace(Map<PendingBlock, PendingBlock> replacements) {
    assert Thread.holdsLock(lock);
    publish(writtenEnd);
    served.onRemoved(replacements.keySet());
    return pending.replace(replacements, store.buffer());
  }

  /**
   * Updates the state after sealed data was discarded. Later blocks start a new slice, because the
   * current one may now lack a block.
   */
  void onCut() {
    assert Thread.holdsLock(lock);
    active.closeSlice();
    publish(Math.max(pending.end(), active.end()));
  }

  void dropUndurable() {
    assert Thread.holdsLock(lock);
    pending.remove(pending.writeThroughSuffix(), BlockState.DROPPED, store.buffer());
    active.release(store.buffer());
    served.clear();
    checksums.remove(0, Long.MAX_VALUE);
    attributes.clear();
    publish(pending.end());
  }

  /**
   * Updates the end offset and the generation, and wakes up waiting threads. It must be called for
   * every change of the sealed blocks.
   */
  private void publish(long end) {
    writtenEnd = hasPending() ? end : 0;
    generation++;
    lock.notifyAll();
  }

  // ---- for the holder of the lock ----

  /** Returns whether there is dirty or write-through data, which a failure would lose. */
  boolean hasUndurable() {
    assert Thread.holdsLock(lock);
    return !active.isEmpty() || pending.hasWriteThrough();
  }

  UncommittedChanges changes() {
    assert Thread.holdsLock(lock);
    return new UncommittedChanges(writtenEnd, mtime, changed, attributes.get());
  }

  boolean endsLine() {
    assert Thread.holdsLock(lock);
    return endsLine;
  }

  boolean hasMovedAppends() {
    assert Thread.holdsLock(lock);
    return hasMovedAppends;
  }

  // ---- for readers ----

  long possibleMoves() {
    synchronized (lock) {
      return possibleMoves;
    }
  }

  boolean hasHadData() {
    return hasHadData;
  }

  boolean hasAppended() {
    return hasAppended;
  }

  boolean showsAppends() {
    return showsAppends;
  }

  /**
   * Returns where the file ends with all uncommitted data, if its appends may be read at their
   * provisional offsets, and otherwise 0. They may if they are {@linkplain AppendPart#isShown
   * shown}, and no other appender is known.
   */
  long shownAppendsEnd(Attributes committed) {
    if (!showsAppends || hasForeignMarks(committed)) {
      return 0;
    }
    synchronized (lock) {
      long sealedEnd =
          hasMovedAppends || !hasUncommittedAppends() ? -1 : pending.endAfter(committed.length());
      return sealedEnd < 0 ? 0 : Math.max(0, active.endAfter(sealedEnd));
    }
  }

  /**
   * Returns the length of a version with the appends that it cannot include, because they will
   * follow whatever other mounts have appended. It never counts a byte twice, so it omits a commit
   * in flight. Call it after that version was fetched.
   *
   * @param isNewest whether later appends may assume that the file is at least that long
   */
  long lengthWithAppends(Attributes committed, boolean isNewest) {
    // Another mount's mark includes the length of the marks that it has seen.
    boolean mayIncludeSealed = hasForeignMarks(committed);
    synchronized (lock) {
      long length = committed.length() + (active.areAppends() ? active.bytes() : 0);
      if (!mayIncludeSealed
          && pending.hasAppends()
          && pending.endOfAppendsAt(committed.length()) == 0) {
        length += pending.unsentAppendedBytes();
      }
      if (length > writtenEnd && length > committed.length() && isNewest) {
        writtenEnd = length; // or the file would seem to shrink during their commit
      }
      return placedVersion > committed.dataVersion() ? Math.max(length, placedEnd) : length;
    }
  }

  /** Returns where the appends may end that a data version lacks; 0 if it lacks none. */
  long endOfAppendsAfter(long version) {
    if (!hasAppended) {
      return 0;
    }
    synchronized (lock) {
      return Math.max(
          hasUncommittedAppends() ? writtenEnd : 0, placedVersion > version ? placedEnd : 0);
    }
  }

  private boolean hasForeignMarks(Attributes file) {
    return !file.pending().isEmpty()
        && file.pending().stream()
            .anyMatch(mark -> !store.meta().pendingWrites().holds(mark.getWriter()));
  }

  boolean hasUncommittedAppends() {
    if (!hasAppended) {
      return false;
    }
    synchronized (lock) {
      return active.areAppends() || pending.hasAppends();
    }
  }

  /**
   * Returns the file length that the uncommitted appends assume as their starting point. Returns 0
   * if there are also uncommitted writes at fixed offsets.
   */
  long appendsStart(long kernelLength) {
    synchronized (lock) {
      long bytes = pending.appendedBytes() + active.bytes();
      return endWithoutAppends() > 0 ? 0 : Math.max(kernelLength, writtenEnd) - bytes;
    }
  }

  boolean hasSealed() {
    synchronized (lock) {
      return !pending.isEmpty();
    }
  }

  /** Returns where the uncommitted data other than appends ends; 0 if there is none. */
  long endWithoutAppends() {
    synchronized (lock) {
      return Math.max(pending.endWithoutAppends(), active.areAppends() ? 0 : active.end());
    }
  }

  List<DirtyBlocks.DirtyDataCopy> copyDirty(long offset, int length, boolean withAppends) {
    if (!hasHadData) {
      return List.of();
    }
    synchronized (lock) {
      return active.copy(offset, length, withAppends);
    }
  }

  void overlayDirty(long offset, ByteBuffer dst, int dstFrom, int length) {
    if (!hasHadData) {
      return;
    }
    synchronized (lock) {
      active.overlay(offset, dst, dstFrom, length);
    }
  }

  PendingExtents pendingExtents(int chunk, boolean withAppends) {
    if (!hasHadData) {
      return new PendingExtents(List.of(), 0);
    }
    synchronized (lock) {
      return new PendingExtents(pending.extents(chunk, withAppends), generation);
    }
  }

  boolean isCurrent(PendingExtents extents) {
    if (!hasHadData) {
      return true;
    }
    synchronized (lock) {
      return extents.generation == generation;
    }
  }

  /** Returns whether a block with this id still needs to be committed. */
  boolean isPending(SliceBlockId id) {
    synchronized (lock) {
      return pending.find(id) != null;
    }
  }

  /** Fills dst from a pending block. Returns false if the block is not in memory. */
  boolean readPending(SliceBlockId id, int offset, ByteBuffer dst) {
    if (!hasHadData) {
      return false;
    }
    synchronized (lock) {
      PendingBlock block = pending.find(id);
      return block != null && block.read(offset, dst);
    }
  }

  /** Returns whether there is dirty data or a sealed but uncommitted block. */
  public boolean hasPending() {
    synchronized (lock) {
      return !active.isEmpty() || !pending.isEmpty();
    }
  }

  /**
   * Returns the end offset and times of the writes since the last commit; null if nothing is
   * uncommitted.
   */
  public @Nullable UncommittedChanges uncommitted() {
    if (!hasHadData) {
      return null;
    }
    synchronized (lock) {
      return writtenEnd == 0 ? null : changes();
    }
  }

  /**
   * Returns whether attribute changes are waiting for a commit. Later changes must not overtake
   * them.
   */
  boolean hasAttributes() {
    synchronized (lock) {
      return !attributes.isEmpty();
    }
  }

  /** Returns whether there is dirty data, and one commit can carry it with all pending blocks. */
  boolean fitsInCommit() {
    synchronized (lock) {
      return !active.isEmpty() && pending.fitsInCommit(active);
    }
  }
}

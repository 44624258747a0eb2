package io.curvefs.client.file.volume;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.page.BufferPage;
import io.curvefs.client.file.AppendPart;
import io.curvefs.client.file.DirtyDataRetryPolicy;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.client.file.DurabilityListener;
import io.curvefs.client.file.FileAttributeView;
import io.curvefs.client.file.FileIo;
import io.curvefs.client.file.FileWriters;
import io.curvefs.client.file.StrandedWrites;
import io.curvefs.client.file.volume.VolumeBlockCommitter.CommitInput;
import io.curvefs.client.meta.Attributes;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves the uncommitted data of one file on volumes through its {@link DirtyStages}. The data stays
 * in memory until the commit, because reservations end with their session. Thread-safe.
 *
 * <p>The {@link VolumeWriter} moves data between the stages under its <i>ordering lock</i>, which
 * is taken before this monitor. The monitor is never held during a request or a transfer.
 */
final class UncommittedVolumeWrites implements DirtyMemoryLimiter.DirtyFile {
  private static final Logger log = LoggerFactory.getLogger(UncommittedVolumeWrites.class);

  /** The offset of the uncommitted appends if there are none. */
  static final long NO_APPENDS = Long.MAX_VALUE;

  private static final Duration COMMIT_WAIT_MAX = Duration.ofSeconds(1);

  private final VolumeIoContext store;
  private final InodeId inode;
  private final BlockMapCache committed;
  private final VolumeBlockCommitter commit;
  private final ServedBytes served;
  final OvertakingCheck overtaking;
  final EarmarkedBlocks earmarked;
  final OpenAppendPart openPart;

  @GuardedBy("this")
  private final DirtyStages stages;

  /** Written but uncommitted blocks. Modified under both locks, read under either. */
  private final BlockRunMap pending;

  /**
   * The base version of the commit of the {@link #sent} data, if its outcome is unknown. Guarded
   * like {@link #pending}.
   */
  private BlockMapCache.@Nullable FileVersion inDoubtBase;

  @GuardedBy("this")
  private final WriteOutScheduler scheduler;

  /** End offset of all data written since the last commit; 0 if there is none. */
  @GuardedBy("this")
  private long writtenEnd;

  /** The data from here to {@link #writtenEnd} was appended, so its offset is provisional. */
  @GuardedBy("this")
  private long appendsFrom = NO_APPENDS;

  /** The number of commits that have begun. */
  @GuardedBy("this")
  private long commitCount;

  /** End offset of the part of that data already written to blocks; 0 if there is none. */
  @GuardedBy("this")
  private long sentEnd;

  /** Incremented whenever the committed data may change; invalidates read-ahead. */
  @GuardedBy("this")
  private long stamp;

  @GuardedBy("this")
  private final UncommittedAttributes attributes;

  /** Whether a commit of the written blocks is in progress. */
  @GuardedBy("this")
  private boolean committing;

  @GuardedBy("this")
  private long failures;

  @GuardedBy("this")
  private DurabilityListener durability = DurabilityListener.NONE;

  /**
   * @param pending an empty map, which {@code commit} also reads
   * @param backgroundWriteOut the task of the {@link WriteOutScheduler}
   */
  UncommittedVolumeWrites(
      VolumeIoContext store,
      InodeId inode,
      BlockMapCache committed,
      BlockRunMap pending,
      VolumeBlockCommitter commit,
      ServedBytes served,
      Runnable backgroundWriteOut) {
    this.store = store;
    this.inode = inode;
    this.committed = committed;
    this.pending = pending;
    this.commit = commit;
    this.served = served;
    this.overtaking = new OvertakingCheck(store.meta(), inode, committed, served);
    this.earmarked = new EarmarkedBlocks(store.pools(), inode);
    this.openPart = new OpenAppendPart(store.state(), store.scheduler());
    this.stages = new DirtyStages(store.buffer());
    this.attributes = new UncommittedAttributes(store.clock());

    this.scheduler =
        new WriteOutScheduler(store.background(), store.nanoTime(), backgroundWriteOut);
  }

  /**
   * Copies the uncommitted data that overlays a range.
   *
   * @return the stamp of the committed data if the file is clean, otherwise a negative value
   */
  synchronized long overlay(long offset, int length, List<DirtyPages.CopiedRange> overlay) {
    if (writtenEnd == 0) {
      return stamp;
    }
    stages.copy(offset, length, overlay);
    return -1;
  }

  /** Returns the location of a written but uncommitted block, or a hole if there is none. */
  synchronized BlockRun pendingAt(long block) {
    return pending.at(block);
  }

  /** Counts the blocks in the holes among these runs that have not been written. */
  synchronized int countUnwrittenHoleBlocks(List<BlockRun> runs) {
    int blocks = 0;
    for (BlockRun run : runs) {
      for (long block = run.fileBlock(); run.isHole() && block < run.end(); block++) {
        blocks += stages.hasUnsent(block) || pending.covers(block) ? 0 : 1;
      }
    }
    return blocks;
  }

  synchronized void setDurabilityListener(DurabilityListener listener) {
    durability = listener;
  }

  /**
   * Drops {@linkplain FileWriters late data} if another mount has changed the file, and {@link
   * StrandedWrites} if it has changed their ranges, and then fails. The caller holds the ordering
   * lock.
   */
  void requireNotOvertaken() throws ErrorCodeException {
    if (dropIfOvertaken()) {
      throw FileIo.dataDropped(inode);
    }
  }

  /** Like {@link #requireNotOvertaken}, but returns whether it would fail. */
  boolean dropIfOvertaken() throws ErrorCodeException {
    boolean isOvertaken = isOvertaken();
    if (isOvertaken) {
      dropIfDirty();
    }
    return isOvertaken;
  }

  /**
   * Must follow every wait before an in-place overwrite, which no metaserver can fence. May run on
   * any thread of a write-out, whose failure drops the data.
   */
  void requireMayOverwrite() throws ErrorCodeException {
    store.meta().requireLocks(inode);
    if (isOvertaken()) {
      throw FileIo.dataDropped(inode);
    }
  }

  private boolean isOvertaken() throws ErrorCodeException {
    return isDirty() && overtaking.isOvertaken(this::rangesAtFixedOffsets);
  }

  private synchronized List<FileSpan> rangesAtFixedOffsets() {
    return stages.rangesBefore(appendsFrom);
  }

  /**
   * Buffers data and takes over the blocks earmarked for it. Does nothing, and returns false, if
   * the data would overlap or follow uncommitted appends.
   */
  synchronized boolean tryPut(
      long at,
      ByteBuffer src,
      int length,
      RepeatedBytes.Finder repeats,
      Deque<BufferPage> spare,
      int blocks,
      long failuresSeen)
      throws ErrorCodeException {
    if (at + length > appendsFrom) {
      return false;
    }
    requireNoFailure(failuresSeen);
    put(at, src, length, repeats.find(at, src.slice(src.position(), length)), spare, blocks);
    return true;
  }

  /** Returns the provisional offset of an append to a file of this length. */
  synchronized long appendOffset(long length) {
    return appendsFrom == NO_APPENDS ? Math.max(length, writtenEnd) : writtenEnd;
  }

  /** Like {@link #tryPut}, at the {@link #appendOffset}. No commit covers only a part of it. */
  synchronized void append(
      long end,
      ByteBuffer src,
      int length,
      AppendPart part,
      Deque<BufferPage> spare,
      int blocks,
      long failuresSeen)
      throws ErrorCodeException {
    long at = appendOffset(end);
    requireNoFailure(failuresSeen);
    served.onAppended(at, src.slice(src.position(), length), part.shownAt());
    put(at, src, length, null, spare, blocks);
    appendsFrom = Math.min(appendsFrom, at);
    openPart.onAppended(length, part.mayContinue());
  }

  /** Waits briefly for a commit in flight. */
  synchronized void awaitCommit() throws ErrorCodeException {
    long deadline = store.scheduler().nanoTime() + COMMIT_WAIT_MAX.toNanos();
    while (committing && deadline - store.scheduler().nanoTime() > 0) {
      OpenAppendPart.waitUntil(store.scheduler(), this, deadline);
    }
  }

  synchronized long appendsFrom() {
    return appendsFrom;
  }

  /** Returns the size of the uncommitted appends. */
  synchronized long appendedBytes() {
    return Math.max(0, writtenEnd - appendsFrom);
  }

  /** Whether there are appends that are not at the end of a file of this length. */
  synchronized boolean hasMisplacedAppends(long length) {
    return appendsFrom != NO_APPENDS
        && appendsFrom != Math.max(length, stages.endBefore(appendsFrom));
  }

  /**
   * Moves the appends to the end of a file of this length, and makes all data dirty again. The
   * caller holds the ordering lock.
   */
  synchronized void moveAppends(long length) {
    stamp++;
    pending.clear();
    earmarked.add(commit.blocks().putBack());
    committed.onWritesRestarted();
    redirty();
    long to = Math.max(length, stages.endBefore(appendsFrom));
    store.buffer().release(stages.buffered().moveTail(appendsFrom, to));

    writtenEnd += to - appendsFrom;
    served.onAppendsMoved(to, writtenEnd);
    appendsFrom = to;
    store.listener().localWritesLost(inode); // the kernel may have them at their old offset
  }

  /** Records that the appends before an offset have their final place. */
  synchronized void fixAppendsBefore(long end) {
    appendsFrom = end >= writtenEnd ? NO_APPENDS : Math.max(appendsFrom, end);
  }

  /** Returns the end of the data that is written to blocks, or 0 if there is none. */
  synchronized long sentEnd() {
    return sentEnd;
  }

  /** Returns a copy of the uncommitted data within a range. */
  List<DirtyPages.CopiedRange> copy(long offset, int length) {
    List<DirtyPages.CopiedRange> ranges = new ArrayList<>();
    var unused = overlay(offset, length, ranges);
    return ranges;
  }

  @GuardedBy("this")
  private void requireNoFailure(long failuresSeen) throws ErrorCodeException {
    if (failures > failuresSeen) {
      throw FileIo.dataDropped(inode);
    }
  }

  @GuardedBy("this")
  private void put(
      long at,
      ByteBuffer src,
      int length,
      @Nullable RepeatedBytes repeats,
      Deque<BufferPage> spare,
      int blocks) {
    if (writtenEnd == 0) {
      scheduler.onFirstWrite();
    }
    if (!stages.hasBuffered()) {
      overtaking.onFirstBuffered();
    }
    durability.onWritten();
    stages.buffered().put(at, src, length, repeats, spare);
    stamp++;
    earmarked.add(blocks);
    writtenEnd = Math.max(writtenEnd, at + length);
    attributes.onWritten();
    store.buffer().written(this);
    scheduler.onBuffered(stages.buffered().count());
  }

  synchronized void backOff() {
    if (writtenEnd != 0) {
      scheduler.onFailed();
    }
  }

  synchronized boolean takeCommitDue() {
    return scheduler.takeCommitDue();
  }

  /** See {@link WriteOutScheduler#shouldContinue}. */
  synchronized boolean shouldContinue(boolean succeeded) {
    return scheduler.shouldContinue(succeeded, stages.buffered().count());
  }

  @Override
  public synchronized long send() {
    store.buffer().sent(this);
    if (writtenEnd != 0) {
      scheduler.requestCommit(); // only a commit frees pages
    }
    return (long) (stages.buffered().count() + stages.sent().count()) * DirtyPages.PAGE_BYTES;
  }

  synchronized boolean hasBuffered() {
    return stages.hasBuffered();
  }

  /**
   * The pages of one write-out.
   *
   * @param earmarked the number of blocks earmarked for them
   * @param end the end offset of all data written so far
   * @param appendsFrom the provisional offset of the appends, or {@link #NO_APPENDS}
   */
  record WriteOut(DirtyPages pages, int earmarked, long end, long appendsFrom) {}

  /**
   * Takes the buffered pages; see {@link VolumeWriter#writeOut}. The caller holds the ordering lock
   * until {@link #endWriteOut}.
   */
  synchronized WriteOut beginWriteOut(boolean all) {
    store.buffer().sent(this);
    served.onWriteOut();
    int heldBack = openPart.bytesToHoldBack();
    long end = heldBack == 0 ? writtenEnd : stages.buffered().endBefore(writtenEnd - heldBack);
    DirtyPages pages =
        stages.beginWriteOut(heldBack == 0 ? Long.MAX_VALUE : writtenEnd - heldBack, all);
    return new WriteOut(pages, earmarked.takeAll(), end, appendsFrom);
  }

  /**
   * @param failure see {@link #failed}; ignored if the pages were written
   */
  synchronized void endWriteOut(
      WriteOut batch, PageFlusher out, boolean written, @Nullable IOException failure) {
    stages.endWriteOut();
    store.buffer().written(this);
    earmarked.add(out.earmarked()); // for the tail that was held back
    if (!stages.hasBuffered()) {
      earmarked.release();
    }
    if (written) {
      out.added().forEach(pending::put);
      sentEnd = Math.max(sentEnd, batch.end);
    } else {
      failed(failure);
    }
  }

  /** The caller holds the ordering lock while it uses the pages. */
  synchronized DirtyPages sent() {
    return stages.sent();
  }

  /** The caller holds the ordering lock. */
  BlockMapCache.@Nullable FileVersion inDoubtBase() {
    return inDoubtBase;
  }

  /**
   * Handles a failed write-out or commit. The data stays dirty if a retry may succeed. The caller
   * holds the ordering lock.
   *
   * @param cause the error, or null after an internal error
   */
  synchronized void failed(@Nullable IOException cause) {
    if (cause == null || DirtyDataRetryPolicy.isPermanent(cause)) {
      log.error(
          "inode {}: uncommitted data is lost: {}",
          inode,
          cause == null ? "internal error" : cause.getMessage());
      drop();
      return;
    }
    inDoubtBase = commit.inDoubtBase();
    releaseBlocks();
    if (inDoubtBase == null) {
      redirty();
    }
  }

  /** Abandons the written but uncommitted blocks. The caller holds the ordering lock. */
  synchronized void releaseBlocks() {
    stamp++;
    pending.clear();
    commit.abandon();
    committed.onWritesLost();
  }

  /**
   * Marks the written-out pages dirty again so that they are rewritten. The caller holds the
   * ordering lock.
   */
  synchronized void redirty() {
    stages.redirty();
    sentEnd = 0;
    inDoubtBase = null;
  }

  /**
   * Frees the written-out pages once they are committed or dropped. The caller holds the ordering
   * lock.
   */
  synchronized void releaseSent() {
    stages.releaseSent();
    inDoubtBase = null;
  }

  /** Drops all uncommitted data; open handles fail from now on. The caller holds both locks. */
  @GuardedBy("this")
  private void drop() {
    failures++;
    durability.onDropped();
    served.onWritesLost();
    writtenEnd = 0;
    sentEnd = 0;
    appendsFrom = NO_APPENDS;
    openPart.end();
    attributes.onDropped();
    scheduler.onDropped();
    releaseBlocks();
    releaseSent();
    earmarked.release();
    store.buffer().sent(this);
    stages.releaseBuffered();
    store.listener().localWritesLost(inode);
  }

  synchronized Timestamp lastChange() {
    return attributes.get().changed();
  }

  /** Records the empty commit of the {@link OverwriteAnnouncer}. */
  synchronized void onAnnounced(long basedOn, Attributes after) {
    committed.advance(after, List.of());
    served.onChangedLocally(after);
    overtaking.onAnnounced(basedOn, after);
    store.listener().changedLocally(inode, after.previousDataVersion(), after.dataVersion());
  }

  synchronized boolean hasDataToCommit() {
    return sentEnd != 0;
  }

  /** The caller holds the ordering lock until {@link #endCommit}. */
  synchronized CommitInput beginCommit() {
    committing = true;
    commitCount++;
    UncommittedAttributes.Snapshot now = attributes.get();
    return new CommitInput(
        pending.all(),
        stages.sent(),
        appendsFrom,
        sentEnd,
        // an explicitly set mtime applies only once all data is committed
        stages.hasBuffered() ? now.changed() : now.mtime(),
        now.changed(),
        now.deferred());
  }

  synchronized void onCommitted(CommitInput written, VolumeBlockCommitter.CommitResult done) {
    Attributes after = done.after();
    committed.committed(after, done.added());
    served.onCommitted(after, !stages.hasBuffered());
    attributes.onCommitted(written.attributes());
    overtaking.onCommitted(after, stages.hasBuffered());
    stamp++;
    pending.clear();
    releaseSent();
    if (!stages.hasBuffered()) {
      store.buffer().sent(this);
    } else {
      store.buffer().written(this);
    }
    // makes writers still waiting for memory request the next commit
    store.buffer().sendCompleted(0);
    fixAppendsBefore(sentEnd);
    sentEnd = 0;
    scheduler.onCommitted();
    if (!stages.hasBuffered()) {
      writtenEnd = 0;
      durability.onDurable();
    }
    store.listener().changedLocally(inode, after.previousDataVersion(), after.dataVersion());
  }

  /**
   * @param failure see {@link #failed}; ignored if the commit has not failed
   */
  synchronized void endCommit(boolean succeeded, @Nullable IOException failure) {
    committing = false;
    store.scheduler().signalAll(this);
    if (!succeeded) {
      failed(failure);
    }
  }

  /** The caller holds the ordering lock. */
  synchronized void dropIfDirty() {
    if (writtenEnd != 0) {
      drop();
    }
  }

  synchronized boolean deferAttributes(SetAttributes.Builder set) {
    if (committing || (!stages.hasBuffered() && writtenEnd == 0)) {
      return false;
    }
    attributes.defer(set);
    return true;
  }

  synchronized boolean hasAttributes() {
    return attributes.hasDeferred();
  }

  void changed() {
    synchronized (this) {
      stamp++;
    }
    committed.invalidate();
  }

  synchronized boolean isDirty() {
    return writtenEnd != 0;
  }

  Attributes withUncommitted(FileAttributeView.AttributeSource source) throws ErrorCodeException {
    long end;
    UncommittedAttributes.Snapshot own;
    long appended;
    long commits;
    synchronized (this) {
      appended = committing || inDoubtBase != null ? 0 : appendedBytes();
      commits = commitCount;
      end = writtenEnd;
      own = attributes.get();
    }
    Attributes last = source.get();
    if (appended > 0 && commits == commitCount()) { // so the committed length cannot include them
      end = Math.max(end, last.length() + appended);
    }
    return end == 0
        ? last
        : last.withUncommitted(
            Math.max(last.length(), end), own.mtime(), own.changed(), own.deferred());
  }

  private synchronized long commitCount() {
    return commitCount;
  }

  synchronized long failures() {
    return failures;
  }

  /** Starts a background commit if the dirty data has reached the given age or a retry is due. */
  synchronized void flushOlderThan(Duration age) {
    if (writtenEnd != 0) {
      scheduler.commitIfOlderThan(age);
    }
  }

  /** Returns all written but uncommitted blocks. */
  synchronized List<BlockRun> uncommitted() {
    return pending.all();
  }
}

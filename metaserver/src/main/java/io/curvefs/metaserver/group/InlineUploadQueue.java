package io.curvefs.metaserver.group;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.state.InlineBlockRows;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.DrainInlineBlocks;
import io.curvefs.proto.InlineBacklog;
import io.curvefs.proto.QueuedUpload;
import io.curvefs.proto.Slice;
import io.curvefs.slice.InlineBlocks;
import io.curvefs.slice.ReferencedObjectSet;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The progress of one file system's inline blocks in one leader term. A block is waiting, then
 * being uploaded, then finished, and leaves the queue when its rows are dropped. A failed upload
 * makes it wait again, and an unreferenced block is finished without an upload. Thread-safe.
 *
 * <p>The block of a log is <em>deferred</em> before it starts to wait, because its mount is going
 * to merge it with later lines. Only this leader knows that, so its successor defers nothing.
 */
public final class InlineUploadQueue {
  /** Lets temporary files be deleted, and appends be merged, before they are uploaded. */
  private static final long DELAY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** An unlinked file stays until its close is reported and the orphan is reclaimed. */
  private static final long ORPHAN_DELAY_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** Leaves a mount time to upload a merge that it has started after its own delay. */
  private static final long DEFERRAL_NANOS = InlineBlocks.MERGE_DELAY.plusSeconds(15).toNanos();

  private static final long RETRY_NANOS = TimeUnit.SECONDS.toNanos(2);
  private static final int UPLOADS_MAX = 64;

  /** The garbage that must stay readable for now. */
  @FunctionalInterface
  public interface KeptGarbage {
    /** Whether that includes what a log entry has left, or a future one leaves, of an inode. */
    boolean includes(long inode, long logIndex);
  }

  private record BlockKey(long inode, long slice) {
    static BlockKey of(QueuedUpload upload) {
      return new BlockKey(upload.getInode(), upload.getSlice());
    }
  }

  /** Guarded by the queue. */
  private static final class QueuedBlock {
    final QueuedUpload row;
    @Nullable CompletableFuture<@Nullable Void> upload;
    @Nullable Long firstSeenNanos;
    long delayNanos = DELAY_NANOS;
    boolean isAwaited;
    boolean mayBeInBucket;
    boolean isFinished;

    QueuedBlock(QueuedUpload row) {
      this.row = row;
      this.mayBeInBucket = row.getMayBeInBucket();
    }
  }

  private final InlineBlockRows rows;

  /** The blocks up to this log index were queued before this term. */
  private final long inheritedLogIndex;

  /** In the order in which they began to wait. */
  @GuardedBy("this")
  private final Map<BlockKey, QueuedBlock> blocks = new LinkedHashMap<>();

  /** In log order. They are not in {@link #blocks}, and have a budget of their own. */
  @GuardedBy("this")
  private final Map<BlockKey, QueuedBlock> deferred = new LinkedHashMap<>();

  /** The slices to defer, of requests in flight. */
  @GuardedBy("this")
  private final Set<Long> toDefer = new HashSet<>();

  /** Unreferenced blocks that nobody has uploaded. Forgetting one costs only a DELETE. */
  @GuardedBy("this")
  private final Set<BlockKey> neverUploaded = new LinkedHashSet<>();

  /** Why the last upload of an unfinished block failed. */
  @GuardedBy("this")
  private final Map<BlockKey, String> failures = new LinkedHashMap<>();

  @GuardedBy("this")
  private long lastLogIndex;

  @GuardedBy("this")
  private long bytes;

  @GuardedBy("this")
  private long deferredBytes;

  @GuardedBy("this")
  private int uploads;

  @GuardedBy("this")
  private boolean isDropping;

  /** The time of the last {@link #startDue}. */
  @GuardedBy("this")
  private long nowNanos;

  @GuardedBy("this")
  private long failedNanos;

  /** Whether no upload has succeeded since one failed, or since a backlog was inherited. */
  @GuardedBy("this")
  private boolean isProbing;

  InlineUploadQueue(InlineBlockRows rows) {
    this.rows = rows;
    catchUp();
    for (QueuedBlock inherited : blocks.values()) {
      inherited.mayBeInBucket = true;
    }
    isProbing = !blocks.isEmpty();
    inheritedLogIndex = lastLogIndex;
  }

  public InlineBlockRows rows() {
    return rows;
  }

  /** Adds the blocks that were applied since the last call. */
  synchronized void catchUp() {
    for (QueuedUpload row : rows.queuedAfter(lastLogIndex, Integer.MAX_VALUE)) {
      BlockKey key = BlockKey.of(row);
      if (!blocks.containsKey(key) && !deferred.containsKey(key)) {
        if (toDefer.contains(row.getSlice())) {
          deferred.put(key, new QueuedBlock(row));
          deferredBytes += row.getLength();
        } else {
          blocks.put(key, new QueuedBlock(row));
          bytes += row.getLength();
        }
      }
      lastLogIndex = row.getLogIndex();
    }
  }

  /** Defers the blocks of these slices if they are applied before {@link #endDeferring}. */
  synchronized void beginDeferring(List<Long> slices) {
    toDefer.addAll(slices);
  }

  synchronized void endDeferring(List<Long> slices) {
    slices.forEach(toDefer::remove);
  }

  /** Makes the matching deferred blocks wait like any others. */
  @GuardedBy("this")
  private void resume(Predicate<QueuedBlock> matches) {
    for (Iterator<QueuedBlock> all = deferred.values().iterator(); all.hasNext(); ) {
      QueuedBlock block = all.next();
      if (matches.test(block)) {
        all.remove();
        onResumed(block);
      }
    }
  }

  @GuardedBy("this")
  private void onResumed(QueuedBlock block) {
    block.firstSeenNanos = null;
    deferredBytes -= block.row.getLength();
    bytes += block.row.getLength();
    blocks.put(BlockKey.of(block.row), block);
  }

  /**
   * Returns the blocks to upload now, awaited ones first. Each needs an {@link #endUpload}.
   *
   * @param hasBucket if false, only finishes unreferenced blocks
   */
  public synchronized List<QueuedUpload> startDue(long now, boolean hasBucket, KeptGarbage kept) {
    nowNanos = now;
    resume(
        block -> {
          if (block.firstSeenNanos == null) {
            block.firstSeenNanos = now;
          }
          return now - block.firstSeenNanos >= DEFERRAL_NANOS;
        });
    List<QueuedBlock> due = new ArrayList<>();
    List<QueuedBlock> background = new ArrayList<>();
    for (QueuedBlock block : blocks.values()) {
      if (block.firstSeenNanos == null) {
        block.firstSeenNanos = now;
      }
      if (!block.isFinished && block.upload == null && isDue(block)) {
        (block.isAwaited ? due : background).add(block);
      }
    }
    if (!failures.isEmpty() && now - failedNanos < RETRY_NANOS) {
      return List.of();
    }
    due.addAll(background);
    List<QueuedUpload> started = new ArrayList<>();
    for (int i = 0; i < due.size() && uploads < UPLOADS_MAX; i++) {
      QueuedBlock block = due.get(i);
      if (rows.view().get(RowKeys.orphan(rows.fileSystem(), block.row.getInode())) != null) {
        block.delayNanos = ORPHAN_DELAY_NANOS;
      }
      if (!rows.isReferenced(block.row) && !isKept(block.row, kept)) {
        finish(block);
      } else if (hasBucket && isDue(block)) {
        block.mayBeInBucket = true;
        block.upload = new CompletableFuture<>();
        uploads++;
        started.add(block.row);
      }
    }
    return started;
  }

  /**
   * Whether an unreferenced block must be uploaded. An earlier leader may have collected its
   * garbage without cancelling it here, and nothing would then delete the object.
   */
  private boolean isKept(QueuedUpload row, KeptGarbage kept) {
    if (row.getLogIndex() > inheritedLogIndex) {
      return kept.includes(row.getInode(), Long.MAX_VALUE);
    }
    return rows.findGarbage(row).stream().anyMatch(index -> kept.includes(row.getInode(), index));
  }

  @GuardedBy("this")
  private boolean isDue(QueuedBlock block) {
    return block.isAwaited || isProbing || ageNanos(block) >= block.delayNanos;
  }

  @GuardedBy("this")
  private long ageNanos(QueuedBlock block) {
    return block.firstSeenNanos == null ? 0 : nowNanos - block.firstSeenNanos;
  }

  /**
   * Records the result of an upload.
   *
   * @param problem null if the block is in the bucket
   */
  public void endUpload(QueuedUpload row, @Nullable String problem) {
    CompletableFuture<@Nullable Void> upload;
    synchronized (this) {
      QueuedBlock block = Objects.requireNonNull(blocks.get(BlockKey.of(row)));
      upload = Objects.requireNonNull(block.upload);
      block.upload = null;
      uploads--;
      isProbing = problem != null;
      if (problem == null) {
        finish(block);
      } else {
        failures.put(BlockKey.of(row), problem);
        failedNanos = nowNanos;
      }
    }
    upload.complete(null);
  }

  @GuardedBy("this")
  private void finish(QueuedBlock block) {
    BlockKey key = BlockKey.of(block.row);
    block.isFinished = true;
    failures.remove(key);
    if (!block.mayBeInBucket) {
      neverUploaded.add(key);
      if (neverUploaded.size() > InlineUploadQueues.BLOCKS_MAX) {
        neverUploaded.remove(neverUploaded.iterator().next());
      }
    }
  }

  /**
   * Returns the finished blocks, unless a drop is in flight. If there are any, {@link #endDrop}
   * must follow.
   *
   * @param onlyIfAwaited whether to return none unless a drain waits for one of them
   */
  public synchronized List<QueuedUpload> startDrop(boolean onlyIfAwaited) {
    List<QueuedBlock> finished =
        blocks.values().stream().filter(block -> block.isFinished).toList();
    if (isDropping || finished.stream().noneMatch(block -> block.isAwaited || !onlyIfAwaited)) {
      return List.of();
    }
    isDropping = true;
    return finished.stream().map(block -> block.row).toList();
  }

  public synchronized boolean isDropping() {
    return isDropping;
  }

  /** Removes the blocks whose rows were dropped, which is none if the proposal failed. */
  public synchronized void endDrop(List<QueuedUpload> dropped) {
    isDropping = false;
    for (QueuedUpload row : dropped) {
      blocks.remove(BlockKey.of(row));
      bytes -= row.getLength();
    }
  }

  /**
   * Cancels the uploads of a file's garbage, and removes the blocks that need no DELETE from it.
   *
   * @return false if a PUT is in flight, which could recreate its object after the DELETE
   */
  public synchronized boolean cancel(long inode, ReferencedObjectSet garbage) {
    ReferencedObjectSet absent = new ReferencedObjectSet();
    for (Slice slice : garbage.toSlices()) {
      BlockKey key = new BlockKey(inode, slice.getId());
      QueuedBlock merged = deferred.remove(key);
      if (merged != null) {
        onResumed(merged);
      }
      QueuedBlock block = blocks.get(key);
      if (block != null) {
        if (block.upload != null) {
          return false;
        }
        finish(block);
      }
      if (neverUploaded.remove(key)) {
        absent.add(slice);
      }
    }
    garbage.removeAll(absent);
    return true;
  }

  /** Completes when the uploads that are now in flight have ended. */
  public synchronized CompletableFuture<?> uploadsInFlight() {
    return CompletableFuture.allOf(
        blocks.values().stream()
            .map(block -> block.upload)
            .filter(Objects::nonNull)
            .toArray(CompletableFuture<?>[]::new));
  }

  /** Makes the blocks of a drain due at once, and returns what remains of them. */
  public synchronized InlineBacklog expedite(DrainInlineBlocks drain) {
    long upTo = drain.getUpTo() == 0 ? lastLogIndex : drain.getUpTo();
    Set<Long> inodes = Set.copyOf(drain.getInodesList());
    InlineBacklog.Builder left = InlineBacklog.newBuilder().setUpTo(upTo).setProblem(problem());
    Predicate<QueuedBlock> isDrained =
        block ->
            block.row.getLogIndex() <= upTo
                && (inodes.isEmpty() || inodes.contains(block.row.getInode()));
    resume(isDrained);
    for (QueuedBlock block : blocks.values()) {
      if (isDrained.test(block)) {
        block.isAwaited = true;
        left.setBlocks(left.getBlocks() + 1).setBytes(left.getBytes() + block.row.getLength());
      }
    }
    return left.build();
  }

  /** Why an upload that is still needed has failed; empty if none has. */
  public synchronized String problem() {
    return failures.isEmpty() ? "" : failures.values().iterator().next();
  }

  synchronized boolean isProbing() {
    return isProbing;
  }

  public synchronized boolean isEmpty() {
    return blocks.isEmpty() && deferred.isEmpty();
  }

  synchronized int deferredBlocks() {
    return deferred.size();
  }

  synchronized long deferredBytes() {
    return deferredBytes;
  }

  /** Like {@link #bytes} and {@link #ageSeconds}, this omits the deferred blocks. */
  synchronized int blocks() {
    return blocks.size();
  }

  synchronized long bytes() {
    return bytes;
  }

  /** How long the oldest block has waited in this term. */
  synchronized long ageSeconds() {
    return blocks.isEmpty()
        ? 0
        : TimeUnit.NANOSECONDS.toSeconds(ageNanos(blocks.values().iterator().next()));
  }
}

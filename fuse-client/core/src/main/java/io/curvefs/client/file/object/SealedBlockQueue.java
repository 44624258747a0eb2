package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.DirtyMemoryLimiter;
import io.curvefs.proto.Extent;
import io.curvefs.slice.InlineBlocks;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The queue of one file's pending blocks, in the order in which they were sealed. The caller must
 * hold the file's lock.
 *
 * <p>Journaled blocks come first: while a write-through block is pending, later blocks bypass the
 * journal too. A failure therefore loses only the end of the queue, never a block in the middle.
 *
 * <p>A journal can contain terabytes of one file, so writes, reads and commits use indexes instead
 * of scanning the queue.
 */
final class SealedBlockQueue {
  /**
   * The maximum size of the extents in one commit, well below a metaserver's request size limit.
   */
  private static final long COMMIT_BYTES_MAX = 8 << 20;

  private final Deque<PendingBlock> queue = new ArrayDeque<>();
  private final Map<SliceBlockId, PendingBlock> byId = new HashMap<>();

  /** The blocks of each chunk by their sequence numbers, in order. */
  private final Map<Integer, Map<Long, PendingBlock>> byChunk = new HashMap<>();

  /**
   * The blocks that are {@linkplain #isUndurable not durable}, in order, and possibly some that
   * have become durable since. The write buffer limits their number. A durable block never has to
   * be added again.
   */
  private final Deque<PendingBlock> undurable = new ArrayDeque<>(1);

  private int appends;
  private boolean isContiguous;
  private long lastSequence;

  boolean isEmpty() {
    return queue.isEmpty();
  }

  void add(PendingBlock block) {
    isContiguous =
        queue.isEmpty()
            || (isContiguous && block.isAppend() && block.fileStart() == queue.getLast().fileEnd());
    block.queued(++lastSequence);
    queue.add(block);
    byId.put(block.id(), block);
    byChunk.computeIfAbsent(block.chunk(), chunk -> new LinkedHashMap<>()).put(lastSequence, block);
    appends += block.isAppend() ? 1 : 0;
    if (isUndurable(block)) {
      undurable.add(block);
    }
  }

  private static boolean isUndurable(PendingBlock block) {
    return block.isPending() && (block.isWriteThrough() || block.is(BlockState.APPENDING));
  }

  private void trimUndurable() {
    while (!undurable.isEmpty() && !isUndurable(undurable.getFirst())) {
      undurable.remove();
    }
  }

  /** Returns the blocks that are write-through or still being appended to the journal. */
  Stream<PendingBlock> undurable() {
    trimUndurable();
    return undurable.stream().filter(SealedBlockQueue::isUndurable);
  }

  /** Returns the sequence number of the most recently added block. */
  long lastSequence() {
    return lastSequence;
  }

  @Nullable PendingBlock first() {
    return queue.peekFirst();
  }

  @Nullable PendingBlock last() {
    return queue.peekLast();
  }

  /** Returns the most recently added block, or null if it may already be part of a commit. */
  @Nullable PendingBlock lastUnsent() {
    PendingBlock last = queue.peekLast();
    return last == null || last.wasSent() ? null : last;
  }

  List<PendingBlock> all() {
    return List.copyOf(queue);
  }

  List<PendingBlock> inState(BlockState state) {
    return candidates(state).filter(block -> block.is(state)).toList();
  }

  private Stream<PendingBlock> candidates(BlockState state) {
    boolean isInMemory = state == BlockState.APPENDING || state == BlockState.AWAITING_RETRY;
    return isInMemory ? undurable() : queue.stream();
  }

  /** Returns whether any block up to a sequence number is still pending. */
  boolean hasUpTo(long sequence) {
    return !queue.isEmpty() && queue.getFirst().sequence() <= sequence;
  }

  boolean hasUpTo(long sequence, Predicate<PendingBlock> condition) {
    return hasUpTo(queue.stream(), sequence, condition);
  }

  boolean hasUpTo(long sequence, BlockState state) {
    return hasUpTo(candidates(state), sequence, block -> block.is(state));
  }

  private static boolean hasUpTo(
      Stream<PendingBlock> blocks, long sequence, Predicate<PendingBlock> condition) {
    return blocks.takeWhile(block -> block.sequence() <= sequence).anyMatch(condition);
  }

  boolean hasWriteThroughUpTo(long sequence) {
    return hasUpTo(sequence) && hasUpTo(undurable(), sequence, PendingBlock::isWriteThrough);
  }

  boolean hasWriteThrough() {
    return hasWriteThroughUpTo(lastSequence);
  }

  /** Returns the first write-through block and all after it. */
  List<PendingBlock> writeThroughSuffix() {
    return queue.stream().dropWhile(block -> !block.isWriteThrough()).toList();
  }

  /** Returns the blocks at the head that are durable in the journal. */
  List<PendingBlock> journaledPrefix() {
    return queue.stream()
        .takeWhile(block -> !block.isWriteThrough() && !block.is(BlockState.APPENDING))
        .toList();
  }

  boolean isAllInline() {
    return queue.stream().allMatch(block -> block.inline() != null);
  }

  /** Removes those of the blocks that are still pending, and gives them their final state. */
  void remove(Collection<PendingBlock> blocks, BlockState last, DirtyMemoryLimiter buffer) {
    int ended = 0;
    for (PendingBlock block : blocks) {
      if (block.isPending()) {
        block.end(last, buffer);
        unindex(block);
        ended++;
      }
    }
    for (; !queue.isEmpty() && !queue.getFirst().isPending(); ended--) {
      queue.remove();
    }
    if (ended > 0) {
      queue.removeIf(block -> !block.isPending());
    }
    trimUndurable();
  }

  private void unindex(PendingBlock block) {
    byId.remove(block.id(), block);
    Map<Long, PendingBlock> ofChunk = blocksOf(block.chunk());
    ofChunk.remove(block.sequence());
    if (ofChunk.isEmpty()) {
      byChunk.remove(block.chunk());
    }
    appends -= block.isAppend() ? 1 : 0;
  }

  private Map<Long, PendingBlock> blocksOf(int chunk) {
    return byChunk.getOrDefault(chunk, Map.of());
  }

  /** Replaces journaled blocks in place, and returns the replacements that were used. */
  List<PendingBlock> replace(
      Map<PendingBlock, PendingBlock> replacements, DirtyMemoryLimiter buffer) {
    List<PendingBlock> used = new ArrayList<>();
    for (int left = queue.size(); left > 0; left--) {
      PendingBlock block = queue.remove();
      PendingBlock other = replacements.get(block);
      if (other != null) {
        block.end(BlockState.DROPPED, buffer);
        other.replace(block);
        byId.remove(block.id(), block);
        byId.put(other.id(), other);
        blocksOf(block.chunk()).put(block.sequence(), other);
        used.add(other);
      }
      queue.add(other != null ? other : block);
    }
    return used;
  }

  /** Returns the number of ready blocks at the head of the queue that may be committed now. */
  int readyPrefix() {
    return (int) queue.stream().takeWhile(block -> block.is(BlockState.READY)).count();
  }

  /**
   * Returns whether the ready blocks justify a background commit. They do if there are enough of
   * them. They also do if they are journaled and make up the whole queue, because no further upload
   * would trigger their commit.
   */
  boolean isCommitDue(int blocksMin) {
    int ready = readyPrefix();
    return ready >= blocksMin
        || (ready > 0 && ready == queue.size() && !queue.getFirst().isWriteThrough());
  }

  /**
   * Returns the blocks for one commit: ready blocks at the head, all of one kind, up to the request
   * size limit.
   */
  List<PendingBlock> committable() {
    List<PendingBlock> blocks = new ArrayList<>();
    int ready = readyPrefix();
    long bytes = 0;
    for (PendingBlock block : queue) {
      bytes += block.commitBytes();
      boolean fits =
          blocks.isEmpty()
              || (blocks.get(blocks.size() - 1).mayPrecede(block) && bytes <= COMMIT_BYTES_MAX);
      // A merge may wait for another mount's marks, so this mount's must not wait with it.
      boolean mayDelayMark = !blocks.isEmpty() && blocks.get(0).isFinal() && block.bases() != null;
      if (blocks.size() == ready || !fits || mayDelayMark) {
        break;
      }
      blocks.add(block);
    }
    return blocks;
  }

  /** Returns whether one commit can carry the data of all blocks, and of these dirty ones. */
  boolean fitsInCommit(DirtyBlocks dirty) {
    return queue.size() + dirty.count() <= InlineBlocks.COMMIT_BLOCKS_MAX
        && isAllInline()
        && queue.stream().mapToLong(block -> block.id().length()).sum() + dirty.bytes()
            <= InlineBlocks.COMMIT_BYTES_MAX;
  }

  /**
   * Returns whether another block is likely to become ready soon, so that a flush should delay its
   * commit. That is the case if the oldest unfinished upload, up to the given sequence number, is
   * from memory and has never failed.
   */
  boolean isPrefixAboutToGrow(long sequence) {
    for (PendingBlock block : queue) {
      if (!block.is(BlockState.READY)) {
        return block.sequence() <= sequence && block.isWriteThrough() && !block.wasRetried();
      }
    }
    return false;
  }

  List<Extent> extents(int chunk, boolean withAppends) {
    List<Extent> extents = new ArrayList<>();
    if (withAppends && hasAppends()) {
      blocksOf(chunk - 1).values().forEach(block -> extents.addAll(block.extentsIn(chunk)));
    }
    for (PendingBlock block : blocksOf(chunk).values()) {
      if (withAppends || !block.isAppend()) {
        extents.addAll(block.extentsIn(chunk));
      }
    }
    return extents;
  }

  @Nullable PendingBlock find(SliceBlockId id) {
    return byId.get(id);
  }

  /** Returns the highest file offset at which a block ends; 0 if there are none. */
  long end() {
    return endUpTo(lastSequence);
  }

  /** Like {@link #end}, for the blocks that are not appends. */
  long endWithoutAppends() {
    if (hasOnlyAppends()) {
      return 0;
    }
    return queue.stream()
        .filter(block -> !block.isAppend())
        .mapToLong(PendingBlock::fileEnd)
        .max()
        .orElse(0);
  }

  boolean hasAppends() {
    return appends > 0;
  }

  /**
   * Returns the offset at which the pending blocks end, if all of them are contiguous appends that
   * start at the given file length. Otherwise it returns 0.
   */
  long endOfAppendsAt(long length) {
    boolean continues =
        !isEmpty() && hasOnlyAppends() && isContiguous && queue.getFirst().fileStart() == length;
    return continues ? queue.getLast().fileEnd() : 0;
  }

  /**
   * Returns where a file of the given length ends with the pending blocks, or -1 if the commits
   * would move an append from its provisional offset.
   */
  long endAfter(long length) {
    long end = endOfAppendsAt(length);
    if (end > 0) {
      return end;
    }
    end = length;
    for (PendingBlock block : queue) {
      if (block.isAppend() && (block.isSuperseded() || block.fileStart() != end)) {
        return -1;
      }
      end = Math.max(end, block.fileEnd());
    }
    return end;
  }

  /** Returns the size of the appends that no version of the file can include yet. */
  long unsentAppendedBytes() {
    return queue.stream()
        .filter(block -> block.isAppend() && !block.isSuperseded() && !block.wasSent())
        .mapToLong(block -> block.id().length())
        .sum();
  }

  boolean hasOnlyAppends() {
    return appends == queue.size();
  }

  long appendedBytes() {
    return queue.stream()
        .filter(block -> block.isAppend() && !block.isSuperseded())
        .mapToLong(block -> block.id().length())
        .sum();
  }

  long endUpTo(long sequence) {
    return queue.stream()
        .takeWhile(block -> block.sequence() <= sequence)
        .mapToLong(PendingBlock::fileEnd)
        .max()
        .orElse(0);
  }
}

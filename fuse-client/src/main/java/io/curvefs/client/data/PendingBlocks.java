package io.curvefs.client.data;

import io.curvefs.cache.BlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Blocks of one file that are frozen but not committed, in the order of freezing. Those that
 * something in front of the bucket holds come first: behind one that goes through from memory
 * nothing is held, so that what a failure loses is an end of the queue. The file's lock guards it.
 */
public final class PendingBlocks {
  /** Of extents in one commit: far below what a metaserver takes as one request. */
  private static final long COMMIT_BYTES_MAX = 8 << 20;

  public final Deque<PendingBlock> queue = new ArrayDeque<>();
  private long lastTurn;

  public boolean isEmpty() {
    return queue.isEmpty();
  }

  public void add(PendingBlock block) {
    block.turn = ++lastTurn;
    queue.add(block);
  }

  /** The turn of the block that was added last. */
  public long lastTurn() {
    return lastTurn;
  }

  /** The one that was added last, unless it may be part of a commit already; else null. */
  @Nullable PendingBlock lastUnsent() {
    PendingBlock last = queue.peekLast();
    return last == null || last.sent ? null : last;
  }

  /** Whether some are left of those up to a turn. */
  public boolean hasUpTo(long turn) {
    PendingBlock first = queue.peekFirst();
    return first != null && first.turn <= turn;
  }

  public boolean contains(PendingBlock block) {
    return queue.contains(block);
  }

  public List<PendingBlock> all() {
    return List.copyOf(queue);
  }

  public void removeAll(Collection<PendingBlock> blocks) {
    Set<PendingBlock> gone = new HashSet<>(blocks);
    queue.removeIf(gone::contains);
  }

  /** Whether some go through from memory to the object store. */
  public boolean hasGoingThrough() {
    return hasGoingThrough(lastTurn);
  }

  /** Whether some of those up to a turn do. */
  public boolean hasGoingThrough(long turn) {
    return queue.stream().anyMatch(block -> block.goesThrough() && block.turn <= turn);
  }

  /** Those whose upload from memory is to be started again. */
  List<PendingBlock> awaitingRetry() {
    return queue.stream().filter(block -> block.awaitsRetry).toList();
  }

  /** Drops the end of the queue that goes through. */
  void dropGoingThrough() {
    List<PendingBlock> kept = queue.stream().takeWhile(block -> !block.goesThrough()).toList();
    queue.clear();
    queue.addAll(kept);
  }

  /** How many at the head are uploaded. */
  public int uploadedPrefix() {
    return (int) queue.stream().takeWhile(block -> block.uploaded).count();
  }

  /**
   * What one commit may take: uploaded ones at the head, all going through or none, as many as one
   * request has room for.
   *
   * @param countMax most blocks
   */
  public List<PendingBlock> committable(int countMax) {
    List<PendingBlock> blocks = new ArrayList<>();
    long bytes = 0;
    for (PendingBlock block : queue) {
      if (blocks.size() == countMax) {
        break;
      }
      bytes += block.commitBytes();
      boolean first = blocks.isEmpty();
      boolean alike = first || blocks.get(0).goesThrough() == block.goesThrough();
      if (!block.uploaded || !alike || (!first && bytes > COMMIT_BYTES_MAX)) {
        break;
      }
      blocks.add(block);
    }
    return blocks;
  }

  /** Whether the oldest goes through from memory, and is not uploaded yet. */
  boolean isOnItsWay() {
    PendingBlock first = queue.peekFirst();
    return first != null && first.goesThrough() && !first.uploaded;
  }

  public List<Extent> extents(int chunk) {
    List<Extent> extents = new ArrayList<>();
    for (PendingBlock block : queue) {
      if (block.chunk == chunk) {
        extents.addAll(block.extents);
      }
    }
    return extents;
  }

  @Nullable PendingBlock find(BlockId id) {
    for (PendingBlock block : queue) {
      if (block.id.equals(id)) {
        return block;
      }
    }
    return null;
  }

  /** Where the bytes of all of them end in the file; 0: there are none. */
  public long end() {
    return queue.stream().mapToLong(block -> block.fileEnd).max().orElse(0);
  }

  /**
   * @param blocks not empty
   */
  public static CommitExtents.Builder commit(InodeId inode, List<PendingBlock> blocks) {
    TreeMap<Integer, ChunkExtents.Builder> byChunk = new TreeMap<>();
    long end = 0;
    for (PendingBlock block : blocks) {
      ChunkExtents.Builder chunk =
          byChunk.computeIfAbsent(block.chunk, index -> ChunkExtents.newBuilder().setIndex(index));
      block.extents.forEach(chunk::addExtents);
      end = Math.max(end, block.fileEnd);
    }
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(inode.value())
            .setLength(end)
            .setMtime(blocks.get(blocks.size() - 1).mtime);
    byChunk.values().forEach(commit::addChunks);
    return commit;
  }
}

package io.curvefs.client.file.object;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.CommitExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.InlineBlock;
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
 * One file's sealed but uncommitted blocks, in sealing order. Blocks staged in front of the bucket
 * come first, and none follows a write-through block, so a failure loses only a suffix of the
 * queue. Guarded by the file's lock.
 */
public final class SealedBlockQueue {
  /**
   * The maximum size of the extents in one commit, well below a metaserver's request size limit.
   */
  private static final long COMMIT_BYTES_MAX = 8 << 20;

  public final Deque<PendingBlock> queue = new ArrayDeque<>();
  private long lastSequence;

  public boolean isEmpty() {
    return queue.isEmpty();
  }

  public void add(PendingBlock block) {
    block.sequence = ++lastSequence;
    queue.add(block);
  }

  /** Returns the sequence number of the most recently added block. */
  public long lastSequence() {
    return lastSequence;
  }

  /** Returns the most recently added block, or null if it may already be part of a commit. */
  @Nullable PendingBlock lastUnsent() {
    PendingBlock last = queue.peekLast();
    return last == null || last.sent ? null : last;
  }

  /** Returns whether any block up to a sequence number is still pending. */
  public boolean hasUpTo(long sequence) {
    PendingBlock first = queue.peekFirst();
    return first != null && first.sequence <= sequence;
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

  /** Returns whether any block is write-through, that is, uploaded directly from memory. */
  public boolean hasWriteThrough() {
    return hasWriteThrough(lastSequence);
  }

  /** Returns whether any block up to a sequence number is write-through. */
  public boolean hasWriteThrough(long sequence) {
    return queue.stream().anyMatch(block -> block.isWriteThrough() && block.sequence <= sequence);
  }

  /** Returns the blocks whose upload from memory must be retried. */
  List<PendingBlock> awaitingRetry() {
    return queue.stream().filter(block -> block.awaitsRetry).toList();
  }

  /** Drops the write-through suffix of the queue. */
  void dropWriteThrough() {
    List<PendingBlock> kept = queue.stream().takeWhile(block -> !block.isWriteThrough()).toList();
    queue.clear();
    queue.addAll(kept);
  }

  /** Returns the number of uploaded blocks at the head of the queue. */
  public int uploadedPrefix() {
    return (int) queue.stream().takeWhile(block -> block.uploaded).count();
  }

  /**
   * Returns the blocks for one commit: uploaded blocks at the head, either all write-through or all
   * staged, up to the request size limit.
   *
   * @param countMax the maximum number of blocks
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
      boolean alike = first || blocks.get(0).isWriteThrough() == block.isWriteThrough();
      if (!block.uploaded || !alike || (!first && bytes > COMMIT_BYTES_MAX)) {
        break;
      }
      blocks.add(block);
    }
    return blocks;
  }

  /** Returns whether the oldest block is write-through and not yet uploaded. */
  boolean isHeadUploading() {
    PendingBlock first = queue.peekFirst();
    return first != null && first.isWriteThrough() && !first.uploaded;
  }

  /**
   * Returns whether the oldest unfinished upload up to a sequence number is from memory and has
   * never failed.
   */
  boolean isPrefixAboutToGrow(long sequence) {
    for (PendingBlock block : queue) {
      if (!block.uploaded) {
        return block.sequence <= sequence && block.isWriteThrough() && !block.retried;
      }
    }
    return false;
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

  @Nullable PendingBlock find(SliceBlockId id) {
    for (PendingBlock block : queue) {
      if (block.id.equals(id)) {
        return block;
      }
    }
    return null;
  }

  /** Returns the highest file offset at which a block ends; 0 if there are none. */
  public long end() {
    return queue.stream().mapToLong(block -> block.fileEnd).max().orElse(0);
  }

  /**
   * Builds the commit request for the blocks.
   *
   * @param blocks must not be empty
   */
  public static CommitExtents.Builder commit(InodeId inode, List<PendingBlock> blocks) {
    TreeMap<Integer, ChunkExtents.Builder> byChunk = new TreeMap<>();
    List<InlineBlock> inline = new ArrayList<>();
    long end = 0;
    for (PendingBlock block : blocks) {
      if (block.extents.isEmpty()) {
        continue;
      }
      ChunkExtents.Builder chunk =
          byChunk.computeIfAbsent(block.chunk, index -> ChunkExtents.newBuilder().setIndex(index));
      block.extents.forEach(chunk::addExtents);
      end = Math.max(end, block.fileEnd);
      if (block.inline != null) {
        inline.add(block.inline);
      }
    }
    CommitExtents.Builder commit =
        CommitExtents.newBuilder()
            .setInode(inode.value())
            .setLength(end)
            .addAllInlineBlocks(inline)
            .setMtime(blocks.get(blocks.size() - 1).mtime);
    byChunk.values().forEach(commit::addChunks);
    return commit;
  }
}

package io.curvefs.client.file.writeback;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.client.file.object.SealedBlockQueue;
import io.curvefs.client.file.writeback.journal.StagedBlock;
import io.curvefs.proto.Extent;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The write-back journal's view of one file's pending blocks. Guarded by the file's lock. */
final class JournaledBlockQueue {
  private final SealedBlockQueue pending;
  private final Deque<PendingBlock> queue;

  JournaledBlockQueue(SealedBlockQueue pending) {
    this.pending = pending;
    this.queue = pending.queue;
  }

  /** Returns the write time of the oldest block. The queue must not be empty. */
  Timestamp oldestWriteTime() {
    return queue.getFirst().changed;
  }

  /** Replaces blocks in place, and removes those that map to null. */
  void replace(Map<PendingBlock, @Nullable PendingBlock> replacements) {
    List<PendingBlock> next = new ArrayList<>(queue.size());
    for (PendingBlock block : queue) {
      if (!replacements.containsKey(block)) {
        next.add(block);
      } else {
        PendingBlock other = replacements.get(block);
        if (other != null) {
          other.sequence = block.sequence;
          BlockJournalState.of(other).lastBeforeClose = BlockJournalState.of(block).lastBeforeClose;
          next.add(other);
        }
      }
    }
    queue.clear();
    queue.addAll(next);
  }

  boolean mayAppendToJournal() {
    return !pending.hasWriteThrough();
  }

  /** Whether any journaled block is not yet durable. */
  boolean hasNonDurable() {
    return hasNonDurable(pending.lastSequence());
  }

  /** Whether any journaled block up to the given turn is not yet durable. */
  boolean hasNonDurable(long turn) {
    return queue.stream()
        .anyMatch(
            block ->
                !block.isWriteThrough()
                    && !BlockJournalState.of(block).durable
                    && block.sequence <= turn);
  }

  boolean hasNoneBefore(long sequence) {
    return queue.stream()
        .noneMatch(
            block -> !block.isWriteThrough() && BlockJournalState.of(block).sequence < sequence);
  }

  /** Returns the sequence number of the last journaled block, or 0 if there is none. */
  long lastSequence() {
    return queue.stream().mapToLong(block -> BlockJournalState.of(block).sequence).max().orElse(0);
  }

  /** Records that the file was closed after the last of these blocks. */
  void close() {
    PendingBlock last = queue.peekLast();
    if (last != null) {
      BlockJournalState.of(last).lastBeforeClose = true;
    }
  }

  /** Whether the file was closed after any of these blocks. */
  boolean hasClosed() {
    return queue.stream().anyMatch(block -> BlockJournalState.of(block).lastBeforeClose);
  }

  /**
   * Returns the number of leading uploaded blocks up to the last close among them, or 0 if there is
   * no such close.
   */
  int uploadedUpToClose() {
    int count = 0;
    int closed = 0;
    for (PendingBlock block : queue) {
      if (!block.uploaded) {
        break;
      }
      count++;
      closed = BlockJournalState.of(block).lastBeforeClose ? count : closed;
    }
    return closed;
  }

  boolean isHeadQueuedForUpload() {
    PendingBlock first = queue.peekFirst();
    return first != null
        && !first.isWriteThrough()
        && !first.uploaded
        && !BlockJournalState.of(first).uploadFailed;
  }

  /**
   * Whether the oldest block is journaled and all blocks are uploaded, so that no further upload
   * will trigger a commit.
   */
  boolean isFullyUploaded() {
    return !queue.isEmpty()
        && !queue.getFirst().isWriteThrough()
        && pending.uploadedPrefix() == queue.size();
  }

  void setTimes(Timestamp mtime) {
    queue.forEach(block -> block.mtime = mtime);
  }

  /** Creates a pending block for a durable journal record. */
  static PendingBlock of(StagedBlock safe) {
    PendingBlock block =
        new PendingBlock(
            safe.id(), safe.chunk(), safe.extents(), safe.fileEnd(), safe.staged(), null);
    block.mtime = safe.mtime();
    BlockJournalState.of(block).markDurable(safe.writerId(), safe.sequence());
    return block;
  }

  /**
   * Returns the same data under a new block id, as a slice of its own.
   *
   * @param slice a slice id that was never used before
   */
  static PendingBlock renamed(PendingBlock block, long slice) {
    SliceBlockId newId = new SliceBlockId(slice, 0, block.id.length());
    List<Extent> newExtents = new ArrayList<>(block.extents.size());
    int blockStart = block.id.index() * SliceBlockId.BYTES_MAX;
    for (Extent extent : block.extents) {
      newExtents.add(
          extent.toBuilder()
              .setSlice(slice)
              .setSliceOffset(extent.getSliceOffset() - blockStart)
              .setSliceLength(block.id.length())
              .build());
    }
    PendingBlock renamed =
        new PendingBlock(newId, block.chunk, newExtents, block.fileEnd, block.changed, null);
    renamed.mtime = block.mtime;
    BlockJournalState.of(renamed)
        .markDurable(BlockJournalState.of(block).writer, BlockJournalState.of(block).sequence);
    return renamed;
  }

  /**
   * Returns the sequence range of each journal that committing these blocks completes, oldest
   * journal first.
   */
  static List<StagedBlocks> marks(List<PendingBlock> blocks) {
    Map<Long, StagedBlocks.Builder> byWriter = new LinkedHashMap<>();
    for (PendingBlock block : blocks) {
      BlockJournalState journal = BlockJournalState.of(block);
      if (journal.writer != 0 && journal.mark != 0) {
        byWriter
            .computeIfAbsent(
                journal.writer,
                writer -> StagedBlocks.newBuilder().setWriter(writer).setFirst(journal.sequence))
            .setLast(journal.mark);
      }
    }
    return byWriter.values().stream().map(StagedBlocks.Builder::build).toList();
  }
}

package io.curvefs.client.writeback;

import io.curvefs.cache.BlockId;
import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.data.PendingBlocks;
import io.curvefs.client.staging.StagedBlock;
import io.curvefs.proto.Extent;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.proto.Timestamp;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The pending blocks of one file, as the write-back journal looks at them. The file's lock guards
 * it.
 */
final class BlocksInJournal {
  private final PendingBlocks pending;
  private final Deque<PendingBlock> queue;

  BlocksInJournal(PendingBlocks pending) {
    this.pending = pending;
    this.queue = pending.queue;
  }

  /** When the first one was written; there must be one. */
  Timestamp oldest() {
    return queue.getFirst().changed;
  }

  /** Puts others into the places of some, or nothing where there is no other. */
  void replace(Map<PendingBlock, @Nullable PendingBlock> replacements) {
    List<PendingBlock> next = new ArrayList<>(queue.size());
    for (PendingBlock block : queue) {
      if (!replacements.containsKey(block)) {
        next.add(block);
      } else {
        PendingBlock other = replacements.get(block);
        if (other != null) {
          other.turn = block.turn;
          BlockInJournal.of(other).closes = BlockInJournal.of(block).closes;
          next.add(other);
        }
      }
    }
    queue.clear();
    queue.addAll(next);
  }

  /** Whether the next one may go to the journal. */
  boolean mayGoOn() {
    return !pending.hasGoingThrough();
  }

  /** Whether some are on their way into the journal. */
  boolean hasUnsafe() {
    return hasUnsafe(pending.lastTurn());
  }

  /** Whether some of those up to a turn are. */
  boolean hasUnsafe(long turn) {
    return queue.stream()
        .anyMatch(
            block -> !block.goesThrough() && !BlockInJournal.of(block).safe && block.turn <= turn);
  }

  boolean hasNoneBefore(long sequence) {
    return queue.stream()
        .noneMatch(block -> !block.goesThrough() && BlockInJournal.of(block).sequence < sequence);
  }

  /** Sequence number of the last one in the journal; 0: none is. */
  long last() {
    return queue.stream().mapToLong(block -> BlockInJournal.of(block).sequence).max().orElse(0);
  }

  /** Notes that somebody closes the file as it is with all of these. */
  void close() {
    PendingBlock last = queue.peekLast();
    if (last != null) {
      BlockInJournal.of(last).closes = true;
    }
  }

  /** Whether the file was closed behind one of these. */
  boolean hasClosed() {
    return queue.stream().anyMatch(block -> BlockInJournal.of(block).closes);
  }

  /** How many at the head are uploaded and make a file that was closed so; 0: none yet. */
  int uploadedClosed() {
    int count = 0;
    int closed = 0;
    for (PendingBlock block : queue) {
      if (!block.uploaded) {
        break;
      }
      count++;
      closed = BlockInJournal.of(block).closes ? count : closed;
    }
    return closed;
  }

  /** Whether the oldest waits for its turn to be uploaded from the journal. */
  boolean waitsForItsTurn() {
    PendingBlock first = queue.peekFirst();
    return first != null
        && !first.goesThrough()
        && !first.uploaded
        && !BlockInJournal.of(first).uploadFailed;
  }

  /** Whether something in the journal is waiting at the head, and nothing behind it will come. */
  boolean isWhollyUploaded() {
    return !queue.isEmpty()
        && !queue.getFirst().goesThrough()
        && pending.uploadedPrefix() == queue.size();
  }

  void setTimes(Timestamp mtime) {
    queue.forEach(block -> block.mtime = mtime);
  }

  /** A block that is safe in the journal. */
  static PendingBlock of(StagedBlock safe) {
    PendingBlock block =
        new PendingBlock(
            safe.id(), safe.chunk(), safe.extents(), safe.fileEnd(), safe.staged(), null);
    block.mtime = safe.mtime();
    BlockInJournal.of(block).isSafe(safe.writer(), safe.sequence());
    return block;
  }

  /**
   * The same bytes under a name that nobody has heard of, as a slice of their own.
   *
   * @param slice never used before
   */
  static PendingBlock renamed(PendingBlock block, long slice) {
    BlockId newId = new BlockId(slice, 0, block.id.length());
    List<Extent> newExtents = new ArrayList<>(block.extents.size());
    int blockStart = block.id.index() * BlockId.BYTES_MAX;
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
    BlockInJournal.of(renamed)
        .isSafe(BlockInJournal.of(block).writer, BlockInJournal.of(block).sequence);
    return renamed;
  }

  /** What of which journal is done when these are; the oldest journal comes first. */
  static List<StagedBlocks> marks(List<PendingBlock> blocks) {
    Map<Long, StagedBlocks.Builder> byWriter = new LinkedHashMap<>();
    for (PendingBlock block : blocks) {
      BlockInJournal journal = BlockInJournal.of(block);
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

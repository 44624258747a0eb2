package io.curvefs.client.file.writeback;

import io.curvefs.client.file.object.PendingBlock;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.ReadReply;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Determines from a file's metadata which blocks of an in-doubt commit were applied. */
final class CommitReconciler {
  private CommitReconciler() {}

  /** Reads the file's current metadata from its metaserver. */
  @FunctionalInterface
  interface ChunkReader {
    /** Returns the inode and the chunk, if it exists. */
    ReadReply read(int chunk) throws ErrorCodeException;
  }

  /**
   * The outcome for the blocks that were sent.
   *
   * @param committed the number of leading blocks that are committed
   * @param inDoubt the remaining blocks that must not be committed under their current ids. A
   *     commit of their slices may have been applied, or may still be, and the slices may since
   *     have been garbage-collected. A block is not in doubt if the file's watermarks show that its
   *     commit was not applied, because the watermarks also keep a delayed request from applying it
   *     twice
   */
  record CommitOutcome(int committed, List<PendingBlock> inDoubt) {}

  /**
   * Determines which blocks are committed, from the file's watermarks ({@code journal_marks}) and
   * chunks. Blocks are committed in order, so a committed block implies that all earlier ones are
   * committed.
   *
   * <p>The watermark for a block's writer gives an exact answer: at watermark 12, block 12 is
   * committed and block 13 is not. A file without any watermarks has no committed journal blocks.
   *
   * <p>A writer's watermark can also be missing because too many other journals have committed
   * since, or because an older version wrote the block. The block is then searched for in its
   * chunk. Not finding it proves nothing, because it may since have been truncated, or overwritten
   * and compacted away.
   *
   * @param areGivenUp whether the commit was rejected because {@code curvefs gc} has given up an
   *     object, so that no block that was sent can keep its id
   */
  static CommitOutcome of(List<PendingBlock> blocks, boolean areGivenUp, ChunkReader source)
      throws ErrorCodeException {
    Map<Integer, List<Extent>> extentsByChunk = new HashMap<>();
    Map<Long, Long> marks = new HashMap<>();
    boolean unmarked = false;
    Set<Long> doubtful = new HashSet<>();
    int committed = 0;
    for (int i = 0; i < blocks.size(); i++) {
      PendingBlock block = blocks.get(i);
      if (!isDecidedByMarks(block, marks, unmarked) && !extentsByChunk.containsKey(block.chunk())) {
        ReadReply reply = source.read(block.chunk());
        extentsByChunk.put(block.chunk(), extents(reply, block.chunk()));
        for (JournalMark mark : reply.getInodes(0).getJournalMarksList()) {
          marks.put(mark.getWriter(), mark.getSequence());
        }
        unmarked = marks.isEmpty();
      }
      boolean decidedByMarks = isDecidedByMarks(block, marks, unmarked);
      if (decidedByMarks
          ? block.position().sequence() <= marks.getOrDefault(block.position().writer(), 0L)
          : isReferredTo(block, extentsByChunk.getOrDefault(block.chunk(), List.of()))) {
        committed = i + 1;
      } else if ((areGivenUp || !decidedByMarks) && block.wasSent()) {
        doubtful.add(block.id().slice());
      }
    }
    return new CommitOutcome(
        committed,
        blocks.subList(committed, blocks.size()).stream()
            .filter(block -> doubtful.contains(block.id().slice()))
            .toList());
  }

  /** Returns whether the file's watermarks alone determine if the block is committed. */
  private static boolean isDecidedByMarks(
      PendingBlock block, Map<Long, Long> marks, boolean unmarked) {
    return marks.containsKey(block.position().writer())
        || (unmarked && block.position().writer() != 0);
  }

  /** Whether any of the extents references the block's data. */
  private static boolean isReferredTo(PendingBlock block, List<Extent> committed) {
    int from = block.extents().get(0).getSliceOffset();
    int to = from + block.id().length();
    for (Extent extent : committed) {
      if (extent.getSlice() == block.id().slice()
          && extent.getSliceOffset() < to
          && from < extent.getSliceOffset() + extent.getLength()) {
        return true;
      }
    }
    return false;
  }

  private static List<Extent> extents(ReadReply reply, int chunk) {
    for (IndexedChunk found : reply.getChunksList()) {
      if (found.getIndex() == chunk) {
        return found.getChunk().getExtentsList();
      }
    }
    return List.of();
  }
}

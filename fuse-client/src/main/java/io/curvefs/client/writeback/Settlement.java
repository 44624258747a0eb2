package io.curvefs.client.writeback;

import io.curvefs.client.data.PendingBlock;
import io.curvefs.client.data.SliceIds;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Extent;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.ReadReply;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Tells from a file which of the blocks that were sent to it are part of it, or have been. */
final class Settlement {
  private Settlement() {}

  /** The file as its metaserver has it now. */
  @FunctionalInterface
  interface Source {
    /** A chunk, if there is one, and the inode. */
    ReadReply ask(int chunk) throws RefusedException;
  }

  /**
   * What became of blocks that were sent.
   *
   * @param committed how many are, from the first on
   * @param inDoubt of the others, those that must not be committed under their names: a commit of
   *     their slices may have been carried out, or still be, and be garbage since. Where the file's
   *     marks say that it was not, they also refuse one that comes late
   */
  record Outcome(int committed, List<PendingBlock> inDoubt) {}

  /**
   * Asks the file's metaserver.
   *
   * @param blocks in the order of sending
   * @throws RefusedException ENOENT when the file is gone
   */
  static Outcome of(NamespaceClient namespace, InodeId inode, List<PendingBlock> blocks)
      throws RefusedException {
    Outcome outcome = of(blocks, chunk -> namespace.meta().chunks(inode, chunk, 1));
    // Also when none is committed: the file may be gone, and its length is news if some are.
    namespace.freshAttributes(inode);
    return outcome;
  }

  /**
   * Commits follow the order of the blocks, so one that is committed stands for all before it. The
   * file's mark of the block's journal says exactly whether it is; that a file has no marks at all
   * says that nothing of any journal is. Else there is none because four others have been committed
   * since, or the block is of an older build: then it is looked for in its chunk. Not found is also
   * one that was truncated away since, or hidden and compacted away.
   */
  static Outcome of(List<PendingBlock> blocks, Source source) throws RefusedException {
    Map<Integer, List<Extent>> shown = new HashMap<>();
    Map<Long, Long> marks = new HashMap<>();
    boolean unmarked = false;
    Set<Long> doubtful = new HashSet<>();
    int committed = 0;
    for (int i = 0; i < blocks.size(); i++) {
      PendingBlock block = blocks.get(i);
      if (!isTold(block, marks, unmarked) && !shown.containsKey(block.chunk)) {
        ReadReply reply = source.ask(block.chunk);
        shown.put(block.chunk, extents(reply, block.chunk));
        for (JournalMark mark : reply.getInodes(0).getJournalMarksList()) {
          marks.put(mark.getWriter(), mark.getSequence());
        }
        unmarked = marks.isEmpty();
      }
      boolean told = isTold(block, marks, unmarked);
      if (told
          ? BlockInJournal.of(block).sequence
              <= marks.getOrDefault(BlockInJournal.of(block).writer, 0L)
          : isReferredTo(block, shown.getOrDefault(block.chunk, List.of()))) {
        committed = i + 1;
      } else if (!told && block.sent) {
        doubtful.add(block.id.slice());
      }
    }
    return new Outcome(
        committed,
        blocks.subList(committed, blocks.size()).stream()
            .filter(block -> doubtful.contains(block.id.slice()))
            .toList());
  }

  /**
   * What is to be in the place of blocks: null, so nothing, for those that are committed; for those
   * in doubt the same bytes under new names.
   */
  static Map<PendingBlock, @Nullable PendingBlock> replacements(
      List<PendingBlock> blocks, Outcome outcome, SliceIds fresh) throws RefusedException {
    Map<PendingBlock, @Nullable PendingBlock> replacements = new LinkedHashMap<>();
    for (PendingBlock block : blocks.subList(0, outcome.committed())) {
      replacements.put(block, null);
    }
    for (PendingBlock block : outcome.inDoubt()) {
      replacements.put(block, BlocksInJournal.renamed(block, fresh.next().value()));
    }
    return replacements;
  }

  /** Whether the marks say of the block whether it is committed. */
  private static boolean isTold(PendingBlock block, Map<Long, Long> marks, boolean unmarked) {
    return marks.containsKey(BlockInJournal.of(block).writer)
        || (unmarked && BlockInJournal.of(block).writer != 0);
  }

  /** Whether some of the extents refer to the block's bytes. */
  private static boolean isReferredTo(PendingBlock block, List<Extent> committed) {
    int from = block.extents.get(0).getSliceOffset();
    int to = from + block.id.length();
    for (Extent extent : committed) {
      if (extent.getSlice() == block.id.slice()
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

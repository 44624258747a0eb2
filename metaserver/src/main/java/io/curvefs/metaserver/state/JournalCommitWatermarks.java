package io.curvefs.metaserver.state;

import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayList;
import java.util.List;

/**
 * Pure functions on a file's per-journal high-water marks, which record the committed blocks of
 * each mount's write-back journal. They ensure that a block is committed only once, despite lost
 * responses, mount crashes or later changes to the file.
 *
 * <p>A truncation to zero raises the mark over the blocks that it drops. So does committing a block
 * that bypassed the journal, because a failed disk may later present blocks that it never
 * acknowledged.
 *
 * <p>An inode keeps the marks of only a few writers, because a mark is needed for milliseconds or,
 * after a disk failure, until the next mount. A block whose mark was displaced, or that predates
 * writer ids, is committed a second time if its slices have since been truncated or compacted away.
 */
public final class JournalCommitWatermarks {
  /** Maximum number of journals tracked per file. The one that wrote least recently is evicted. */
  static final int MAX = 4;

  private JournalCommitWatermarks() {}

  /**
   * Returns whether a commit is stale: for some journal, its first block was already committed or
   * dropped.
   */
  public static boolean areAlreadyApplied(List<JournalMark> marks, List<StagedBlocks> staged) {
    return staged.stream()
        .anyMatch(
            blocks -> blocks.getFirst() != 0 && blocks.getFirst() <= of(marks, blocks.getWriter()));
  }

  /**
   * Returns whether a file can take a pending mark of a writer. It cannot if the writer's watermark
   * may have been displaced: the mark's commit may have overtaken it, and then nothing would end
   * it.
   */
  public static boolean acceptsPendingMark(InodeOrBuilder inode, long writer) {
    List<Long> marked = inode.getPendingList().stream().map(PendingWrite::getWriter).toList();
    boolean mayBeOvertaken =
        inode.getJournalMarksCount() == MAX
            && of(inode.getJournalMarksList(), writer) == 0
            && marked.stream().noneMatch(other -> PendingWrites.writerOfGap(other) == writer);
    return marked.contains(writer) || (marked.size() < PendingWrites.MAX && !mayBeOvertaken);
  }

  /** Records that the blocks, and all earlier ones, are committed or dropped. */
  static void raise(Inode.Builder inode, List<StagedBlocks> staged) {
    if (staged.isEmpty()) {
      return;
    }
    List<JournalMark> marks = new ArrayList<>(inode.getJournalMarksList());
    for (StagedBlocks blocks : staged) {
      long sequence = Math.max(blocks.getLast(), of(marks, blocks.getWriter()));
      marks.removeIf(mark -> mark.getWriter() == blocks.getWriter());
      marks.add(
          JournalMark.newBuilder().setWriter(blocks.getWriter()).setSequence(sequence).build());
    }
    inode
        .clearJournalMarks()
        .addAllJournalMarks(marks.subList(Math.max(0, marks.size() - MAX), marks.size()));
  }

  /** Returns the writer's mark, or 0 if it has none. */
  private static long of(List<JournalMark> marks, long writer) {
    for (JournalMark mark : marks) {
      if (mark.getWriter() == writer) {
        return mark.getSequence();
      }
    }
    return 0;
  }
}

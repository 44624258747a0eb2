package io.curvefs.metaserver.state;

import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.JournalMark;
import io.curvefs.proto.MarkPending;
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
 * <p>An inode keeps the marks of {@link PendingWrites#MAX} writers, and evicts the one that wrote
 * least recently. {@link WriteHistory} keeps that writer's blocks from undoing later changes.
 */
public final class JournalCommitWatermarks {
  /** The most watermarks, and the most pending marks, of a file before format version 10. */
  static final int FORMAT_9_MAX = 4;

  /** How often other writers may come between the uncommitted fsyncs of one. */
  private static final int STEPS_MAX = 16;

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
   * it. Nor may a mark move the blocks of an ended session past the changes of others.
   */
  public static boolean acceptsPendingMark(InodeOrBuilder inode, MarkPending mark) {
    long writer = mark.getWrite().getWriter();
    List<Long> marked = inode.getPendingList().stream().map(PendingWrite::getWriter).toList();
    if (mark.getOrdered()
        && mark.hasCheckedVersion()
        && (mark.getCheckedVersion() != inode.getDataVersion()
            || marked.stream().anyMatch(other -> other != writer))) {
      return false;
    }
    if (marked.contains(writer)) {
      return mark.getWrite().getAppended()
          || inode.getPending(marked.indexOf(writer)).getStepsCount() < STEPS_MAX;
    }
    int max = mark.getOrdered() ? PendingWrites.MAX : writersMax(inode);
    boolean mayBeOvertaken =
        inode.getJournalMarksCount() == max
            && of(inode.getJournalMarksList(), writer) == 0
            && marked.stream().noneMatch(other -> PendingWrites.writerOfGap(other) == writer);
    return marked.size() < max && !mayBeOvertaken;
  }

  private static int writersMax(InodeOrBuilder inode) {
    return inode.hasHistory() ? PendingWrites.MAX : FORMAT_9_MAX;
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
        .addAllJournalMarks(
            marks.subList(Math.max(0, marks.size() - writersMax(inode)), marks.size()));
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

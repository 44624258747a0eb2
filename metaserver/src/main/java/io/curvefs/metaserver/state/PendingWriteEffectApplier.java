package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.AppendedBlock;
import io.curvefs.proto.DiscardPending;
import io.curvefs.proto.Inode;
import io.curvefs.proto.MarkPending;
import io.curvefs.proto.MarkStep;
import io.curvefs.proto.PendingAge;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.StagedBlocks;
import io.curvefs.slice.PendingWrites;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;

/**
 * Sets and ends pending marks, together with their index.
 *
 * <p>Invariants: a mark's sequence is above its writer's watermark, and its age is no later than
 * the entry that first covered any of its uncommitted blocks.
 */
record PendingWriteEffectApplier(WriteSet rows, int fileSystem, InodeRowUpdater inodes) {
  void mark(MarkPending mark) throws StalePlanException {
    Inode.Builder inode = inodes.existing(mark.getInode());
    PendingWrite write = mark.getWrite();
    if (write.getSequence() <= PendingWrites.watermark(inode, write.getWriter())) {
      return;
    }
    PendingAge now = write.getAge().toBuilder().setIndex(inodes.logIndex()).build();
    List<PendingWrite> marks = new ArrayList<>(inode.getPendingList());
    int at = marks.stream().map(PendingWrite::getWriter).toList().indexOf(write.getWriter());
    PendingWrite before = at < 0 ? PendingWrite.getDefaultInstance() : marks.get(at);
    if (write.getSequence() <= before.getSequence()) {
      return;
    }
    if (!JournalCommitWatermarks.acceptsPendingMark(inode, mark)) {
      throw StalePlanException.conflict("the file cannot take the mark");
    }
    long versionBefore = inode.getDataVersion();
    inodes.advanceDataVersion(inode); // other hosts' cached pages and lengths are now outdated
    if (mark.getOrdered() || inode.hasHistory()) {
      WriteHistory.start(inode);
      write =
          write.toBuilder()
              // Appends overwrite nothing, so their order with other changes does not matter.
              .addAllSteps(write.getAppended() ? List.of() : earlierSteps(before, versionBefore))
              .addSteps(
                  MarkStep.newBuilder()
                      .setSequence(write.getSequence())
                      .setVersion(inode.getDataVersion()))
              .build();
    }
    write = withAppends(write, before, mark.getAppendsList(), inode);
    if (at < 0) {
      marks.add(write.toBuilder().setAge(now).build());
    } else {
      marks.set(at, advanced(before, write, now));
    }
    replace(inode, marks);
    InodeRowUpdater.clearCapability(inode);
    inode.setMtime(mark.hasMtime() ? mark.getMtime() : inodes.time());
    inodes.writeChanged(
        inode,
        mark.hasChanged()
            ? InodeRowUpdater.later(inode.getCtime(), mark.getChanged())
            : inodes.time());
  }

  /** Adds the appends that neither the writer's earlier mark nor a commit has covered. */
  private static PendingWrite withAppends(
      PendingWrite write, PendingWrite before, List<AppendedBlock> appends, Inode.Builder inode) {
    long covered =
        Math.max(before.getSequence(), PendingWrites.watermark(inode, write.getWriter()));
    long added =
        appends.stream()
            .filter(block -> block.getSequence() > covered)
            .mapToLong(AppendedBlock::getBytes)
            .sum();
    // A mark from before format version 13 has no count to add to.
    return added > 0 && before.getAppended() && before.getAppendedBytes() == 0
        ? write.toBuilder()
            .setLength(Math.max(write.getLength(), PendingWrites.visibleLength(inode) + added))
            .build()
        : write.toBuilder()
            .setAppendedBytes(before.getAppendedBytes() + added)
            .setHasAppended(before.getAppendedBytes() > 0 || !appends.isEmpty())
            .build();
  }

  /** Returns the steps that another change has followed. The next step absorbs any other. */
  private static List<MarkStep> earlierSteps(PendingWrite mark, long version) {
    return mark.getStepsCount() == 0 && mark.getSequence() != 0
        ? List.of(MarkStep.newBuilder().setSequence(mark.getSequence()).build())
        : mark.getStepsList().stream().filter(step -> step.getVersion() != version).toList();
  }

  /**
   * Moves a step that was the file's latest change past its own writer's commit, so that a sole
   * writer needs only one.
   */
  static void keepLatest(Inode.Builder inode, List<StagedBlocks> committed, long versionBefore) {
    for (int i = 0; i < inode.getPendingCount(); i++) {
      PendingWrite mark = inode.getPending(i);
      int last = mark.getStepsCount() - 1;
      if (last >= 0
          && mark.getSteps(last).getVersion() == versionBefore
          && committed.stream().allMatch(blocks -> blocks.getWriter() == mark.getWriter())) {
        inode.getPendingBuilder(i).getStepsBuilder(last).setVersion(inode.getDataVersion());
      }
    }
  }

  private static PendingWrite advanced(PendingWrite before, PendingWrite write, PendingAge now) {
    boolean hasNext = before.getNextAfter() != 0;
    return write.toBuilder()
        .setAge(before.getAge())
        .setNextAfter(hasNext ? before.getNextAfter() : before.getSequence())
        .setNextAge(hasNext ? before.getNextAge() : now)
        .build();
  }

  void discard(DiscardPending discard) throws StalePlanException {
    Inode.Builder inode = inodes.existing(discard.getInode());
    int before = inode.getPendingCount();
    drop(inode, write -> discard.getWritersList().contains(write.getWriter()));
    if (inode.getPendingCount() < before) {
      inodes.advanceDataVersion(inode);
      inodes.writeChanged(inode);
    }
  }

  /** Ends marks, so that their blocks are never committed. The caller must write the row. */
  void drop(Inode.Builder inode, Predicate<PendingWrite> which) {
    List<PendingWrite> dropped = inode.getPendingList().stream().filter(which).toList();
    if (dropped.isEmpty()) {
      return;
    }
    replace(inode, inode.getPendingList().stream().filter(which.negate()).toList());
    JournalCommitWatermarks.raise(
        inode,
        dropped.stream()
            .filter(write -> PendingWrites.committer(write) != 0)
            .map(
                write ->
                    StagedBlocks.newBuilder()
                        .setWriter(PendingWrites.committer(write))
                        .setLast(write.getSequence())
                        .build())
            .toList());
  }

  /** Whether marks cover all these blocks, so that the file already has their times. */
  static boolean cover(Inode.Builder inode, List<StagedBlocks> staged) {
    return !staged.isEmpty()
        && staged.stream()
            .allMatch(
                blocks ->
                    inode.getPendingList().stream()
                        .anyMatch(
                            write ->
                                write.getWriter() == blocks.getWriter()
                                    && write.getSequence() >= blocks.getLast()));
  }

  /**
   * Raises the watermarks over blocks that are committed or dropped, and ends or ages the marks
   * that they reach. The caller must write the row.
   */
  void settle(Inode.Builder inode, List<StagedBlocks> staged) {
    if (inode.getPendingCount() > 0) {
      List<PendingWrite> left = new ArrayList<>();
      for (PendingWrite write : inode.getPendingList()) {
        StagedBlocks done =
            staged.stream()
                .filter(blocks -> blocks.getWriter() == PendingWrites.committer(write))
                .max(Comparator.comparingLong(StagedBlocks::getLast))
                .orElse(StagedBlocks.getDefaultInstance());
        if (done.getLast() < write.getSequence()) {
          left.add(aged(write, done));
        }
      }
      replace(inode, left);
    }
    JournalCommitWatermarks.raise(inode, staged);
  }

  private static PendingWrite aged(PendingWrite write, StagedBlocks settled) {
    long done = settled.getLast();
    if (done == 0) {
      return write;
    }
    PendingWrite.Builder left = write.toBuilder().clearSteps();
    left.setAppendedBytes(Math.max(0, write.getAppendedBytes() - settled.getAppendedBytes()));
    write.getStepsList().stream().filter(step -> step.getSequence() > done).forEach(left::addSteps);
    if (write.getNextAfter() != 0 && done >= write.getNextAfter()) {
      left.setAge(write.getNextAge()).clearNextAfter().clearNextAge();
    }
    return left.build();
  }

  private void replace(Inode.Builder inode, List<PendingWrite> marks) {
    PendingWriteRows.remove(rows, fileSystem, inode);
    inode.clearPending().addAllPending(marks);
    PendingWriteRows.add(rows, fileSystem, inode);
  }
}

package io.curvefs.client.volume;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.space.VolumeLayout;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Committed blocks of one file that were written to since its last commit. Another mount may have
 * freed some meanwhile: what was written to these is lost. Guarded by the file's order.
 */
final class Overwritten {
  private static final int BLOCK = VolumeLayout.BLOCK_BYTES;

  private final InodeId inode;
  private final KnownBlocks committed;
  private final Runs runs = new Runs();

  /** The version of the file that the first were found in; null: there are none. */
  private KnownBlocks.@Nullable Version foundIn;

  /** The greatest length that the file had when one was written to. */
  private long longest;

  Overwritten(InodeId inode, KnownBlocks committed) {
    this.inode = inode;
    this.committed = committed;
  }

  /**
   * Of a block that was written to in two places the first counts: what is there is to be found.
   */
  void add(List<Run> more, KnownBlocks.Version in) {
    for (Run run : more) {
      for (Run part : runs.within(run.fileBlock(), run.end())) {
        if (part.isHole()) {
          runs.put(run.part(part.fileBlock(), part.end()));
        }
      }
    }
    if (foundIn == null && !runs.isEmpty()) {
      foundIn = in;
    }
    longest = more.isEmpty() ? longest : Math.max(longest, in.length());
    if (covers(in.length() / BLOCK)) {
      committed.writtenOverEnd(in.length());
    }
  }

  /** What was written to these blocks is where the file has them now. */
  void writtenAgain(List<Doubtful> blocks) {
    blocks.forEach(block -> runs.put(block.place));
  }

  boolean covers(long block) {
    return runs.covers(block);
  }

  void clear() {
    runs.clear();
    foundIn = null;
    longest = 0;
  }

  /**
   * A block that was written to, and may lack that now.
   *
   * @param place where the file has it
   * @param behind bytes of it that are right: another mount has written to the same place
   */
  record Doubtful(Run place, int behind) {}

  /**
   * Looks whether all of them are the file's in a version, too.
   *
   * @param ends what can be written again. Other mounts put copies in the place of such blocks, or
   *     zeros behind the end that they know
   * @return those of these; null: look at the next version
   * @throws RefusedException EIO when another mount has freed some
   */
  @Nullable List<Doubtful> doubtful(KnownBlocks.Version now, EndBlocks ends) throws IOException {
    KnownBlocks.Version then = foundIn;
    if (then == null || then.dataVersion() == now.dataVersion()) {
      return List.of();
    }
    boolean exposed =
        now.length() < longest && now.length() % BLOCK != 0 && covers(now.length() / BLOCK);
    List<Doubtful> doubtful = new ArrayList<>();
    for (Run run : cutOut(ends.blocks())) {
      KnownBlocks.Located located = committed.locate(run.fileBlock(), run.end());
      if (!located.of().equals(now)) {
        return null;
      }
      Run found = located.runs().get(0);
      boolean same = Runs.of(located.runs()).all().equals(List.of(run));
      boolean isKept = ends.has(run.fileBlock()) && !found.isHole();
      if (exposed || !(same || isKept)) {
        throw new RefusedException(
            Refusal.EIO,
            "inode "
                + inode
                + " was truncated or replaced by another client while this mount was writing it");
      }
      if (isKept) {
        long behind = same ? then.length() - found.fileBlock() * BLOCK : 0;
        doubtful.add(new Doubtful(found, (int) Math.max(0, Math.min(BLOCK, behind))));
      }
    }
    return doubtful;
  }

  /** All runs, with those blocks as runs of their own. */
  private List<Run> cutOut(Set<Long> blocks) {
    List<Run> cut = new ArrayList<>();
    for (Run run : runs.all()) {
      long at = run.fileBlock();
      for (long block : new TreeSet<>(blocks).subSet(at, run.end())) {
        if (at < block) {
          cut.add(run.part(at, block));
        }
        cut.add(run.part(block, block + 1));
        at = block + 1;
      }
      if (at < run.end()) {
        cut.add(run.part(at, run.end()));
      }
    }
    return cut;
  }
}

package io.curvefs.slice;

import io.curvefs.proto.BlockOrigin;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Extent;
import io.curvefs.proto.FileHistory;
import io.curvefs.proto.InodeOrBuilder;
import io.curvefs.proto.MarkStep;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.WrittenRange;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;

/**
 * Orders journaled blocks, which may be committed after any delay, with the other changes of their
 * file. Each change takes effect at a data version:
 *
 * <ul>
 *   <li>a marked block at that of its first mark, which is its fsync or close;
 *   <li>an unmarked block whose session or process has ended at the last one that its mount knew,
 *       because any later change may have followed the write;
 *   <li>all others at that of their own log entry.
 * </ul>
 *
 * <p>Invariant: no block is committed over a later change of another writer. The metaserver rejects
 * such a commit, and the mount cuts its blocks with the same pure functions.
 */
public final class WriteOrder {
  /** The version of a block that takes effect with its commit. */
  public static final long AT_COMMIT = Long.MAX_VALUE;

  private WriteOrder() {}

  /** Returns the origin as it counts for a request of a session. */
  public static BlockOrigin inSession(BlockOrigin block, int session) {
    return session != 0 && block.getSession() == session
        ? block.toBuilder().clearKnownVersion().build()
        : block;
  }

  /** Returns when an uncommitted block takes effect; see {@link #inSession}. */
  public static long version(InodeOrBuilder file, BlockOrigin block) {
    return markedAt(file, block)
        .orElse(block.hasKnownVersion() ? block.getKnownVersion() : AT_COMMIT);
  }

  /**
   * Returns the version of a block's first mark, which is 0 if it precedes all recorded changes.
   */
  public static OptionalLong markedAt(InodeOrBuilder file, BlockOrigin block) {
    for (PendingWrite mark : file.getPendingList()) {
      if (block.getWriter() != 0
          && PendingWrites.committer(mark) == block.getWriter()
          && mark.getSequence() >= block.getSequence()) {
        return OptionalLong.of(
            mark.getStepsList().stream()
                .filter(step -> step.getSequence() >= block.getSequence())
                .mapToLong(MarkStep::getVersion)
                .findFirst()
                .orElse(0));
      }
    }
    return OptionalLong.empty();
  }

  /** Returns, as holes, the ranges of a chunk that others have changed after a block. */
  public static List<Extent> changedAfter(
      InodeOrBuilder file, int index, Chunk chunk, BlockOrigin block) {
    long version = version(file, block);
    List<Extent> holes = new ArrayList<>();
    for (FileHistory.Truncation truncation : file.getHistory().getTruncationsList()) {
      long kept = Math.max(0, truncation.getLength() - (long) index * ChunkLayout.CHUNK_BYTES);
      if (truncation.getVersion() > version && kept < ChunkLayout.CHUNK_BYTES) {
        holes.add(hole((int) kept, ChunkLayout.CHUNK_BYTES));
      }
    }
    for (WrittenRange range : chunk.getWritesList()) {
      boolean isOwn = range.getWriter() != 0 && range.getWriter() == block.getWriter();
      if (range.getVersion() > version && !isOwn) {
        holes.add(hole(range.getBegin(), range.getEnd()));
      }
    }
    return holes;
  }

  /**
   * Whether the file was truncated after an unmarked block of an ended session or process. That is
   * the only conflict of a live writer's appends: the rest of an interrupted save must not extend a
   * newer one.
   */
  public static boolean isTruncatedAfter(InodeOrBuilder file, BlockOrigin block) {
    long version = markedAt(file, block).isPresent() ? AT_COMMIT : version(file, block);
    return file.getHistory().getTruncationsList().stream()
        .anyMatch(truncation -> truncation.getVersion() > version);
  }

  /** Whether another writer has set a mark after a block. */
  public static boolean isMarkedAfter(InodeOrBuilder file, BlockOrigin block) {
    return file.getPendingList().stream()
        .filter(mark -> PendingWrites.committer(mark) != block.getWriter())
        .flatMap(mark -> mark.getStepsList().stream())
        .anyMatch(step -> step.getVersion() > version(file, block));
  }

  /** Whether a writer has a mark that anything but its own commits has followed. */
  public static boolean isMarkOvertaken(InodeOrBuilder file, long writer) {
    return file.getPendingList().stream()
        .filter(mark -> mark.getWriter() == writer && mark.getStepsCount() > 0)
        .anyMatch(
            mark -> mark.getSteps(mark.getStepsCount() - 1).getVersion() != file.getDataVersion());
  }

  /** Returns the parts of a block's extents, which are in file order, outside the holes. */
  public static List<Extent> without(List<Extent> extents, List<Extent> holes) {
    if (holes.isEmpty() || extents.isEmpty()) {
      return extents;
    }
    List<Extent> both = new ArrayList<>(extents);
    both.addAll(holes);
    Extent last = extents.get(extents.size() - 1);
    return VisibleExtents.inRange(
        both, extents.get(0).getChunkOffset(), last.getChunkOffset() + last.getLength());
  }

  public static boolean overlap(List<Extent> extents, List<Extent> holes) {
    return !without(extents, holes).equals(extents);
  }

  private static Extent hole(int begin, int end) {
    return Extent.newBuilder().setChunkOffset(begin).setLength(end - begin).build();
  }
}

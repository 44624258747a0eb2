package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.ChunkExtents;
import io.curvefs.proto.ExpectedExtents;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PendingWrite;
import io.curvefs.proto.ServedSpans;
import io.curvefs.slice.FileSpans;
import io.curvefs.slice.PendingWrites;
import io.curvefs.slice.VisibleExtents;
import java.util.List;

/**
 * Checks that the data which a commit or mark may repeat is still the file's. The plan must then
 * require the file's data version.
 */
final class ServedDataChecks {
  private ServedDataChecks() {}

  /** Fails with OVERWRITTEN if the mount must merge its commit with another's change. */
  static void requireExpected(ExpectedExtents expected, Inode file, MutationPlanningContext context)
      throws ErrorCodeException {
    boolean mayLackMarks =
        expected.hasServed() && !otherMarks(expected.getServed(), file).isEmpty();
    if ((expected.getVersion() == file.getDataVersion() && !mayLackMarks)
        || (expected.hasServed() && areUntouched(expected.getServed(), file, context))) {
      return;
    }
    if (expected.getIncomplete() || mayLackMarks) {
      throw new ErrorCodeException(ErrorCode.OVERWRITTEN);
    }
    for (ChunkExtents extents : expected.getChunksList()) {
      Chunk chunk = context.chunk(file, extents.getIndex());
      VisibleExtents visible =
          VisibleExtents.of(chunk == null ? List.of() : chunk.getExtentsList());
      for (Extent extent : extents.getExtentsList()) {
        CommitObjectDataOperation.check(extent);
        if (!visible.shows(extent)) {
          throw new ErrorCodeException(ErrorCode.OVERWRITTEN);
        }
      }
    }
  }

  /** The extents of a data version lack the data of its marks, so those count as later changes. */
  static boolean areUntouched(ServedSpans served, Inode file, MutationPlanningContext context)
      throws ErrorCodeException {
    OperationChecks.requireAtMost(FileSpans.SPANS_MAX, served.getSpansCount(), "ranges");
    OperationChecks.requireAtMost(PendingWrites.MAX, served.getIgnoredWritersCount(), "writers");
    long since = served.getVersion();
    for (PendingWrite mark : otherMarks(served, file)) {
      // The first step is no bound, because it moves on with each change of a sole writer.
      long prior = mark.getAge().getPriorVersion();
      since = Math.min(since, prior == 0 || mark.getStepsCount() == 0 ? -1 : prior);
    }
    return since >= 0 && context.isUntouched(file, since, served.getSpansList());
  }

  /** Omits appends, whose commit places them after all other data. */
  private static List<PendingWrite> otherMarks(ServedSpans served, Inode file) {
    return file.getPendingList().stream()
        .filter(mark -> !mark.getAppended())
        .filter(mark -> !served.getIgnoredWritersList().contains(mark.getWriter()))
        .toList();
  }
}

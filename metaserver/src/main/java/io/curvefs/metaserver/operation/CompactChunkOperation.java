package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.NamespaceRows;
import io.curvefs.proto.Chunk;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Extent;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReplaceExtents;
import io.curvefs.slice.SmallHoles;
import io.curvefs.slice.VisibleExtents;
import java.util.ArrayList;
import java.util.List;

/**
 * Replaces a chunk's extents with new objects that a session has written with the same data. The
 * file's timestamps and versions do not change, and extents committed since the chunk was read
 * still take precedence.
 */
public final class CompactChunkOperation {
  private CompactChunkOperation() {}

  /**
   * Checks the effect's precondition up front. Otherwise a request that fails it would be replanned
   * indefinitely.
   */
  public static void requireUnchanged(ReplaceExtents replace, NamespaceRows namespace)
      throws ErrorCodeException {
    Inode inode = namespace.inode(OperationChecks.id(replace.getInode()));
    if (inode == null) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    Chunk chunk = namespace.chunk(inode, replace.getIndex());
    int read = replace.getBeforeCount();
    if (chunk == null
        || chunk.getExtentsCount() < read
        || !chunk.getExtentsList().subList(0, read).equals(replace.getBeforeList())) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
  }

  static MutationPlan plan(ReplaceExtents replace, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(replace.getInode());
    OperationChecks.requireFileInBucket(context, id);
    if (replace.hasAnnounced() || replace.getReservation() != 0) {
      throw new ErrorCodeException(ErrorCode.EINVAL, "only a group's leader announces slices");
    }
    for (Extent extent : replace.getAfterList()) {
      CommitObjectDataOperation.check(extent);
    }
    List<Extent> before = VisibleExtents.of(replace.getBeforeList()).flattened();
    List<Integer> after = ranges(VisibleExtents.of(replace.getAfterList()).flattened());
    if (!after.equals(ranges(before)) && !after.equals(ranges(SmallHoles.filled(before)))) {
      throw new ErrorCodeException(
          ErrorCode.EINVAL,
          "a compaction must leave data and holes where they are, or fill all small holes");
    }
    InlineBlockChecks.check(replace.getInlineBlocksList(), List.of(replace.getAfterList()));
    return MutationPlan.of(id, Effect.newBuilder().setReplaceExtents(replace));
  }

  /** Returns the alternating start and end offsets of the ranges that hold data. */
  private static List<Integer> ranges(List<Extent> visible) {
    List<Integer> bounds = new ArrayList<>();
    for (Extent piece : visible) {
      int last = bounds.size() - 1;
      if (last >= 0 && bounds.get(last) == piece.getChunkOffset()) {
        bounds.remove(last);
      } else {
        bounds.add(piece.getChunkOffset());
      }
      bounds.add(piece.getChunkOffset() + piece.getLength());
    }
    return bounds;
  }
}

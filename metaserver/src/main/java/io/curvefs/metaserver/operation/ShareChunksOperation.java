package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.StatusException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ShareChunks;

/**
 * The first step of copy_file_range(2): marks the objects of some chunks as shared with other
 * files.
 */
final class ShareChunksOperation {
  private static final int CHUNKS_MAX = 64;

  private ShareChunksOperation() {}

  static MutationPlan plan(ShareChunks share, PlanningContext context)
      throws StatusException, CannotPlanYetException {
    InodeId id = OperationChecks.id(share.getInode());
    OperationChecks.requireFileInBucket(context, id);
    if (share.getIndexesCount() > CHUNKS_MAX) {
      throw new StatusException(ErrorCode.BAD_REQUEST, "more than " + CHUNKS_MAX + " chunks");
    }
    return MutationPlan.of(id, Effect.newBuilder().setShareChunks(share));
  }
}

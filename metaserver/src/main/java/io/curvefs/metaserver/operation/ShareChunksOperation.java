package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ShareChunks;
import io.curvefs.proto.ShareFiles;

/**
 * The first step of copy_file_range(2): marks the objects of some chunks as shared with other
 * files.
 */
final class ShareChunksOperation {
  private static final int CHUNKS_MAX = 64;

  private ShareChunksOperation() {}

  static MutationPlan plan(ShareChunks share, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(share.getInode());
    OperationChecks.requireFileInBucket(context, id);
    return MutationPlan.of(id, effect(share.toBuilder().clearIfExists().build(), context));
  }

  /** Plans the first step of cloning a batch of files. */
  static MutationPlan plan(ShareFiles share, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    if (context.volumes() != null) {
      throw new ErrorCodeException(ErrorCode.EOPNOTSUPP);
    }
    CreateBatchOperation.requireBatchSize(share.getFilesCount());
    MutationPlan.Builder plan = MutationPlan.builder();
    for (ShareChunks file : share.getFilesList()) {
      InodeId id = OperationChecks.id(file.getInode());
      OperationChecks.requireLocal(context, id);
      plan.step(id, effect(file.toBuilder().setIfExists(true).build(), context));
    }
    return plan.build();
  }

  private static Effect.Builder effect(ShareChunks share, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireAtMost(CHUNKS_MAX, share.getIndexesCount(), "chunks");
    if (!share.getDespitePending() && context.mayHavePendingWrites()) {
      PendingWriteOperation.requireUploaded(context.inode(new InodeId(share.getInode())));
    }
    return Effect.newBuilder().setShareChunks(share);
  }
}

package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Promise;
import io.curvefs.slice.ChunkLayout;

/** fallocate(2) for a file whose data is in the object store. */
final class FallocateOperation {
  private FallocateOperation() {}

  static MutationPlan plan(Promise promise, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(promise.getInode());
    OperationChecks.requireFileInBucket(context, id);
    FileSpan span = promise.getSpan();
    if (span.getBegin() < 0
        || span.getEnd() <= span.getBegin()
        || promise.getKind() == Promise.Kind.UNRECOGNIZED) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (span.getEnd() > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    return MutationPlan.of(id, Effect.newBuilder().setPromise(promise));
  }
}

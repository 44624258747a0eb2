package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Preallocate;
import io.curvefs.slice.ChunkLayout;

/** fallocate(2) for a file whose data is in the object store. */
final class FallocateOperation {
  private FallocateOperation() {}

  static MutationPlan plan(Preallocate preallocate, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(preallocate.getInode());
    OperationChecks.requireFileInBucket(context, id);
    FileSpan span = preallocate.getSpan();
    if (span.getBegin() < 0
        || span.getEnd() <= span.getBegin()
        || preallocate.getKind() == Preallocate.Kind.UNRECOGNIZED) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    if (span.getEnd() > ChunkLayout.FILE_BYTES_MAX) {
      throw new ErrorCodeException(ErrorCode.EFBIG);
    }
    return MutationPlan.of(id, Effect.newBuilder().setPreallocate(preallocate));
  }
}

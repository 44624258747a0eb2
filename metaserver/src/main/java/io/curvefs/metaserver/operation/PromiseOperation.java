package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileSpan;
import io.curvefs.proto.Promise;
import io.curvefs.slice.Layout;

/** fallocate(2) for a file whose data is in the object store. */
final class PromiseOperation {
  private PromiseOperation() {}

  static Plan plan(Promise promise, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(promise.getInode());
    Checks.fileInBucket(surroundings, id);
    FileSpan span = promise.getSpan();
    if (span.getBegin() < 0
        || span.getEnd() <= span.getBegin()
        || promise.getKind() == Promise.Kind.UNRECOGNIZED) {
      throw new RefusedException(Refusal.EINVAL);
    }
    if (span.getEnd() > Layout.FILE_BYTES_MAX) {
      throw new RefusedException(Refusal.EFBIG);
    }
    return Plan.of(id, Effect.newBuilder().setPromise(promise));
  }
}

package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EndWriteIntents;
import io.curvefs.proto.WriteIntent;

/** Declares the volume blocks that a client may write, and ends such declarations. */
final class WriteIntentOperation {
  private static final int RANGES_MAX = 65_536;

  private WriteIntentOperation() {}

  static MutationPlan plan(WriteIntent intent, MutationPlanningContext context)
      throws ErrorCodeException {
    OperationChecks.volumes(context);
    OperationChecks.requireAtMost(RANGES_MAX, intent.getRangesCount(), "ranges");
    for (var range : intent.getRangesList()) {
      OperationChecks.blocks(range.getAddress(), range.getCount());
    }
    return MutationPlan.builder()
        .step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setPutWriteIntent(intent))
        .build();
  }

  static MutationPlan plan(EndWriteIntents end, MutationPlanningContext context)
      throws ErrorCodeException {
    OperationChecks.volumes(context);
    return MutationPlan.builder()
        .step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setEndWriteIntents(end))
        .build();
  }
}

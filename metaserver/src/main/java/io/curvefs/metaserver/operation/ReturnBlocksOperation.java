package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.BlockRange;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ReturnBlocks;

/** Returns reserved blocks that a client no longer needs. */
final class ReturnBlocksOperation {
  private static final int RANGES_MAX = 65_536;

  private ReturnBlocksOperation() {}

  static MutationPlan plan(ReturnBlocks giveBack, MutationPlanningContext context)
      throws ErrorCodeException {
    OperationChecks.volumes(context);
    OperationChecks.requireAtMost(RANGES_MAX, giveBack.getRangesCount(), "ranges");
    for (BlockRange range : giveBack.getRangesList()) {
      OperationChecks.blocks(range.getAddress(), range.getCount());
    }
    return MutationPlan.builder()
        .step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setReturnBlocks(giveBack))
        .build();
  }
}

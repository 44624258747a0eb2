package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.space.AllocationRequest;
import io.curvefs.metaserver.state.BlockRangeProtoConverter;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Reserve;
import io.curvefs.proto.ReserveBlocks;
import io.curvefs.proto.VolumeStorage;
import io.curvefs.proto.WriteIntent;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import java.util.List;
import java.util.stream.Stream;

/**
 * Reserves volume blocks for data that a client is about to write, as write(2) requires on volumes.
 * Also reserves blocks for moving a file's existing data; then the file must not be open, and the
 * goal is fewer ranges.
 */
final class ReserveBlocksOperation {
  /** 1 GiB. */
  private static final int BLOCKS_MAX = 1 << 18;

  private static final int RANGES_MAX = 1024;

  private ReserveBlocksOperation() {}

  static MutationPlan plan(Reserve reserve, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    VolumeStorage volumes = OperationChecks.volumes(context);
    InodeId id = OperationChecks.id(reserve.getInode());
    Inode file = OperationChecks.requireFileOnVolumes(context, id);
    if (reserve.getMoving()) {
      OperationChecks.requireClosed(context, id);
    }
    String poolSet =
        Stream.of(reserve.getPoolSet(), file.getPoolSet(), volumes.getPoolSet())
            .filter(name -> !name.isEmpty())
            .findFirst()
            .orElse("");
    if (volumes.getVolumesList().stream()
        .noneMatch(volume -> volume.getPoolSet().equals(poolSet))) {
      throw new ErrorCodeException(ErrorCode.ENOSPC, "no volume is in pool set '" + poolSet + "'");
    }
    List<BlockRange> taken =
        context.takeBlocks(
            poolSet, VolumeSet.of(reserve.getVolumesList()), allocationRequest(reserve));
    ReserveBlocks.Builder effect = ReserveBlocks.newBuilder();
    taken.forEach(range -> effect.addRanges(BlockRangeProtoConverter.message(range)));
    MutationPlan.Builder plan =
        MutationPlan.builder()
            .step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setReserveBlocks(effect));
    if (reserve.hasIntent()) {
      WriteIntent.Builder intent =
          reserve.getIntent().toBuilder().clearRanges().addAllRanges(effect.getRangesList());
      plan.step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setPutWriteIntent(intent));
    }
    return plan.build();
  }

  private static AllocationRequest allocationRequest(Reserve reserve) throws ErrorCodeException {
    if (reserve.getBlocksMin() <= 0
        || reserve.getBlocks() < reserve.getBlocksMin()
        || reserve.getBlocks() > BLOCKS_MAX
        || reserve.getRangesMax() < 0) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "1 to " + BLOCKS_MAX + " blocks at once, no less than needed");
    }
    if (reserve.getAfterAddress() != 0) {
      OperationChecks.blocks(reserve.getAfterAddress(), 1);
    }
    int ranges = reserve.getRangesMax() == 0 ? RANGES_MAX : reserve.getRangesMax();
    return new AllocationRequest(
        reserve.getBlocks(),
        reserve.getBlocksMin(),
        reserve.getAfterAddress(),
        Math.min(ranges, RANGES_MAX),
        reserve.getMoving(),
        AllocationRequest.runBlocksOf(reserve));
  }
}

package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.PendingTruncations;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PunchHole;
import io.curvefs.slice.ChunkLayout;
import io.curvefs.space.VolumeLayout;

/** fallocate(2) with FALLOC_FL_PUNCH_HOLE, for whole blocks. The client handles partial blocks. */
final class PunchHoleOperation {
  private static final long BLOCKS_MAX = ChunkLayout.FILE_BYTES_MAX / VolumeLayout.BLOCK_BYTES;

  private PunchHoleOperation() {}

  static MutationPlan plan(PunchHole punch, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId id = OperationChecks.id(punch.getInode());
    Inode inode = OperationChecks.requireFileOnVolumes(context, id);
    if (punch.hasBasedOn() && punch.getBasedOn() != inode.getDataVersion()) {
      throw new ErrorCodeException(ErrorCode.CHANGED);
    }
    OperationChecks.requireTruncationSlot(inode);
    if (punch.getFirstBlock() < 0
        || punch.getCount() <= 0
        || punch.getFirstBlock() >= BLOCKS_MAX
        || punch.getCount() > BLOCKS_MAX - punch.getFirstBlock()) {
      throw new ErrorCodeException(ErrorCode.EINVAL);
    }
    PunchHole.Builder bounded =
        punch.toBuilder().setExtentsMax(PendingTruncations.EXTENTS_PER_STEP);
    return MutationPlan.of(id, Effect.newBuilder().setPunchHole(bounded));
  }
}

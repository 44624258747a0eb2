package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.partition.Cuts;
import io.curvefs.proto.Effect;
import io.curvefs.proto.Inode;
import io.curvefs.proto.PunchHole;
import io.curvefs.slice.Layout;
import io.curvefs.space.VolumeLayout;

/** fallocate(2) with FALLOC_FL_PUNCH_HOLE, for whole blocks. The client handles partial blocks. */
final class PunchHoleOperation {
  private static final long BLOCKS_MAX = Layout.FILE_BYTES_MAX / VolumeLayout.BLOCK_BYTES;

  private PunchHoleOperation() {}

  static Plan plan(PunchHole punch, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(punch.getInode());
    Inode inode = Checks.fileOnVolumes(surroundings, id);
    if (punch.hasBasedOn() && punch.getBasedOn() != inode.getDataVersion()) {
      throw new RefusedException(Refusal.CHANGED);
    }
    Checks.mayCut(inode);
    if (punch.getFirstBlock() < 0
        || punch.getCount() <= 0
        || punch.getFirstBlock() >= BLOCKS_MAX
        || punch.getCount() > BLOCKS_MAX - punch.getFirstBlock()) {
      throw new RefusedException(Refusal.EINVAL);
    }
    PunchHole.Builder bounded = punch.toBuilder().setExtentsMax(Cuts.EXTENTS_PER_STEP);
    return Plan.of(id, Effect.newBuilder().setPunchHole(bounded));
  }
}

package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Effect;
import io.curvefs.proto.ShareChunks;

/**
 * The first step of copy_file_range(2): marks the objects of some chunks as shared with other
 * files.
 */
final class ShareOperation {
  private static final int CHUNKS_MAX = 64;

  private ShareOperation() {}

  static Plan plan(ShareChunks share, Surroundings surroundings)
      throws RefusedException, CannotPlanYetException {
    InodeId id = Checks.id(share.getInode());
    Checks.fileInBucket(surroundings, id);
    if (share.getIndexesCount() > CHUNKS_MAX) {
      throw new RefusedException(Refusal.BAD_REQUEST, "more than " + CHUNKS_MAX + " chunks");
    }
    return Plan.of(id, Effect.newBuilder().setShareChunks(share));
  }
}

package io.curvefs.metaserver.operation;

import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;

/** Purges inodes from this group's trash before their retention period ends. */
final class EmptyTrashOperation {
  private static final int INODES_MAX = 1000;

  private EmptyTrashOperation() {}

  static Plan plan(EmptyTrash empty) throws RefusedException {
    if (empty.getInodesCount() > INODES_MAX) {
      throw new RefusedException(Refusal.BAD_REQUEST, "more than " + INODES_MAX + " inodes");
    }
    for (long inode : empty.getInodesList()) {
      Checks.id(inode);
    }
    return Plan.builder().step(Plan.HERE, Effect.newBuilder().setEmptyTrash(empty)).build();
  }
}

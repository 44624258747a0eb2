package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCodeException;
import io.curvefs.proto.Effect;
import io.curvefs.proto.EmptyTrash;

/** Purges inodes from this group's trash before their retention period ends. */
final class EmptyTrashOperation {
  private static final int INODES_MAX = 1000;

  private EmptyTrashOperation() {}

  static MutationPlan plan(EmptyTrash empty) throws ErrorCodeException {
    OperationChecks.requireAtMost(INODES_MAX, empty.getInodesCount(), "inodes");
    for (long inode : empty.getInodesList()) {
      OperationChecks.id(inode);
    }
    return MutationPlan.builder()
        .step(MutationPlan.LOCAL_GROUP, Effect.newBuilder().setEmptyTrash(empty))
        .build();
  }
}

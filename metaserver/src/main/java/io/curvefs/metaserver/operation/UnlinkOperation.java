package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.StatusException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.RemoveDentry;
import io.curvefs.proto.Unlink;

/** unlink(2). Fails with EISDIR for a directory, as on Linux. */
final class UnlinkOperation {
  private UnlinkOperation() {}

  static MutationPlan plan(Unlink unlink, PlanningContext context)
      throws StatusException, CannotPlanYetException {
    InodeId parent = OperationChecks.id(unlink.getParent());
    OperationChecks.directory(context, parent);
    Dentry dentry = OperationChecks.dentry(context, parent, unlink.getName());
    if (dentry.getType() == FileType.DIRECTORY) {
      throw new StatusException(ErrorCode.EISDIR);
    }
    InodeId child = OperationChecks.id(dentry.getChild());
    return MutationPlan.builder()
        .step(
            parent,
            Effect.newBuilder()
                .setRemoveDentry(
                    RemoveDentry.newBuilder()
                        .setParent(parent.value())
                        .setName(unlink.getName())
                        .setChild(child.value())
                        .setType(dentry.getType())))
        .step(child, new InodeRemovalEffects(child, parent, unlink.getName()).ofFile(context))
        .reply(child, null)
        .parent(parent)
        .build();
  }
}

package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.RemoveDir;

/** rmdir(2). */
final class RemoveDirOperation {
  private RemoveDirOperation() {}

  static MutationPlan plan(RemoveDir remove, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId parent = OperationChecks.id(remove.getParent());
    OperationChecks.directory(context, parent);
    Dentry dentry = OperationChecks.dentry(context, parent, remove.getName());
    if (dentry.getType() != FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.ENOTDIR);
    }
    MutationPlan.Builder plan = MutationPlan.builder();
    addSteps(plan, parent, remove.getName(), dentry, context);
    return plan.parent(parent).build();
  }

  /** Adds the effects that remove an existing entry of a directory, which must be empty. */
  static void addSteps(
      MutationPlan.Builder plan,
      InodeId parent,
      ByteString name,
      Dentry dentry,
      MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId child = OperationChecks.id(dentry.getChild());
    OperationChecks.requireEmptyDirectory(context, parent, name, dentry);
    plan.step(child, new InodeRemovalEffects(child, parent, name).ofDirectory(context))
        .removeDentry(parent, name, dentry);
  }
}

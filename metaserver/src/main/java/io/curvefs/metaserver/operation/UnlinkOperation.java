package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.ImportRecord;
import io.curvefs.proto.Unlink;
import org.jspecify.annotations.Nullable;

/** unlink(2). Fails with EISDIR for a directory, as on Linux. */
final class UnlinkOperation {
  private UnlinkOperation() {}

  static MutationPlan plan(Unlink unlink, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    InodeId parent = OperationChecks.id(unlink.getParent());
    OperationChecks.directory(context, parent);
    Dentry dentry = OperationChecks.dentry(context, parent, unlink.getName());
    if (dentry.getType() == FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.EISDIR);
    }
    MutationPlan.Builder plan = MutationPlan.builder();
    addSteps(plan, parent, unlink.getName(), dentry, null, context);
    return plan.reply(OperationChecks.id(dentry.getChild()), null).parent(parent).build();
  }

  /**
   * Adds the effects that remove an existing entry of a file.
   *
   * @param ifImported the import record that the file must still have, or null for no condition
   */
  static void addSteps(
      MutationPlan.Builder plan,
      InodeId parent,
      ByteString name,
      Dentry dentry,
      @Nullable ImportRecord ifImported,
      MutationPlanningContext context)
      throws ErrorCodeException {
    InodeId child = OperationChecks.id(dentry.getChild());
    Effect.Builder unlink = new InodeRemovalEffects(child, parent, name).ofFile(context);
    if (ifImported != null) {
      unlink.getChangeLinksBuilder().setIfImported(ifImported);
    }
    plan.removeDentry(parent, name, dentry).step(child, unlink);
  }
}

package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.RemoveEntries;
import io.curvefs.slice.ImportedFiles;
import java.util.HashSet;
import java.util.Set;

/** A batch of unlink(2) and rmdir(2) calls in one directory. */
final class RemoveEntriesOperation {
  private static final int ENTRIES_MAX = 1024;

  private RemoveEntriesOperation() {}

  static MutationPlan plan(RemoveEntries remove, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    if (remove.getEntriesCount() > ENTRIES_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "a batch has at most " + ENTRIES_MAX + " entries");
    }
    InodeId parent = OperationChecks.id(remove.getParent());
    OperationChecks.directory(context, parent);
    MutationPlan.Builder plan = MutationPlan.builder().parent(parent);
    Set<ByteString> names = new HashSet<>();
    for (RemoveEntries.Entry entry : remove.getEntriesList()) {
      ByteString name = entry.getName();
      if (!names.add(name)) {
        throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "a name occurs twice in the batch");
      }
      Dentry dentry = context.dentry(parent, name);
      if (dentry == null || dentry.getChild() != entry.getChild()) {
        continue;
      }
      if (entry.hasIfImported()) {
        Inode file = context.inode(OperationChecks.id(entry.getChild()));
        if (file != null && ImportedFiles.hasRecord(file, entry.getIfImported())) {
          UnlinkOperation.addSteps(plan, parent, name, dentry, entry.getIfImported(), context);
        }
      } else if (dentry.getType() == FileType.DIRECTORY) {
        RemoveDirOperation.addSteps(plan, parent, name, dentry, context);
      } else {
        UnlinkOperation.addSteps(plan, parent, name, dentry, null, context);
      }
    }
    return plan.build();
  }
}

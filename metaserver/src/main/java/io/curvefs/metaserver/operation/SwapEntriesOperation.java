package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Rename;
import io.curvefs.proto.SwapEntries;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** An atomic batch of exchanges, in which either name may be missing. No inode loses a link. */
final class SwapEntriesOperation {
  private static final int PAIRS_MAX = 1024;

  private record Side(InodeId parent, Inode directory, ByteString name, @Nullable Dentry dentry) {}

  private SwapEntriesOperation() {}

  static MutationPlan plan(SwapEntries swap, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    if (swap.getPairsCount() > PAIRS_MAX) {
      throw new ErrorCodeException(
          ErrorCode.BAD_REQUEST, "a batch has at most " + PAIRS_MAX + " pairs");
    }
    MutationPlan.Builder plan = MutationPlan.builder();
    Map<InodeId, Set<ByteString>> names = new HashMap<>();
    Set<InodeId> movedDirectories = new HashSet<>();
    for (Rename pair : swap.getPairsList()) {
      Side one = read(context, pair.getParent(), pair.getName());
      Side other = read(context, pair.getNewParent(), pair.getNewName());
      for (Side side : List.of(one, other)) {
        if (!names.computeIfAbsent(side.parent, id -> new HashSet<>()).add(side.name)) {
          throw new ErrorCodeException(ErrorCode.BAD_REQUEST, "a name occurs twice in the batch");
        }
        if (side.dentry != null && side.dentry.getType() == FileType.DIRECTORY) {
          if (!context.holdsRenameLock()) {
            return MutationPlan.retryWithRenameLock();
          }
          movedDirectories.add(OperationChecks.id(side.dentry.getChild()));
        }
      }
      move(plan, one, other, context);
      move(plan, other, one, context);
    }
    if (!movedDirectories.isEmpty()) {
      // Every destination then keeps its path to the root, so the moves form no cycle.
      for (InodeId parent : names.keySet()) {
        RenameOperation.checkNotBelow(context, movedDirectories, parent);
      }
    }
    return plan.build();
  }

  private static Side read(MutationPlanningContext context, long parent, ByteString name)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireValidName(name);
    InodeId id = OperationChecks.id(parent);
    return new Side(id, OperationChecks.directory(context, id), name, context.dentry(id, name));
  }

  private static void move(
      MutationPlan.Builder plan, Side from, Side to, MutationPlanningContext context) {
    if (from.dentry != null) {
      RenameOperation.put(plan, to.directory, to.name, from.dentry, to.dentry);
      RenameOperation.move(
          plan, from.dentry, from.directory, from.name, to.directory, to.name, context);
    } else if (to.dentry != null) {
      plan.removeDentry(to.parent, to.name, to.dentry);
    }
  }
}

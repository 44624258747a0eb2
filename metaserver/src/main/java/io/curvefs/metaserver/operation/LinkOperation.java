package io.curvefs.metaserver.operation;

import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.LinkLists;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.Link;

/**
 * link(2). Fails with EPERM for a directory. The file stays charged to the same quotas as before,
 * until its link there is removed.
 */
final class LinkOperation {
  /**
   * Maximum link count. Above the ext4 and XFS limits; nlink_t and the inode row could hold more.
   */
  private static final int LINKS_MAX = 1_000_000;

  private LinkOperation() {}

  static MutationPlan plan(Link link, MutationPlanningContext context)
      throws ErrorCodeException, CannotPlanYetException {
    OperationChecks.requireValidName(link.getName());
    InodeId parent = OperationChecks.id(link.getParent());
    InodeId id = OperationChecks.id(link.getInode());
    Inode directory = OperationChecks.directory(context, parent);
    Inode inode = OperationChecks.inode(context, id);
    if (inode.getType() == FileType.DIRECTORY) {
      throw new ErrorCodeException(ErrorCode.EPERM);
    }
    if (context.dentry(parent, link.getName()) != null) {
      throw new ErrorCodeException(ErrorCode.EEXIST);
    }
    if (inode.getNlink() == 0) {
      throw new ErrorCodeException(ErrorCode.ENOENT);
    }
    if (inode.getNlink() >= LINKS_MAX) {
      throw new ErrorCodeException(ErrorCode.EMLINK);
    }
    ChangeLinks.Builder change = ChangeLinks.newBuilder().setInode(id.value()).setDelta(1);
    change.setAdded(LinkLists.link(parent.value(), link.getName()));
    Inode.Builder linked =
        inode.toBuilder()
            .setNlink(inode.getNlink() + 1)
            .setCtime(context.time())
            .setVersion(inode.getVersion() + 1);
    LinkLists.apply(linked, change.build());
    return MutationPlan.builder()
        .step(id, Effect.newBuilder().setChangeLinks(change))
        .insertDentry(parent, directory, link.getName(), id.value(), inode.getType())
        .reply(id, linked.build())
        .parent(parent)
        .build();
  }
}

package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.RemoveDirectory;
import io.curvefs.proto.Trashed;

/** Builds the effect on an inode whose directory entry is removed by any operation. */
record InodeRemovalEffects(InodeId inode, InodeId parent, ByteString name) {
  /** Returns the effect that removes one link of a file, possibly the last. */
  Effect.Builder ofFile(MutationPlanningContext context) throws ErrorCodeException {
    ChangeLinks.Builder change = ChangeLinks.newBuilder().setInode(inode.value()).setDelta(-1);
    Trashed trash = context.trash(parent, name);
    if (trash != null) {
      change.setTrash(trash);
    }
    return Effect.newBuilder().setChangeLinks(change);
  }

  /** Returns the effect that removes a directory, which must be empty. */
  Effect.Builder ofDirectory(MutationPlanningContext context) throws ErrorCodeException {
    RemoveDirectory.Builder remove = RemoveDirectory.newBuilder().setInode(inode.value());
    Trashed trash = context.trash(parent, name);
    if (trash != null) {
      remove.setTrash(trash);
    }
    return Effect.newBuilder().setRemoveDirectory(remove);
  }
}

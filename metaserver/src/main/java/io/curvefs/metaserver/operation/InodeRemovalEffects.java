package io.curvefs.metaserver.operation;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.metaserver.state.LinkLists;
import io.curvefs.proto.ChangeLinks;
import io.curvefs.proto.Effect;
import io.curvefs.proto.RemoveDirectory;
import io.curvefs.proto.Trashed;
import java.nio.charset.StandardCharsets;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Builds the effect on an inode whose directory entry is removed by any operation. */
record InodeRemovalEffects(InodeId inode, InodeId parent, ByteString name) {
  /** The Hadoop client puts this before the name of a tree while it deletes the tree. */
  private static final Pattern DELETION_HEADER =
      Pattern.compile("\\.curvefs-deleting-[0-9a-f]{8}-(?!\\.{0,2}\\z)");

  /** Returns the effect that removes one link of a file, possibly the last. */
  Effect.Builder ofFile(MutationPlanningContext context) throws ErrorCodeException {
    ChangeLinks.Builder change = ChangeLinks.newBuilder().setInode(inode.value()).setDelta(-1);
    change.setRemoved(LinkLists.link(parent.value(), name));
    Trashed trash = context.trash(parent, name);
    if (trash != null) {
      change.setTrash(trash);
    }
    return Effect.newBuilder().setChangeLinks(change);
  }

  /** Returns the effect that removes a directory, which must be empty. */
  Effect.Builder ofDirectory(MutationPlanningContext context) throws ErrorCodeException {
    RemoveDirectory.Builder remove = RemoveDirectory.newBuilder().setInode(inode.value());
    Trashed trash = context.trash(parent, originalName());
    if (trash != null) {
      remove.setTrash(trash);
    }
    return Effect.newBuilder().setRemoveDirectory(remove);
  }

  /** Returns the name without the header, if that is a valid name. */
  private ByteString originalName() {
    Matcher header = DELETION_HEADER.matcher(name.toString(StandardCharsets.ISO_8859_1));
    return header.lookingAt() ? name.substring(header.end()) : name;
  }
}

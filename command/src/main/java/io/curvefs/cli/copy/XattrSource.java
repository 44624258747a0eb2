package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.client.tree.copy.CopyRules;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import io.curvefs.proto.Xattr;
import java.io.IOException;
import java.util.List;

/** The ACLs and user attributes of one file or archive entry. Not thread-safe. */
interface XattrSource {
  String ACL_PREFIX = "system.posix_acl_";

  /**
   * Returns an ACL in the format of Linux, or empty.
   *
   * @param kind "access" or "default"
   */
  ByteString acl(String kind) throws IOException;

  List<Xattr> userXattrs() throws IOException;

  default Inode withAcls(Inode inode) throws IOException {
    return CopyPermissions.withAcls(
        inode,
        inode.getType() == FileType.SYMLINK ? ByteString.EMPTY : acl("access"),
        inode.getType() == FileType.DIRECTORY ? acl("default") : ByteString.EMPTY);
  }

  /**
   * Completes an entry. One with an unusable ACL is closed rather than skipped, because the entries
   * below a skipped directory would create it with the default mode.
   */
  default CopyEntry addTo(CopyEntry entry) {
    if (entry.hasHardLink() || !entry.getProblem().isEmpty()) {
      return entry;
    }
    return complete(entry.toBuilder(), entry.getInode());
  }

  /** Like {@link #addTo}, for an entry that is neither a hard link nor a problem. */
  default CopyEntry complete(CopyEntry.Builder result, Inode inode) {
    try {
      if (inode.getType() == FileType.REGULAR || inode.getType() == FileType.DIRECTORY) {
        List<Xattr> xattrs = userXattrs();
        if (!xattrs.isEmpty()) {
          CopyRules.requireValidXattrs(result.setInode(inode).addAllXattrs(xattrs).build());
        }
      }
    } catch (IOException e) {
      result.clearXattrs().setOmitted("its extended attributes: " + e.getMessage());
    }
    try {
      result.setInode(withAcls(inode));
    } catch (IOException e) {
      result
          .setOmitted("its ACL, so only its owner has access: " + e.getMessage())
          .setInode(inode)
          .getInodeBuilder()
          .setMode(inode.getMode() & CopyPermissions.OWNER_BITS)
          .setExtras(InodeExtras.getDefaultInstance());
    }
    return result.build();
  }
}

package io.curvefs.client.tree.copy;

import com.google.protobuf.ByteString;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.posix.Acl;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;

/**
 * The modes and ACLs of copied inodes. Where a copy cannot have its source's, it gets less access.
 * An inode without extras leaves its ACLs to the destination.
 */
public final class CopyPermissions {
  /** The bits of a mode that give neither the group nor others access. */
  public static final int OWNER_BITS = 07700;

  private static final int SPECIAL_BITS = 07000;

  private CopyPermissions() {}

  /**
   * Returns an inode with exactly these ACLs, which may be empty, and the mode that follows from
   * them.
   *
   * @throws ErrorCodeException EINVAL if Linux would reject them
   */
  public static Inode withAcls(Inode inode, ByteString access, ByteString defaults)
      throws ErrorCodeException {
    if (access.isEmpty()
        && defaults.isEmpty()
        && inode.hasExtras()
        && inode.getExtras().getSerializedSize() == 0) {
      return inode;
    }
    Inode.Builder result = inode.toBuilder().setExtras(InodeExtras.getDefaultInstance());
    if (!access.isEmpty() && inode.getType() != FileType.SYMLINK) {
      setAcl(result, validated(access));
    }
    if (!defaults.isEmpty() && inode.getType() == FileType.DIRECTORY) {
      result.getExtrasBuilder().setDefaultAcl(validated(defaults).bytes());
    }
    return result.build();
  }

  private static Acl validated(ByteString acl) throws ErrorCodeException {
    try {
      return Acl.of(Acl.checked(acl).entries());
    } catch (ErrorCodeException e) {
      throw new ErrorCodeException(ErrorCode.EINVAL, "an ACL is invalid or has too many entries");
    }
  }

  private static void setAcl(Inode.Builder inode, Acl acl) {
    inode.setMode((inode.getMode() & SPECIAL_BITS) | acl.permissions());
    inode.getExtrasBuilder().setAcl(acl.isMinimal() ? ByteString.EMPTY : acl.bytes());
  }

  /** Returns the access ACL as getxattr(2) shows it, or empty. */
  static ByteString acl(Inode inode) {
    ByteString stored = inode.getExtras().getAcl();
    return stored.isEmpty() ? stored : new Acl(stored).withMode(inode.getMode()).bytes();
  }

  public static boolean hasAcls(Inode inode) {
    return !inode.getExtras().getAcl().isEmpty() || !inode.getExtras().getDefaultAcl().isEmpty();
  }

  /** Drops the ACLs, and reduces the mode, whose group bits were only their mask. */
  public static Inode withoutAcls(Inode inode) {
    ByteString acl = acl(inode);
    int allowed = acl.isEmpty() ? 0777 : new Acl(acl).permissionsWithoutAcl();
    return inode.toBuilder()
        .clearExtras()
        .setMode(inode.getMode() & (SPECIAL_BITS | allowed))
        .build();
  }

  /** Reduces an inode that gets another group, so that neither group's members gain access. */
  public static Inode forAnotherGroup(Inode inode) {
    Inode.Builder result = inode.toBuilder();
    ByteString acl = acl(inode);
    if (acl.isEmpty()) {
      int common = (inode.getMode() >> 3) & inode.getMode() & 7;
      result.setMode((inode.getMode() & OWNER_BITS) | (common << 3) | common);
    } else {
      setAcl(result, new Acl(acl).forAnotherGroup());
    }
    ByteString defaults = inode.getExtras().getDefaultAcl();
    if (!defaults.isEmpty()) {
      result.getExtrasBuilder().setDefaultAcl(new Acl(defaults).forAnotherGroup().bytes());
    }
    return result.build();
  }

  public static boolean hasSameAcls(Inode wanted, Inode existing) {
    return !wanted.hasExtras()
        || (acl(wanted).equals(acl(existing))
            && wanted.getExtras().getDefaultAcl().equals(existing.getExtras().getDefaultAcl()));
  }
}

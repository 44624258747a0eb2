package io.curvefs.client.caller;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.posix.Acl;
import io.curvefs.proto.FileType;
import io.curvefs.proto.Inode;
import io.curvefs.proto.InodeExtras;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The credentials of the process that started a job, and the permission checks that the kernel
 * would make for it.
 *
 * @param groups the supplementary groups, or null if they are unknown. Access must then be granted
 *     whichever groups the process is in
 * @param capabilities the effective set, as a bit mask; see capabilities(7)
 * @param acls whether the mount enforces ACLs
 * @param mountPoints where the process has other mounts
 */
public record JobCaller(
    int uid,
    int gid,
    @Nullable Set<Integer> groups,
    long capabilities,
    boolean acls,
    MountPoints mountPoints)
    implements Acl.Principal {
  public static final JobCaller ROOT = new JobCaller(0, 0, Set.of(), -1, true);

  public static final int READ = 4;
  public static final int WRITE = 2;
  public static final int SEARCH = 1;

  private static final int CAP_CHOWN = 0;
  private static final int CAP_DAC_OVERRIDE = 1;
  private static final int CAP_DAC_READ_SEARCH = 2;
  private static final int CAP_FOWNER = 3;
  private static final int CAP_FSETID = 4;
  private static final int CAP_SYS_ADMIN = 21;
  private static final int CAP_MKNOD = 27;
  private static final int CAP_SETFCAP = 31;

  /** A bit that Linux does not use; see {@link #withOwnerOverride}. */
  private static final int OWNER_OVERRIDE = 63;

  private static final int SETUID = 04000;
  private static final int SETGID = 02000;
  private static final int STICKY = 01000;
  private static final int GROUP_BITS = 070;
  private static final ByteString TRUSTED = ByteString.copyFromUtf8("trusted.");

  public JobCaller(
      int uid, int gid, @Nullable Set<Integer> groups, long capabilities, boolean acls) {
    this(uid, gid, groups, capabilities, acls, MountPoints.NONE);
  }

  public JobCaller withMountPoints(MountPoints points) {
    return new JobCaller(uid, gid, groups, capabilities, acls, points);
  }

  @Override
  public boolean isInGroup(int group) {
    return group == gid || (groups != null && groups.contains(group));
  }

  /** Returns this caller with all access to its own inodes, which it could get with chmod(2). */
  public JobCaller withOwnerOverride() {
    return new JobCaller(
        uid, gid, groups, capabilities | (1L << OWNER_OVERRIDE), acls, mountPoints);
  }

  private boolean has(int capability) {
    return (capabilities & (1L << capability)) != 0;
  }

  /**
   * Whether the caller has all of the requested permissions on an inode.
   *
   * @param access {@link #READ}, {@link #WRITE} and, for directories, {@link #SEARCH}
   */
  public boolean may(Inode inode, int access) {
    return may(inode.getUid(), inode.getGid(), inode.getMode(), inode.getExtras(), access);
  }

  public boolean may(Attributes inode, int access) {
    return may(inode.uid(), inode.gid(), inode.mode(), inode.extras(), access);
  }

  private boolean may(int owner, int group, int mode, InodeExtras extras, int access) {
    if (has(CAP_DAC_OVERRIDE) || ((access & WRITE) == 0 && has(CAP_DAC_READ_SEARCH))) {
      return true;
    }
    if (owner == uid) {
      return has(OWNER_OVERRIDE) || ((mode >> 6) & access) == access;
    }
    boolean groupGrants = ((mode >> 3) & access) == access;
    if (acls && !extras.getAcl().isEmpty() && (mode & GROUP_BITS) != 0) {
      Acl acl = new Acl(extras.getAcl());
      // An unknown group can only take away what the entry for others grants.
      boolean mayBeDenied = groups == null && !(groupGrants && acl.grantsAllGroups(access));
      return acl.grants(this, group, mayBeDenied ? mode & ~access : mode, access);
    }
    return isInGroup(group)
        ? groupGrants
        : (mode & access) == access && (groups != null || groupGrants);
  }

  /** Whether the caller may remove an entry with this owner from a directory. */
  public boolean mayUnlink(Inode directory, int childUid) {
    return may(directory, WRITE | SEARCH)
        && ((directory.getMode() & STICKY) == 0 || owns(directory.getUid()) || owns(childUid));
  }

  public boolean mayUnlink(Attributes directory, int childUid) {
    return may(directory, WRITE | SEARCH)
        && (!directory.isSticky() || owns(directory.uid()) || owns(childUid));
  }

  /** Whether the caller may act as this owner, for example to change a mode. */
  public boolean owns(int owner) {
    return owner == uid || has(CAP_FOWNER);
  }

  /** Whether the caller may use an extended attribute's namespace. */
  public boolean mayAccessXattr(ByteString name) {
    return !name.startsWith(TRUSTED) || has(CAP_SYS_ADMIN);
  }

  /** Whether modes and ACLs deny the caller nothing, as for root. */
  public boolean overridesPermissions() {
    return has(CAP_DAC_OVERRIDE);
  }

  /** Whether the caller has CAP_SYS_ADMIN, which root lacks in an ordinary container. */
  public boolean isAdmin() {
    return has(CAP_SYS_ADMIN);
  }

  public boolean mayChangeOwners() {
    return has(CAP_CHOWN);
  }

  /** Whether a write or truncate leaves the setuid and setgid bits. */
  public boolean mayKeepSetuid() {
    return has(CAP_FSETID);
  }

  public boolean mayMakeDevices() {
    return has(CAP_MKNOD);
  }

  public boolean maySetCapabilities() {
    return has(CAP_SETFCAP);
  }

  /** Returns the group of the inodes that the caller creates in a directory. */
  public int groupIn(Attributes directory) {
    return (directory.mode() & SETGID) != 0 ? directory.gid() : gid;
  }

  /** Like {@link #restrict(Inode.Builder, int)}, in a directory without the setgid bit. */
  public boolean restrict(Inode.Builder inode) {
    return restrict(inode, gid);
  }

  /**
   * Reduces the owner, group and mode of a new inode to what the caller may set. Setuid and setgid
   * bits are cleared if they would grant the privileges of a different user or group.
   *
   * @param defaultGroup see {@link #groupIn}
   * @return whether the owner or the group was replaced
   */
  public boolean restrict(Inode.Builder inode, int defaultGroup) {
    boolean keepsOwner = inode.getUid() == uid || has(CAP_CHOWN);
    boolean keepsGroup =
        inode.getGid() == defaultGroup || has(CAP_CHOWN) || isInGroup(inode.getGid());
    if (!keepsOwner) {
      inode.setUid(uid);
    }
    if (!keepsGroup) {
      inode.setGid(defaultGroup);
    }
    boolean isDirectory = inode.getType() == FileType.DIRECTORY;
    if (!keepsGroup || (!isDirectory && !(keepsOwner && owns(inode.getUid())))) {
      inode.setMode(inode.getMode() & ~(SETUID | SETGID));
    }
    boolean inheritsSetgid = isDirectory && inode.getGid() == defaultGroup;
    if (!inheritsSetgid && !has(CAP_FSETID) && !isInGroup(inode.getGid())) {
      inode.setMode(inode.getMode() & ~SETGID);
    }
    return !keepsOwner || !keepsGroup;
  }
}

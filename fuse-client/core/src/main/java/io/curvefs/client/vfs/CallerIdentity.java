package io.curvefs.client.vfs;

/**
 * The identity of the calling process, as needed to create an inode.
 *
 * @param uid the effective user id
 * @param gid the effective group id
 * @param umask the bits cleared from a new inode's mode, unless a default ACL applies
 */
public record CallerIdentity(int uid, int gid, int umask) {
  public CallerIdentity(int uid, int gid) {
    this(uid, gid, 0);
  }
}

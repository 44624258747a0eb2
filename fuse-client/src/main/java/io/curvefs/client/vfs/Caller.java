package io.curvefs.client.vfs;

/**
 * Who asks, as far as a new inode needs to know.
 *
 * @param uid effective user
 * @param gid effective group
 * @param umask bits that the mode of a new inode does not get, unless a default ACL says otherwise
 */
public record Caller(int uid, int gid, int umask) {
  public Caller(int uid, int gid) {
    this(uid, gid, 0);
  }
}

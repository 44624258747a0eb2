package io.curvefs.client.file;

import io.curvefs.client.meta.Attributes;
import io.curvefs.proto.SetAttributes;
import io.curvefs.proto.SetAttributesOrBuilder;

/**
 * The mode, owner and access time that were set while the file had uncommitted data, and are sent
 * with the next commit. The modification time is tracked with the data instead. Guarded by the
 * file's lock.
 */
public final class AttributesToCommit {
  public static final SetAttributes NONE = SetAttributes.getDefaultInstance();

  private static final int GROUP_BITS = 070;
  private static final int OWNER_BITS = 0700;

  private SetAttributes set = NONE;

  /**
   * Returns whether the change revokes a permission from any user. Root and the owner's mode bits
   * are ignored, since root can do anything and the owner can restore them.
   */
  public static boolean revokesPermissions(SetAttributesOrBuilder change, Attributes now) {
    return (change.hasMode() && (now.mode() & ~change.getMode() & ~OWNER_BITS) != 0)
        || (change.hasUid() && change.getUid() != now.uid() && now.uid() != 0)
        || (change.hasGid() && change.getGid() != now.gid() && (now.mode() & GROUP_BITS) != 0);
  }

  /** Merges in the attributes that are set, and keeps the others. */
  public void add(SetAttributes more) {
    if (more.hasMode() || more.hasUid() || more.hasGid() || more.hasAtime()) {
      SetAttributes.Builder all = set.toBuilder();
      if (more.hasAtime()) {
        all.clearAtime(); // otherwise the merge would keep part of the old value
      }
      set = all.mergeFrom(more).clearMtime().build();
    }
  }

  /** Returns the pending attributes; {@link #NONE} if there are none. */
  public SetAttributes get() {
    return set;
  }

  public boolean isEmpty() {
    return set.equals(NONE);
  }

  /** Clears the pending attributes after a commit, unless more were added in the meantime. */
  public void committed(SetAttributes some) {
    if (set.equals(some)) {
      set = NONE;
    }
  }

  /** Discards the attributes when the uncommitted data is lost. */
  public void clear() {
    set = NONE;
  }
}

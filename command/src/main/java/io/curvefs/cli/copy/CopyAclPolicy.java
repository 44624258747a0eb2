package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.util.Set;

/**
 * Decides whether a copy has the ACLs of its source, or inherits the default ACL of its destination
 * as with tar. Thread-safe.
 */
final class CopyAclPolicy {
  private static final Set<String> ROOT_PATHS = Set.of("", ".", "./");

  private final ByteString defaultAcl;
  private volatile boolean inherits;

  /**
   * @param isExact whether the source's ACLs apply in any case
   */
  CopyAclPolicy(Inode destination, boolean isExact) {
    this.defaultAcl = destination.getExtras().getDefaultAcl();
    this.inherits = !isExact && !defaultAcl.isEmpty();
  }

  static boolean isRoot(CopyEntry entry) {
    return ROOT_PATHS.contains(entry.getPath().toStringUtf8());
  }

  /**
   * Takes each entry of the source. A default ACL that an earlier copy has brought is not the
   * destination's own.
   */
  void onEntry(CopyEntry entry) {
    if (inherits
        && isRoot(entry)
        && entry.getInode().getExtras().getDefaultAcl().equals(defaultAcl)) {
      inherits = false;
    }
  }

  boolean inherits() {
    return inherits;
  }
}

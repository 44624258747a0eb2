package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Decides whether a copy has the ACLs of its source, or inherits the default ACL of its destination
 * as with tar. Thread-safe.
 */
final class CopyAclPolicy {
  private static final Set<String> ROOT_PATHS = Set.of("", ".", "./");

  private final ByteString defaultAcl;
  private final boolean isExact;
  private volatile boolean inherits;

  /**
   * @param isExact whether the source's ACLs apply in any case
   */
  CopyAclPolicy(Inode destination, boolean isExact) {
    this.defaultAcl = destination.getExtras().getDefaultAcl();
    this.isExact = isExact;
    this.inherits = !isExact && !defaultAcl.isEmpty();
  }

  static boolean isRoot(CopyEntry entry) {
    return entry.getPath().size() <= 2 && ROOT_PATHS.contains(entry.getPath().toStringUtf8());
  }

  /**
   * Takes each entry of the source. A default ACL that an earlier copy has brought is not the
   * destination's own.
   */
  void onEntry(CopyEntry entry) {
    if (inherits && isRoot(entry) && isCopiedFrom(entry.getInode())) {
      inherits = false;
    }
  }

  /** Whether the destination has the default ACL that a copy of this directory gets. */
  private boolean isCopiedFrom(Inode root) {
    return Stream.of(root, CopyPermissions.forAnotherGroup(root))
        .anyMatch(copy -> copy.getExtras().getDefaultAcl().equals(defaultAcl));
  }

  boolean inherits() {
    return inherits;
  }

  boolean isExact() {
    return isExact;
  }
}

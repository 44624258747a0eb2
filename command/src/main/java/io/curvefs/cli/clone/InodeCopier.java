package io.curvefs.cli.clone;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.client.control.ImportedDataXattrs;
import io.curvefs.client.tree.clone.CloneCounts;
import io.curvefs.client.tree.copy.CopyPermissions;
import io.curvefs.proto.Inode;
import io.curvefs.runtime.io.LocalFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Copies single inodes with their attributes, and counts them. Thread-safe. */
final class InodeCopier {
  private static final String ACCESS_ACL = "system.posix_acl_access";
  private static final String DEFAULT_ACL = "system.posix_acl_default";
  private static final int SETUID_AND_SETGID = 06000;
  private static final int OWNER_ONLY = 0600;

  private final Map<String, Long> counts = new ConcurrentHashMap<>();

  /** Returns a live view of the counters. */
  CloneTotals totals() {
    return new CloneTotals(counts);
  }

  private void count(String name, long amount) {
    counts.merge(name, amount, Long::sum);
  }

  /** Creates a directory that only the owner can enter until {@link #finish}. */
  void makeDirectory(Path copy) throws IOException {
    Files.createDirectory(copy, LocalFiles.OWNER_ONLY_DIRECTORY);
    count(CloneCounts.DIRECTORIES, 1);
  }

  /**
   * Copies an inode that is not a directory.
   *
   * @param isHidden whether the copy is in a directory that other users cannot enter yet
   */
  void make(Path original, FileStatus status, Path copy, boolean isHidden) throws IOException {
    if (status.isRegular()) {
      int mode = isHidden ? OWNER_ONLY | (status.permissions() & 0777) : OWNER_ONLY;
      count(CloneCounts.BYTES, CloneSyscalls.cloneFile(original, copy, mode));
      count(CloneCounts.FILES, 1);
      count(CloneCounts.IMPORTED_FILES, ImportedDataXattrs.hasImportedData(copy) ? 1 : 0);
    } else if (status.isSymlink()) {
      Files.createSymbolicLink(copy, Files.readSymbolicLink(original));
      count(CloneCounts.OTHERS, 1);
    } else {
      CloneSyscalls.makeNode(copy, status.typeBits() | OWNER_ONLY, status.rdev());
      count(CloneCounts.OTHERS, 1);
    }
  }

  void link(Path first, Path further) throws IOException {
    Files.createLink(further, first);
    count(CloneCounts.OTHERS, 1);
  }

  /** Removes the ACLs that a new inode inherited from its directory. */
  void removeInheritedAcls(Path copy) throws IOException {
    for (String name : CloneSyscalls.attributeNames(copy)) {
      if (name.equals(ACCESS_ACL) || name.equals(DEFAULT_ACL)) {
        CloneSyscalls.removeAttribute(copy, name);
      }
    }
  }

  /**
   * Copies the attributes. The owner is set first, because chown clears setuid bits and
   * capabilities. The ACL and mode are set late, because they may revoke the permission to set
   * attributes.
   */
  void finish(Path original, FileStatus status, Path copy) throws IOException {
    FileStatus made = FileStatus.of(copy);
    List<String> names = CloneSyscalls.attributeNames(original);
    int mode = status.permissions();
    if ((made.uid() != status.uid() || made.gid() != status.gid())
        && !CloneSyscalls.setOwner(copy, status.uid(), status.gid())) {
      count(CloneCounts.OWNERS_LOST, 1);
      boolean hasGroup =
          made.gid() == status.gid() || CloneSyscalls.setOwner(copy, -1, status.gid());
      if (!hasGroup || !status.isDirectory()) {
        mode &= ~SETUID_AND_SETGID; // they would grant the privileges of a different user or group
      }
      if (!hasGroup && names.remove(ACCESS_ACL)) {
        count(CloneCounts.ATTRIBUTES_LOST, 1);
        mode &= CopyPermissions.OWNER_BITS;
      } else if (!hasGroup) {
        mode = CopyPermissions.forAnotherGroup(Inode.newBuilder().setMode(mode).build()).getMode();
      }
    }

    names.sort(Comparator.comparing(ACCESS_ACL::equals));
    for (String name : names) {
      if (!CloneSyscalls.copyAttribute(original, copy, name)) {
        count(CloneCounts.ATTRIBUTES_LOST, 1);
      }
    }
    if (!status.isSymlink() && made.permissions() != mode) {
      CloneSyscalls.setMode(copy, mode);
    }
    CloneSyscalls.setTimes(
        copy, (status.isRegular() ? made : status).accessed(), status.modified());
  }
}

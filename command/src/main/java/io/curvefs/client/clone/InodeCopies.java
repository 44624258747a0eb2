package io.curvefs.client.clone;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.atomic.LongAdder;

/** Makes one inode like another, and counts that. Thread-safe. */
final class InodeCopies {
  private static final String ACCESS_ACL = "system.posix_acl_access";
  private static final String DEFAULT_ACL = "system.posix_acl_default";
  private static final int SETUID_AND_SETGID = 06000;
  private static final int OWNER_ONLY = 0600;

  private final LongAdder files = new LongAdder();
  private final LongAdder bytes = new LongAdder();
  private final LongAdder directories = new LongAdder();
  private final LongAdder others = new LongAdder();
  private final LongAdder ownersLost = new LongAdder();
  private final LongAdder attributesLost = new LongAdder();

  TreeClone.Cloned counts() {
    return new TreeClone.Cloned(
        files.sum(),
        bytes.sum(),
        directories.sum(),
        others.sum(),
        ownersLost.sum(),
        attributesLost.sum());
  }

  /** Nobody else can enter it before {@link #finish}. */
  void makeDirectory(Path copy) throws IOException {
    Files.createDirectory(
        copy, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
    directories.increment();
  }

  /**
   * Anything but a directory.
   *
   * @param isHidden whether it is made where nobody else can enter yet
   */
  void make(Path original, InodeStatus status, Path copy, boolean isHidden) throws IOException {
    if (status.isRegular()) {
      int mode = isHidden ? OWNER_ONLY | (status.permissions() & 0777) : OWNER_ONLY;
      bytes.add(InodeCalls.cloneFile(original, copy, mode));
      files.increment();
    } else if (status.isSymlink()) {
      Files.createSymbolicLink(copy, Files.readSymbolicLink(original));
      others.increment();
    } else {
      InodeCalls.makeNode(copy, status.type() | OWNER_ONLY, status.rdev());
      others.increment();
    }
  }

  void link(Path first, Path further) throws IOException {
    Files.createLink(further, first);
    others.increment();
  }

  /** Takes from a new inode the ACLs that it got from its directory. */
  void disinherit(Path copy) throws IOException {
    for (String name : InodeCalls.attributeNames(copy)) {
      if (name.equals(ACCESS_ACL) || name.equals(DEFAULT_ACL)) {
        InodeCalls.removeAttribute(copy, name);
      }
    }
  }

  /**
   * Owner first, since a new one takes setuid and capabilities away; the ACL and the mode late,
   * since they may take the right to set attributes.
   */
  void finish(Path original, InodeStatus status, Path copy) throws IOException {
    InodeStatus made = InodeStatus.of(copy);
    int mode = status.permissions();
    if ((made.uid() != status.uid() || made.gid() != status.gid())
        && !InodeCalls.setOwner(copy, status.uid(), status.gid())) {
      ownersLost.increment();
      boolean hasGroup = made.gid() == status.gid() || InodeCalls.setOwner(copy, -1, status.gid());
      if (!hasGroup || !status.isDirectory()) {
        mode &= ~SETUID_AND_SETGID; // they would give the rights of somebody else
      }
    }

    List<String> names = InodeCalls.attributeNames(original);
    names.sort(Comparator.comparing(ACCESS_ACL::equals));
    for (String name : names) {
      if (!InodeCalls.copyAttribute(original, copy, name)) {
        attributesLost.increment();
      }
    }
    if (!status.isSymlink() && made.permissions() != mode) {
      InodeCalls.setMode(copy, mode);
    }
    InodeCalls.setTimes(copy, status.accessed(), status.modified());
  }
}

package io.curvefs.client.mount;

import io.curvefs.client.caller.JobCaller;
import io.curvefs.client.control.MountProtocol;
import io.curvefs.client.control.TreeProtocol;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.tree.control.TreeJobs;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.client.warmup.WarmupXattrs;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Decides who may use each control attribute of a mount, beyond the kernel's check of the inode.
 * {@link WorkerSuccession} authorizes a handover itself.
 */
public final class MountControlAuthorizer {

  private static final int ALL_WRITE = 0222;

  private final int mountUid;
  private final InodeId root;
  private final AttributeSource inodes;

  /** Supplies the current attributes of an inode. */
  @FunctionalInterface
  interface AttributeSource {
    Attributes attributes(InodeId inode) throws ErrorCodeException;
  }

  /**
   * Creates the authorizer.
   *
   * @param mountUid the uid of the mount process
   */
  MountControlAuthorizer(int mountUid, InodeId root, AttributeSource inodes) {
    this.mountUid = mountUid;
    this.root = root;
    this.inodes = inodes;
  }

  static MountControlAuthorizer ofThisProcess(InodeId root, AttributeSource inodes)
      throws IOException {
    return new MountControlAuthorizer(
        (int) Files.getAttribute(Path.of("/proc/self"), "unix:uid"), root, inodes);
  }

  /** Checks that the caller may get or set an attribute. */
  void check(CallerCredentials caller, InodeId inode, String name, boolean sets)
      throws ErrorCodeException {
    if (TreeJobs.serves(name, sets)) {
      // A tree job acts with its caller's permissions, and belongs to that user.
      if (!caller.isKnown() && !isOpenToUnknownCallers(name)) {
        throw new ErrorCodeException(TreeProtocol.UNKNOWN_CALLER);
      }
    } else if (name.startsWith(WarmupXattrs.PREFIX)) {
      if (!caller.isKnown() && sets) {
        require(caller);
      }
    } else if (sets || name.startsWith(MountProtocol.DROP_CACHES_VIA_GET)) {
      require(caller);
    }
  }

  /**
   * These include what submitting a warmup takes. {@link TreeJobs} starts no other job for them.
   */
  private static boolean isOpenToUnknownCallers(String name) {
    return Stream.of(
            TreeProtocol.LOCATIONS,
            TreeProtocol.WARMUPS,
            TreeProtocol.START_READING,
            TreeProtocol.INPUT,
            TreeProtocol.STATUS,
            TreeProtocol.CANCEL)
        .anyMatch(name::startsWith);
  }

  /**
   * Checks that the caller may submit and cancel warmups, and read their paths. Unknown callers
   * share their warmups, and therefore need write access to the directory.
   */
  void requireWarmups(CallerCredentials caller, InodeId directory) throws ErrorCodeException {
    if (!caller.isKnown() && !manages(caller, directory) && !manages(caller, root)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "permission denied: this requires write access to the mount's top directory");
    }
  }

  /** Whether the caller is root or the user who mounted. */
  boolean isAdmin(CallerCredentials caller) {
    return caller.uid() == 0 || caller.uid() == mountUid;
  }

  /**
   * Admits root, the user who mounted, and users with write access to the mount's root directory.
   *
   * @throws ErrorCodeException EACCES for other callers
   */
  void require(CallerCredentials caller) throws ErrorCodeException {
    if (!manages(caller, root)) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "only root, the user who mounted, and users with write access to the root"
              + " directory may do this");
    }
  }

  /** Whether {@link #require} admits the caller. */
  boolean admits(CallerCredentials caller) {
    return admits(caller, root);
  }

  /** Like {@link #admits(CallerCredentials)}, with another directory in place of the root. */
  boolean admits(CallerCredentials caller, InodeId directory) {
    try {
      return manages(caller, directory);
    } catch (ErrorCodeException e) {
      return false;
    }
  }

  private boolean manages(CallerCredentials caller, InodeId directory) throws ErrorCodeException {
    return isAdmin(caller) || mayWrite(caller, inodes.attributes(directory));
  }

  /**
   * Checks write permission by the mode alone. On a sticky directory only the owner qualifies,
   * because other users may manage only their own entries. An unknown caller may be any user.
   */
  private static boolean mayWrite(CallerCredentials caller, Attributes directory) {
    if (!caller.isKnown()) {
      return !directory.isSticky() && (directory.mode() & ALL_WRITE) == ALL_WRITE;
    }
    Set<Integer> groups = caller.isInGroup(directory.gid()) ? Set.of(directory.gid()) : Set.of();
    JobCaller user = new JobCaller(caller.uid(), caller.gid(), groups, 0, false);
    return user.may(directory, JobCaller.WRITE)
        && (!directory.isSticky() || user.owns(directory.uid()));
  }
}

package io.curvefs.client.mount;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.ControlXattrs.CallerCredentials;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Authorizes control commands to a mount and access to the file names in its warmup jobs. Allows
 * root, the user who mounted, and users with write access to the mount's root directory.
 */
final class MountControlAuthorizer {
  private static final int OWNER_WRITES = 0200;
  private static final int GROUP_WRITES = 0020;
  private static final int OTHERS_WRITE = 0002;
  private static final int ALL_WRITE = OWNER_WRITES | GROUP_WRITES | OTHERS_WRITE;

  private final int mountUid;
  private final RootAttributeSource root;

  /** Supplies the current attributes of the mount's root directory. */
  @FunctionalInterface
  interface RootAttributeSource {
    Attributes attributes() throws ErrorCodeException;
  }

  /**
   * Creates the authorizer.
   *
   * @param mountUid the uid of the mount process
   */
  MountControlAuthorizer(int mountUid, RootAttributeSource root) {
    this.mountUid = mountUid;
    this.root = root;
  }

  static MountControlAuthorizer ofThisProcess(RootAttributeSource root) throws IOException {
    return new MountControlAuthorizer(
        (int) Files.getAttribute(Path.of("/proc/self"), "unix:uid"), root);
  }

  /**
   * Checks that the caller is authorized.
   *
   * @throws ErrorCodeException EACCES if it is not
   */
  void require(CallerCredentials caller) throws ErrorCodeException {
    if (caller.uid() != 0 && caller.uid() != mountUid && !mayWrite(caller, root.attributes())) {
      throw new ErrorCodeException(
          ErrorCode.EACCES,
          "only root, the user who mounted, and users with write access to the root"
              + " directory may do this");
    }
  }

  /**
   * Checks write permission as the kernel does: the first matching class (owner, group, others)
   * decides. On a sticky directory only the owner qualifies, because other users may manage only
   * their own entries. An unknown caller may be in any class.
   */
  private static boolean mayWrite(CallerCredentials caller, Attributes directory) {
    if (!caller.isKnown()) {
      return !directory.isSticky() && (directory.mode() & ALL_WRITE) == ALL_WRITE;
    }
    if (caller.uid() == directory.uid()) {
      return (directory.mode() & OWNER_WRITES) != 0;
    }
    if (directory.isSticky()) {
      return false;
    }
    if (caller.isInGroup(directory.gid())) {
      return (directory.mode() & GROUP_WRITES) != 0;
    }
    return (directory.mode() & OTHERS_WRITE) != 0;
  }
}

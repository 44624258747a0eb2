package io.curvefs.client.mount;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.vfs.ControlAttributes.Asker;
import io.curvefs.error.Refusal;
import io.curvefs.error.RefusedException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Authorizes control commands to a mount and access to the file names in its warmup jobs. Allows
 * root, the user who mounted, and users with write access to the mount's root directory.
 */
final class WarmupRights {
  private static final int OWNER_WRITES = 0200;
  private static final int GROUP_WRITES = 0020;
  private static final int OTHERS_WRITE = 0002;

  private final int mounter;
  private final Root root;

  /** Supplies the current attributes of the mount's root directory. */
  @FunctionalInterface
  interface Root {
    Attributes attributes() throws RefusedException;
  }

  /**
   * Creates the authorizer.
   *
   * @param mounter the uid of the mount process
   */
  WarmupRights(int mounter, Root root) {
    this.mounter = mounter;
    this.root = root;
  }

  static WarmupRights ofThisProcess(Root root) throws IOException {
    return new WarmupRights((int) Files.getAttribute(Path.of("/proc/self"), "unix:uid"), root);
  }

  /**
   * Checks that the caller is authorized.
   *
   * @throws RefusedException EACCES if it is not
   */
  void require(Asker asker) throws RefusedException {
    if (asker.uid() != 0 && asker.uid() != mounter && !mayWrite(asker, root.attributes())) {
      throw new RefusedException(
          Refusal.EACCES,
          "only root, the user who mounted, and users with write access to the root"
              + " directory may do this");
    }
  }

  /**
   * Checks write permission as the kernel does: the first matching class (owner, group, others)
   * decides. On a sticky directory only the owner qualifies, because other users may manage only
   * their own entries.
   */
  private static boolean mayWrite(Asker asker, Attributes directory) {
    if (asker.uid() == directory.uid()) {
      return (directory.mode() & OWNER_WRITES) != 0;
    }
    if (directory.isSticky()) {
      return false;
    }
    if (asker.isIn(directory.gid())) {
      return (directory.mode() & GROUP_WRITES) != 0;
    }
    return (directory.mode() & OTHERS_WRITE) != 0;
  }
}

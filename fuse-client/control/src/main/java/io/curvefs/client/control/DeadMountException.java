package io.curvefs.client.control;

import java.io.IOException;
import java.nio.file.Path;

/** Thrown when a mount is still in the mount table but its process has exited. */
public final class DeadMountException extends IOException {
  private static final long serialVersionUID = 1;

  DeadMountException(Path root) {
    super("the process of the mount at " + root + " is dead: unmount it with 'curvefs umount'");
  }
}

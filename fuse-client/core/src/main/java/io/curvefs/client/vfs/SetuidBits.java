package io.curvefs.client.vfs;

import io.curvefs.client.meta.Attributes;

/**
 * Clears the setuid and setgid bits, which run a program with the rights of its owner or group.
 * They are cleared when an unprivileged user modifies the file and on every change of owner, as
 * Linux does for local file systems (setattr_should_drop_suidgid).
 */
final class SetuidBits {
  private static final int SETUID = 04000;
  private static final int SETGID = 02000;
  private static final int GROUP_EXECUTE = 010;

  private SetuidBits() {}

  /**
   * Returns a file's mode after a modification by a caller that may not preserve these bits.
   * Without group execute permission setgid grants nothing, and is kept if the caller is root or in
   * the group.
   */
  static int clearedMode(Attributes file, ControlXattrs.CallerCredentials caller) {
    int mode = file.mode();
    if (file.isDirectory() || (mode & (SETUID | SETGID)) == 0) {
      return mode;
    }
    boolean groupExecutable = (mode & GROUP_EXECUTE) != 0;
    boolean staysSetgid =
        (mode & SETGID) != 0
            && !groupExecutable
            && (caller.uid() == 0 || caller.isInGroup(file.gid()));
    return mode & ~(staysSetgid ? SETUID : SETUID | SETGID);
  }
}

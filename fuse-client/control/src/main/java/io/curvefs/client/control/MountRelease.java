package io.curvefs.client.control;

import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.vfs.ControlXattrs;
import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.metrics.BuildVersion;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;

/** Refuses a mount that is older than the previous release, before a command gives it work. */
final class MountRelease {
  private static final Pattern UNSUPPORTED = Pattern.compile("0\\.[0-8]\\..*");

  private MountRelease() {}

  /**
   * Checks the mount of an inode.
   *
   * @param path the inode, as the user has named it
   */
  static void require(Path path, ControlChannel inode) throws IOException {
    if (inode.find(ControlXattrs.VERSION, Errno.EOPNOTSUPP, Errno.ENODATA) == null
        && isOlderThanPrevious(inode)) {
      throw new IOException(
          "the mount of "
              + FileNameCodec.of(path)
              + " runs a release before 0.9: run the 'curvefs upgrade' of 0.9 on it first, or unmount it and mount it again");
    }
  }

  /**
   * Release 0.9 does not report its version, and only the user who mounted can read that of its
   * process. For other callers, a mount that reports locations has the control protocol of 0.9.
   */
  private static boolean isOlderThanPrevious(ControlChannel inode) throws IOException {
    byte[] pid = inode.find(MountProtocol.PID, Errno.EACCES, Errno.EOPNOTSUPP, Errno.ENODATA);
    if (pid != null && UNSUPPORTED.matcher(BuildVersion.ofProcess(parsePid(pid))).matches()) {
      return true;
    }
    return Files.isDirectory(inode.path())
        && Files.isReadable(inode.path())
        && inode.find(ControlXattrs.LOCATION, Errno.EOPNOTSUPP, Errno.ENODATA) == null;
  }

  private static long parsePid(byte[] text) {
    return Long.parseLong(new String(text, StandardCharsets.US_ASCII));
  }

  /** Returns the error text for a request that the mount does not know. */
  static String unknownRequest(Path path) {
    return "the mount of "
        + FileNameCodec.of(path)
        + " runs an older version: run 'curvefs upgrade' on it, or remount it";
  }
}

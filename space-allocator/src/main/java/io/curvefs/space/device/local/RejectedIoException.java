package io.curvefs.space.device.local;

import io.curvefs.runtime.libc.Errno;
import java.io.IOException;
import java.util.Set;

/**
 * A system call was rejected, and has no later effect. Any other error, such as EIO, may come from
 * a driver that gave up waiting for the storage.
 */
final class RejectedIoException extends IOException {
  private static final long serialVersionUID = 1;

  private static final Set<Integer> ERRNOS =
      Set.of(
          Errno.ENOSPC,
          Errno.EDQUOT,
          Errno.EFBIG,
          Errno.EROFS,
          Errno.EPERM,
          Errno.EACCES,
          Errno.EINVAL);

  RejectedIoException(String message) {
    super(message);
  }

  /** Returns the exception for a failed call, which is of this class only after a rejection. */
  static IOException classify(int errno, String message) {
    return ERRNOS.contains(errno) ? new RejectedIoException(message) : new IOException(message);
  }
}

package io.curvefs.runtime.libc;

import jnr.ffi.LastError;
import jnr.ffi.Runtime;

/** The errno values of failed libc calls. */
public final class Errno {
  public static final int EPERM = 1;
  public static final int ENOENT = 2;
  public static final int EINTR = 4;
  public static final int EIO = 5;
  public static final int ENXIO = 6;
  public static final int EAGAIN = 11;
  public static final int EACCES = 13;
  public static final int EBUSY = 16;
  public static final int EEXIST = 17;
  public static final int ENODEV = 19;
  public static final int EINVAL = 22;
  public static final int EFBIG = 27;
  public static final int ENOSPC = 28;
  public static final int ESPIPE = 29;
  public static final int EROFS = 30;
  public static final int ERANGE = 34;
  public static final int ENOSYS = 38;
  public static final int ENODATA = 61;
  public static final int EOPNOTSUPP = 95;
  public static final int ESHUTDOWN = 108;
  public static final int EDQUOT = 122;

  private static final Runtime RUNTIME = Runtime.getSystemRuntime();

  private Errno() {}

  /** Returns the errno of this thread's last native call. */
  public static int last() {
    return LastError.getLastError(RUNTIME);
  }

  public static String text(int errno) {
    return LibC.INSTANCE.strerror(errno);
  }
}

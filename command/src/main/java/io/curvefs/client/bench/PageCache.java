package io.curvefs.client.bench;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;
import jnr.ffi.LastError;
import jnr.ffi.Runtime;

/** The kernel's cache of file content, of which anybody may have single files dropped. */
public final class PageCache {
  /** ENOENT. */
  private static final int NO_SUCH_FILE = 2;

  private PageCache() {}

  /** Content leaves the cache; attributes stay. */
  public static void drop(Collection<Path> files) throws IOException {
    for (Path file : files) {
      drop(file, true);
    }
  }

  /** The same for files so many that it is faster to have everything on the machine written. */
  public static void dropMany(Collection<Path> files) throws IOException {
    SystemCalls.INSTANCE.sync();
    for (Path file : files) {
      drop(file, false);
    }
  }

  /**
   * @param write it first, since only clean pages go
   */
  private static void drop(Path file, boolean write) throws IOException {
    int descriptor = SystemCalls.INSTANCE.open(file.toString(), SystemCalls.READ_ONLY, 0);
    if (descriptor < 0) {
      int errno = LastError.getLastError(Runtime.getSystemRuntime());
      if (errno == NO_SUCH_FILE) {
        return; // nor has it pages any more
      }
      throw failed("open", file, errno);
    }
    try {
      if (write && SystemCalls.INSTANCE.fsync(descriptor) != 0) {
        throw failed("fsync", file, LastError.getLastError(Runtime.getSystemRuntime()));
      }
      int error = SystemCalls.INSTANCE.posix_fadvise(descriptor, 0, 0, SystemCalls.DONT_NEED);
      if (error != 0) {
        throw failed("posix_fadvise", file, error);
      }
    } finally {
      SystemCalls.INSTANCE.close(descriptor);
    }
  }

  private static IOException failed(String call, Path file, int errno) {
    return new IOException(
        file + ": its page cache cannot be dropped: " + call + " failed (errno " + errno + ")");
  }
}

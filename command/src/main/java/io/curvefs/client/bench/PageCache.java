package io.curvefs.client.bench;

import io.curvefs.libc.Errno;
import io.curvefs.libc.LibC;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;

/** The kernel's cache of file content, of which anybody may have single files dropped. */
public final class PageCache {
  private PageCache() {}

  /** Content leaves the cache; attributes stay. */
  public static void drop(Collection<Path> files) throws IOException {
    for (Path file : files) {
      drop(file, true);
    }
  }

  /** The same for files so many that it is faster to have everything on the machine written. */
  public static void dropMany(Collection<Path> files) throws IOException {
    LibC.INSTANCE.sync();
    for (Path file : files) {
      drop(file, false);
    }
  }

  /**
   * @param write it first, since only clean pages go
   */
  private static void drop(Path file, boolean write) throws IOException {
    int descriptor = LibC.INSTANCE.open(file.toString(), LibC.O_CLOEXEC, 0);
    if (descriptor < 0) {
      int errno = Errno.last();
      if (errno == Errno.ENOENT) {
        return; // nor has it pages any more
      }
      throw failed("open", file, errno);
    }
    try {
      if (write && LibC.INSTANCE.fsync(descriptor) != 0) {
        throw failed("fsync", file, Errno.last());
      }
      int error = LibC.INSTANCE.posix_fadvise(descriptor, 0, 0, LibC.POSIX_FADV_DONTNEED);
      if (error != 0) {
        throw failed("posix_fadvise", file, error);
      }
    } finally {
      LibC.INSTANCE.close(descriptor);
    }
  }

  private static IOException failed(String call, Path file, int errno) {
    return new IOException(
        file + ": its page cache cannot be dropped: " + call + " failed (errno " + errno + ")");
  }
}

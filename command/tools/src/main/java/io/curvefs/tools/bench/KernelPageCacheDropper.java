package io.curvefs.tools.bench;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;

/** Drops individual files from the kernel's page cache, which requires no privileges. */
public final class KernelPageCacheDropper {
  private KernelPageCacheDropper() {}

  /** Drops the files' data from the page cache; their attributes stay cached. */
  public static void drop(Collection<Path> files) throws IOException {
    for (Path file : files) {
      drop(file);
    }
  }

  /** Fsyncs the file first, because only clean pages are dropped. */
  private static void drop(Path file) throws IOException {
    int descriptor = LibC.INSTANCE.open(file.toString(), LibC.O_CLOEXEC, 0);
    if (descriptor < 0) {
      int errno = Errno.last();
      if (errno == Errno.ENOENT) {
        return; // a deleted file has no pages to drop
      }
      throw failed("open", file, errno);
    }
    try {
      if (LibC.INSTANCE.fsync(descriptor) != 0) {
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

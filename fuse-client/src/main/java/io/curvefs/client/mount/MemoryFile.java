package io.curvefs.client.mount;

import io.curvefs.runtime.libc.Errno;
import io.curvefs.runtime.libc.LibC;
import java.io.IOException;
import java.nio.file.Path;

/** An open file in memory that has no name; see memfd_create(2). */
record MemoryFile(int descriptor) implements AutoCloseable {
  private static final int MFD_CLOEXEC = 1;

  static MemoryFile create(String label) throws IOException {
    int descriptor = LibC.INSTANCE.memfd_create(label, MFD_CLOEXEC);
    if (descriptor < 0) {
      throw new IOException("memfd_create failed: " + Errno.text(Errno.last()));
    }
    return new MemoryFile(descriptor);
  }

  /** Returns a path by which any process of this user can open the file. */
  Path path() throws IOException {
    return Path.of("/proc/self").toRealPath().resolve("fd/" + descriptor);
  }

  @Override
  public void close() {
    LibC.INSTANCE.close(descriptor);
  }
}

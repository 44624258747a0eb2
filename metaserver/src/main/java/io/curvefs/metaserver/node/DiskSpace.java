package io.curvefs.metaserver.node;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;

/** The size of a disk and its free space. */
public record DiskSpace(long totalBytes, long freeBytes) {
  /** Measures the disk that holds a directory. Thread-safe. */
  @FunctionalInterface
  public interface Reader {
    DiskSpace of(Path directory) throws IOException;
  }

  /**
   * Queries the operating system. A {@link java.nio.file.FileStore} would also read the mount table
   * on each call, and fail if that lacks the directory's mount point, as in a chroot.
   */
  public static DiskSpace of(Path directory) throws IOException {
    File file = directory.toFile();
    long freeBytes = file.getUsableSpace();
    long totalBytes = file.getTotalSpace();
    if (totalBytes == 0) { // File reports an error as 0
      throw new IOException("cannot determine the size of the disk of " + directory);
    }
    return new DiskSpace(totalBytes, freeBytes);
  }
}

package io.curvefs.cache.disk;

import java.io.IOException;
import java.nio.file.FileStore;

/** Reports a disk's free space beyond the reserve that the cache must leave to other programs. */
@FunctionalInterface
interface DiskHeadroom {
  /** Returns the bytes that may still be written; if negative, that many must be evicted. */
  long spareBytes() throws IOException;

  /** Reserves a fraction of the disk or a fixed number of bytes, whichever is larger. */
  static DiskHeadroom of(FileStore disk, double ratioMin, long bytesMin) {
    return () -> {
      long floor = Math.max((long) (disk.getTotalSpace() * ratioMin), bytesMin);
      return disk.getUsableSpace() - floor;
    };
  }
}

package io.curvefs.cache.disk;

import java.io.IOException;

/** Reports a disk's free space beyond the reserve that the cache must leave to other programs. */
@FunctionalInterface
interface DiskHeadroom {
  /** Returns the bytes that may still be written; if negative, that many must be evicted. */
  long spareBytes() throws IOException;

  /** Returns the files that may still be created; if negative, that many must be evicted. */
  default int spareInodes() throws IOException {
    return Integer.MAX_VALUE;
  }
}

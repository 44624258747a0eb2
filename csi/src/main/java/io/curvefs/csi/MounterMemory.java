package io.curvefs.csi;

import io.curvefs.client.text.ByteSize;

/** Divides the memory of a mounter's container among its mounts. Pure. */
public record MounterMemory(long totalBytes) {
  /** For the mounter's own process. */
  private static final long RESERVED_BYTES = 256L << 20;

  private static final long MOUNT_BYTES_MIN = 512L << 20;

  /**
   * Returns the limit of each mount. Lowering a limit restarts the mount's worker, so the count is
   * rounded up to a power of two.
   */
  long bytesPerMount(int mounts) {
    int shares = Integer.highestOneBit(2 * mounts - 1);
    return Math.max(MOUNT_BYTES_MIN, (totalBytes - RESERVED_BYTES) / shares);
  }

  /** Returns a warning if that many mounts do not fit; otherwise an empty string. */
  String warning(int mounts) {
    long needed = RESERVED_BYTES + mounts * MOUNT_BYTES_MIN;
    return needed <= totalBytes
        ? ""
        : "the mounts of this node need %s, but --memory is %s: raise the mounter's memory request"
            .formatted(ByteSize.text(needed), ByteSize.text(totalBytes));
  }
}

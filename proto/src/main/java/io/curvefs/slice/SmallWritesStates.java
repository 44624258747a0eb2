package io.curvefs.slice;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.SmallWrites;

/** Interprets {@code FileSystem.small_writes}. */
public final class SmallWritesStates {
  private SmallWritesStates() {}

  /** Whether commits may carry inline blocks. If so, all metaservers support them. */
  public static boolean isActive(FileSystem fileSystem) {
    return fileSystem.getSmallWrites().getState() == SmallWrites.State.ACTIVE;
  }

  /** Whether no group has or accepts an inline block. */
  public static boolean isDrained(FileSystem fileSystem) {
    return fileSystem.getSmallWrites().getState() == SmallWrites.State.DRAINED;
  }

  /**
   * Whether the storage permits small writes. Inline blocks are stored on the metaservers' disks,
   * which server-side encryption does not cover.
   */
  public static boolean isEligible(FileSystem fileSystem) {
    return !fileSystem.hasVolumeStorage()
        && fileSystem.getObjectStore().getOptions().getSse().isEmpty();
  }
}

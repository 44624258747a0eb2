package io.curvefs.metaserver.space;

import io.curvefs.space.VolumeSet;

/**
 * The volumes of one poolset of a file system, optionally restricted to those that a client can
 * write to.
 */
public record VolumePool(int fileSystem, String poolSet, VolumeSet volumes) {
  /** Creates a pool with all volumes of the poolset. */
  public VolumePool(int fileSystem, String poolSet) {
    this(fileSystem, poolSet, VolumeSet.ANY);
  }

  /** Returns this pool without its restriction to certain volumes. */
  public VolumePool unrestricted() {
    return new VolumePool(fileSystem, poolSet);
  }
}

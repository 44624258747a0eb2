package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.time.InstantSource;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A cache directory without files. The real {@link DiskCacheIndex} admits and evicts its blocks.
 */
public final class SimulatedDisk {
  private final DiskCacheIndex index;
  private final long bytesMax;
  private final int filesMax;

  public SimulatedDisk(long bytesMax, int filesMax, InstantSource clock, Set<Long> removedInodes) {
    RemovedFiles removed =
        inodes -> inodes.stream().filter(removedInodes::contains).collect(Collectors.toSet());
    this.index = new DiskCacheIndex(filesMax, Runnable::run, clock, removed);
    this.bytesMax = bytesMax;
    this.filesMax = filesMax;
  }

  public int filesMax() {
    return filesMax;
  }

  public int blocks() {
    return index.blocks();
  }

  public boolean contains(SliceBlockId id) {
    return index.contains(id);
  }

  public boolean wouldAdmit(SliceBlockId id) {
    return index.wouldAdmit(id, bytesMax, filesMax);
  }

  /** Returns whether the read is a hit. */
  public boolean read(SliceBlockId id) {
    boolean isHit = index.contains(id);
    if (isHit) {
      index.recordHit(id);
    } else {
      index.recordMiss(id);
    }
    return isHit;
  }

  public void offer(SliceBlockId id) throws IOException {
    DiskCacheIndex.SpaceClaimResult claim = index.claim(id, bytesMax, filesMax, false);
    while (claim == DiskCacheIndex.SpaceClaimResult.EVICT_FIRST) {
      index.deletionEnded(Objects.requireNonNull(index.takeVictim()), false);
      claim = index.claim(id, bytesMax, filesMax, false);
    }
    if (claim == DiskCacheIndex.SpaceClaimResult.GRANTED) {
      index.recordWritten(id, null);
    }
  }
}

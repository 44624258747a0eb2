package io.curvefs.cache.disk;

import io.curvefs.cache.SliceBlockId;
import java.io.IOException;
import java.time.Duration;
import java.util.Set;

/**
 * Tells the disk cache which files any host has removed. Thread-safe. Calls change nothing, and end
 * within {@link #TIMEOUT}. A wrong answer affects only the order of eviction.
 */
@FunctionalInterface
public interface RemovedFiles {
  Duration TIMEOUT = Duration.ofSeconds(1);

  RemovedFiles NONE = inodes -> Set.of();

  /** Returns those of the inodes that no longer have a name. */
  Set<Long> among(Set<Long> inodes) throws IOException;

  /**
   * Whether the block is known to be of an earlier version or history of a file on volumes. Does
   * not block.
   */
  default boolean isOutdated(SliceBlockId block) {
    return false;
  }
}

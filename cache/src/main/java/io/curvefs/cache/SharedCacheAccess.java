package io.curvefs.cache;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The cache that hosts share, without the local tiers and without admission. Thread-safe. Every
 * call may be repeated and ends within a bounded time. Any value may be evicted at any moment.
 */
public interface SharedCacheAccess {
  /**
   * Identifies the servers and the key: the same on all hosts that can read each other's blocks,
   * and 0 if there are no servers.
   */
  long clusterId();

  /** Returns what the servers in service can hold. Sends no request. */
  long capacityBytes();

  /** Returns those of the blocks that are cached. */
  Set<SliceBlockId> present(Collection<SliceBlockId> ids) throws IOException;

  /** Stores a block. The caller keeps the buffers, whose positions do not change. */
  void put(SliceBlockId id, List<ByteBuffer> content) throws IOException;

  /** Deletes a block, and returns whether any of it was cached. */
  @CanIgnoreReturnValue
  boolean evict(SliceBlockId id) throws IOException;

  /** Returns a copy of a block, or null. Neither counts in the hit rate. */
  @Nullable ByteBuffer get(SliceBlockId id) throws IOException;
}

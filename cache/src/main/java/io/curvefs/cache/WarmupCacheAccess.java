package io.curvefs.cache;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Set;

/**
 * Block-level access to the disk and memcached tiers for warmups. Unlike {@link BlockCache}, it
 * reports failures. Thread-safe. All methods are blocking, subject to the timeouts of the tiers and
 * the source.
 */
public interface WarmupCacheAccess {
  /** Returns whether this mount currently has the tier. */
  boolean exists(PersistentCacheTier tier);

  /**
   * Announces blocks that will be warmed soon. A large range read of such a block fetches all of
   * it, so that its data is transferred only once.
   */
  default void expect(Collection<SliceBlockId> ids) {}

  /**
   * Ensures that the tier has the whole block, copying it from the fastest tier that has it, or
   * else from the source. The block has been written on return. No copy is kept in memory.
   * Idempotent: a block that is already present only gets the hold.
   *
   * @return bytes transferred; 0 if the tier already had the block
   * @throws CacheFullException if eviction cannot free enough space, which is usually detected
   *     before the block is loaded
   * @throws IOException if the block cannot be read or cannot be written; the message says which
   */
  int warm(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) throws IOException;

  /**
   * Like {@link #warm}, for a block that {@link #present} has just reported missing. Skips a second
   * lookup on the shared servers.
   */
  int warmMissing(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) throws IOException;

  /**
   * Like {@link #warm} for memcached, for a block that the disk needs too.
   *
   * @param whileLoaded runs only if the block was loaded, even if memcached has rejected it. It can
   *     warm the disk without another transfer.
   */
  default int warmMemcached(SliceBlockId id, WarmupHold hold, Runnable whileLoaded)
      throws IOException {
    return warm(id, PersistentCacheTier.MEMCACHED, hold);
  }

  /**
   * Accounts for a block that {@link #present} has just reported. In a tier without holds, a job
   * must count the blocks it relies on, or its later writes would evict them.
   */
  default void recordPresent(SliceBlockId id, PersistentCacheTier tier, WarmupHold hold) {}

  /**
   * Requests that the disk cache store a file's subsequently warmed blocks in one plain file. They
   * are stored individually if the whole file does not fit or this mount does not use plain files.
   *
   * @param blocks consecutive blocks of the file, starting at {@code offset}
   */
  default void warmWhole(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {}

  /** Returns the given blocks that the tier has, without reading them in full. */
  Set<SliceBlockId> present(PersistentCacheTier tier, Collection<SliceBlockId> ids)
      throws IOException;

  /**
   * Returns the given blocks that are held or pinned in the tier, which {@link #capacity} already
   * counts as unavailable space.
   */
  Set<SliceBlockId> held(PersistentCacheTier tier, Collection<SliceBlockId> ids);

  /**
   * Removes the block from the tier and from memory, even if it is pinned.
   *
   * @return whether it was in the tier
   * @throws IOException if it may still be cached, because a disk or server that may have it failed
   *     or is out of service
   */
  boolean evict(SliceBlockId id, PersistentCacheTier tier) throws IOException;

  /** Takes the block out of memory, which a mount has even without any other tier. */
  default void evictFromMemory(SliceBlockId id) {}

  /**
   * Releases a job's hold on a block, and evicts the block unless it is pinned or held by another
   * job.
   *
   * @throws IOException as for {@link #evict}
   */
  void releaseAndEvict(SliceBlockId id, PersistentCacheTier tier, int job) throws IOException;

  /** Releases a job's hold on a block in the disk cache, and leaves the block there. */
  void releaseHold(SliceBlockId id, int job) throws IOException;

  /** Releases all holds of a job that continues. */
  void releaseHolds(int job);

  /** Releases all holds and counts of a job that has ended. Blocks that it pinned stay pinned. */
  void release(int job);

  /** Returns the space that a job holds. A block that it has warmed twice may count twice. */
  HeldSpace heldBy(int job);

  /**
   * Returns false if the disk cache still has all blocks that a job holds. Holds protect against
   * neither other processes nor failures. Costs a system call for each block.
   */
  boolean diskMayHaveLost(int job);

  /** Returns the addresses of the memcached servers that are out of service. */
  List<String> memcachedDown();

  /**
   * Removes all pins, including those of blocks that no file references any more. The unpinned
   * blocks are next in line for eviction.
   *
   * @return bytes that were pinned
   * @throws IOException if some blocks may still be pinned
   */
  long unpinAll() throws IOException;

  /**
   * Returns a number that changes whenever the tier may have lost blocks or has changed their
   * placement.
   */
  default long generation(PersistentCacheTier tier) {
    return 0;
  }

  /** Restarts the count of data that a job has stored in a tier without holds. */
  default void resetJobUsage(int job) {}

  /** Returns the tier's current capacity and usage. */
  TierSpace capacity(PersistentCacheTier tier);

  /**
   * Returns the maximum number of blocks in the tier regardless of size, or {@link Long#MAX_VALUE}
   * if unlimited.
   */
  long blocksMax(PersistentCacheTier tier);

  /**
   * Returns whether the tier has finished indexing its contents, so that its reported usage is
   * reliable.
   */
  default boolean isIndexed(PersistentCacheTier tier) {
    return true;
  }

  /**
   * Returns whether the disk caches the file whole and its space, including that of missing blocks,
   * is held or pinned.
   */
  default boolean holdsWhole(FileContentVersionId file) {
    return false;
  }

  /** Returns the number of blocks in the tier that are held or pinned and cannot be evicted. */
  long blocksHeld(PersistentCacheTier tier);

  /**
   * Estimates how many blocks a file counts as against the tier's block limit.
   *
   * @param length the file's length in bytes
   * @param bytes how many of its bytes are warmed
   */
  default long blocksOf(PersistentCacheTier tier, long length, long bytes) {
    return (bytes + SliceBlockId.BYTES_MAX - 1) / SliceBlockId.BYTES_MAX;
  }
}

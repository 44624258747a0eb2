package io.curvefs.cache;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Set;

/**
 * The tiers below memory, block by block, for a warmup: here failures are told, where a {@link
 * BlockCache} hides them. All methods may be called concurrently, and block until they are done,
 * within the bounds of the tiers and the source.
 */
public interface LastingTiers {
  /** Whether the tier exists in this mount now. */
  boolean exists(CacheTier tier);

  /**
   * Tells of blocks that will soon be warmed. Who reads a large piece of one before that has all of
   * it fetched, so that its bytes travel once.
   */
  default void expect(Collection<BlockId> ids) {}

  /**
   * Makes sure that the tier holds the whole block, taking it from the nearest tier that has it,
   * else from the source. When it returns, the block has been written where it belongs. Memory
   * keeps no copy. Repeatable: a block that is there already only gets the hold.
   *
   * @return bytes that had to be moved: 0 when the tier had the block
   * @throws CacheFullException if there is no room that others may give up, which is found out
   *     before the block is loaded, as a rule
   * @throws IOException if the block cannot be had or cannot be written; the message says which
   */
  int warm(BlockId id, CacheTier tier, Hold hold) throws IOException;

  /**
   * {@link #warm} for a block that {@link #present} has just not named: servers that many share are
   * not asked for it once more.
   */
  int bring(BlockId id, CacheTier tier, Hold hold) throws IOException;

  /**
   * Tells of a block that {@link #present} has just named: where nothing can be held, a job must
   * know what it counts on, or it pushes that out by what comes later.
   */
  default void found(BlockId id, CacheTier tier, Hold hold) {}

  /**
   * Says that the disk is to keep a file whole: what is warmed of it from now on goes into one
   * plain file. Without room for all of it, or if this mount has no use for plain files, its blocks
   * are kept one by one.
   *
   * @param blocks that follow each other in the file from an offset on
   */
  default void warmWhole(WholeFile file, long offset, List<BlockId> blocks) {}

  /** Those of the blocks that the tier has, without reading them from beginning to end. */
  Set<BlockId> present(CacheTier tier, Collection<BlockId> ids) throws IOException;

  /** Those of the blocks that are held or pinned there, so that {@link #room} counts them out. */
  Set<BlockId> held(CacheTier tier, Collection<BlockId> ids);

  /**
   * Takes the block out of the tier and out of memory, pinned or not.
   *
   * @return whether it was in the tier
   * @throws IOException if it may still be there: a place that may have it fails, or is out of
   *     service
   */
  boolean evict(BlockId id, CacheTier tier) throws IOException;

  /** Takes the block out of memory, which a mount has even without any other tier. */
  default void evictFromMemory(BlockId id) {}

  /**
   * Ends what a job holds of a block, and takes the block out if nobody else holds it or has it
   * pinned.
   *
   * @throws IOException as {@link #evict}
   */
  void giveUp(BlockId id, CacheTier tier, int job) throws IOException;

  /** Ends the holds of a job; what it pinned stays pinned. */
  void release(int job);

  /**
   * Ends all pins, also those of blocks that no file has any more. What was pinned is the next to
   * make room.
   *
   * @return bytes that were pinned
   * @throws IOException if some may still be pinned
   */
  long unpinAll() throws IOException;

  /**
   * Another number once a tier may have lost blocks that were there, or looks for them elsewhere.
   */
  default long generation(CacheTier tier) {
    return 0;
  }

  /** Where nothing can be held, what a job has stored is counted anew. */
  default void recount(int job) {}

  /** What the tier can take now. */
  TierRoom room(CacheTier tier);

  /** Most blocks that the tier holds, however small; {@link Long#MAX_VALUE}: nobody counts them. */
  long blocksMax(CacheTier tier);

  /** Whether the tier knows by now what it has, so that its room can be judged. */
  default boolean isKnown(CacheTier tier) {
    return true;
  }

  /**
   * Whether a disk keeps the file whole and its room is held or pinned, also that of blocks to
   * come.
   */
  default boolean holdsWhole(WholeFile file) {
    return false;
  }

  /** Of these, blocks that are held or pinned, and so make room for nothing. */
  long blocksHeld(CacheTier tier);

  /**
   * As how many blocks a file counts in the tier, about.
   *
   * @param length of the file in bytes
   * @param bytes of it that are warmed
   */
  default long blocksOf(CacheTier tier, long length, long bytes) {
    return (bytes + BlockId.BYTES_MAX - 1) / BlockId.BYTES_MAX;
  }
}

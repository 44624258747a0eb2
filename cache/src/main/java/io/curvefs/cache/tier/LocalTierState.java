package io.curvefs.cache.tier;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The state of this host's page pool, memory tier and disk tier, for the {@link ReadPolicy}.
 *
 * @param bypassesDisk whether a loaded block is not offered to the disk tier
 */
record LocalTierState(
    PagePool pool, MemoryTier memory, @Nullable DiskTier disk, Predicate<SliceBlockId> bypassesDisk)
    implements ReadPolicy.TierState {
  @Override
  public long memoryBytes() {
    return memory.cacheCapacity();
  }

  @Override
  public long diskBlocks() {
    return disk == null ? 0 : disk.blocksMax();
  }

  @Override
  public boolean wouldAdmitToDisk(SliceBlockId id) {
    return disk != null && !bypassesDisk.test(id) && disk.wouldAdmit(id);
  }

  @Override
  public boolean isOnDisk(SliceBlockId id) {
    return disk != null && disk.contains(id);
  }

  @Override
  public boolean wasOnDisk(SliceBlockId id) {
    return disk != null && disk.remembers(id);
  }

  @Override
  public boolean isReserved(SliceBlockId id) {
    return memory.isReserved(id);
  }

  @Override
  public boolean tryReserve(SliceBlockId id) {
    return hasPages(id, 0) && memory.reserveAhead(id);
  }

  @Override
  public boolean hasPlentyOfPages(SliceBlockId id) {
    return hasPages(id, pool.capacity() / 16);
  }

  private boolean hasPages(SliceBlockId id, int pagesToLeave) {
    return pool.shortage() == 0
        && pool.available() - pagesToLeave >= PagePool.pagesFor(id.length());
  }
}

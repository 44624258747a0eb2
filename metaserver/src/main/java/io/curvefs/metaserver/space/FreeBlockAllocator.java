package io.curvefs.metaserver.space;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.state.VolumeSpaceRows;
import io.curvefs.metaserver.state.VolumeSpaceRows.HeldBlockGroupRow;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.RowView;
import io.curvefs.metaserver.store.RowView.Row;
import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.allocator.Bitmap;
import io.curvefs.space.allocator.BlockAllocationRequest;
import io.curvefs.space.allocator.BlockGroupOccupancy;
import io.curvefs.space.allocator.SpaceAllocator;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The free blocks that the leader of one term may allocate. Invariant: a block that is free here
 * has a clear bit in the stored bitmap, and no log entry that would set the bit is in flight.
 * Conversely, a block may briefly be in use here while it is free in the stored bitmap.
 * Thread-safe.
 *
 * <p>If a pool is restricted to some of its volumes, allocations and counts cover only those
 * volumes.
 *
 * <p>A partly free block group takes 4.2 KiB of the heap, and a full or empty one about 250 bytes.
 */
public final class FreeBlockAllocator {
  private static final Logger log = LoggerFactory.getLogger(FreeBlockAllocator.class);

  /** Space is scarce when the free fraction of the blocks is below one divided by this number. */
  private static final int SCARCE_DIVISOR = 16;

  /** Space is also scarce when this many requests of the current size would exhaust it. */
  private static final int SCARCE_REQUESTS = 8;

  /** A run of 32 MiB is long enough for any file. */
  private static final int RUN_BLOCKS_MAX = VolumeLayout.GROUP_BLOCKS / 4;

  private record GroupAddress(int fileSystem, long address) {}

  /** Keyed by unrestricted pools, like all fields here unless stated otherwise. */
  @GuardedBy("this")
  private final Map<VolumePool, SpaceAllocator> allocators = new HashMap<>();

  @GuardedBy("this")
  private final Map<GroupAddress, VolumePool> pools = new HashMap<>();

  /** Number of blocks in this Raft group's own block groups, by volume. */
  @GuardedBy("this")
  private final Map<VolumePool, Map<VolumeNumber, Long>> totals = new HashMap<>();

  /** Block groups of other Raft groups from which this group has borrowed blocks. */
  @GuardedBy("this")
  private final Set<GroupAddress> borrowed = new HashSet<>();

  /** Pools whose borrowed blocks should be returned as soon as they are free. */
  @GuardedBy("this")
  private final Set<VolumePool> returnRequested = new HashSet<>();

  /**
   * Number of blocks to reclaim from the trash, keyed by the pool as requested (possibly
   * restricted).
   */
  @GuardedBy("this")
  private final Map<VolumePool, Integer> trashPurgeRequests = new HashMap<>();

  /**
   * Pools, as requested (possibly restricted), for which the coordinator last reported no block
   * group left.
   */
  @GuardedBy("this")
  private final Set<VolumePool> exhausted = new HashSet<>();

  /**
   * Loads the free space from the stored rows.
   *
   * @param rows must reflect all earlier terms; no entry of the current term may be in flight
   */
  public FreeBlockAllocator(RowView rows) {
    byte @Nullable [] after = null;
    while (true) {
      List<Row> next = rows.scan(RowKeys.heldBlockGroups(), after, 1);
      if (next.isEmpty()) {
        return;
      }
      int fileSystem = RowKeys.fileSystemOf(next.get(0).key());
      VolumeSpaceRows space = new VolumeSpaceRows(rows, fileSystem);
      for (HeldBlockGroupRow held : space.heldBlockGroups()) {
        add(new VolumePool(fileSystem, held.group().getPoolSet()), held, used(space, held));
      }
      after = RowKeys.heldBlockGroups(fileSystem + 1);
    }
  }

  /**
   * Avoids reading the bitmaps of full block groups: there may be millions, and the term cannot
   * start until all are loaded.
   */
  private static Bitmap used(VolumeSpaceRows space, HeldBlockGroupRow held) {
    int blocks = held.group().getBlocks();
    if (held.group().getUsed() < blocks) {
      return space.bitmap(held);
    }
    Bitmap full = Bitmap.ofBits(blocks);
    if (full.set(0, blocks) != Bitmap.DONE) {
      throw new IllegalStateException("a new bitmap has bits set");
    }
    return full;
  }

  private synchronized void add(VolumePool pool, HeldBlockGroupRow held, Bitmap used) {
    add(pool, held.address(), used);
    if (held.isBorrowed()) {
      borrowed.add(new GroupAddress(pool.fileSystem(), held.address()));
    } else {
      count(pool, held.address(), used.length());
    }
  }

  @GuardedBy("this")
  private void count(VolumePool pool, long address, long more) {
    totals
        .computeIfAbsent(pool, p -> new HashMap<>())
        .merge(groupAt(address).volume(), more, Long::sum);
  }

  @GuardedBy("this")
  private long total(VolumePool pool) {
    long total = 0;
    for (Map.Entry<VolumeNumber, Long> volume :
        totals.getOrDefault(pool.unrestricted(), Map.of()).entrySet()) {
      total += pool.volumes().includes(volume.getKey()) ? volume.getValue() : 0;
    }
    return total;
  }

  @GuardedBy("this")
  private void add(VolumePool pool, long address, Bitmap used) {
    allocators.computeIfAbsent(pool, p -> new SpaceAllocator()).add(groupAt(address), used);
    pools.put(new GroupAddress(pool.fileSystem(), address), pool);
  }

  private static BlockGroupId groupAt(long address) {
    return new BlockRange(address, 1).group();
  }

  /**
   * Allocates blocks. The caller owns them until they are recorded in the rows or released.
   *
   * @return about the desired number of blocks; when space is scarce only the minimum, or a share
   *     of the free blocks for a large file; less than the minimum only if it would take too many
   *     ranges and the request allows a partial result; empty if there is too little space
   */
  public synchronized List<BlockRange> allocate(VolumePool pool, AllocationRequest want) {
    SpaceAllocator allocator = allocators.get(pool.unrestricted());
    long free = free(pool);
    if (allocator == null || free < want.blocksMin()) {
      return List.of();
    }
    boolean isLarge = want.runBlocks() > SpaceAllocator.SMALL_BLOCKS_MAX;
    long share = !isScarce(pool, want.blocks()) ? free : isLarge ? free / SCARCE_REQUESTS : 0;
    int blocks = (int) Math.max(want.blocksMin(), Math.min(want.blocks(), share));
    BlockRange after = want.afterAddress() == 0 ? null : new BlockRange(want.afterAddress(), 1);
    boolean growing = want.blocks() > want.blocksMin();
    BlockAllocationRequest request =
        new BlockAllocationRequest(blocks, after, growing, want.rangesMax(), pool.volumes());
    List<BlockRange> taken =
        !isLarge && want.runBlocks() > 0 && want.runBlocks() < blocks
            ? allocator.fillGaps(request, want.runBlocks())
            : allocator.allocate(request);
    if (want.allOrNothing()
        && taken.stream().mapToInt(BlockRange::count).sum() < want.blocksMin()) {
      taken.forEach(allocator::release);
      return List.of();
    }
    return taken;
  }

  /**
   * Like {@link #allocate}, but allocates blocks to lend to another Raft group, from this group's
   * own block groups only.
   *
   * @param blocks the maximum number to allocate; capped at the number of free blocks
   */
  public synchronized List<BlockRange> allocateForLoan(VolumePool pool, int blocks, int rangesMax) {
    return allocateFrom(pool, false, blocks, rangesMax);
  }

  /**
   * Like {@link #allocate}, but allocates the free borrowed blocks so that they can be returned to
   * their lenders.
   */
  public synchronized List<BlockRange> allocateBorrowed(VolumePool pool, int rangesMax) {
    return allocateFrom(pool, true, Integer.MAX_VALUE, rangesMax);
  }

  @GuardedBy("this")
  private List<BlockRange> allocateFrom(
      VolumePool pool, boolean isBorrowed, int blocks, int rangesMax) {
    SpaceAllocator allocator = allocators.get(pool.unrestricted());
    if (allocator == null) {
      return List.of();
    }
    List<BlockGroupId> closed = new ArrayList<>();
    for (BlockGroupOccupancy usage : isBorrowed ? allocator.usages() : borrowedUsages(pool)) {
      if (!usage.closed() && isBorrowed != isBorrowed(pool, usage)) {
        allocator.setClosed(usage.id(), true);
        closed.add(usage.id());
      }
    }
    try {
      int count = (int) Math.min(blocks, free(pool));
      return count <= 0
          ? List.of()
          : allocator.allocate(
              new BlockAllocationRequest(count, null, false, rangesMax, pool.volumes()));
    } finally {
      closed.forEach(id -> allocator.setClosed(id, false));
    }
  }

  @GuardedBy("this")
  private boolean isBorrowed(VolumePool pool, BlockGroupOccupancy usage) {
    return borrowed.contains(new GroupAddress(pool.fileSystem(), usage.id().range(0, 1).address()));
  }

  /** How many borrowed blocks are free. */
  public synchronized long freeBorrowed(VolumePool pool) {
    return borrowedUsages(pool).stream()
        .filter(usage -> pool.volumes().includes(usage.id().volume()))
        .mapToLong(BlockGroupOccupancy::free)
        .sum();
  }

  @GuardedBy("this")
  private List<BlockGroupOccupancy> borrowedUsages(VolumePool pool) {
    VolumePool whole = pool.unrestricted();
    SpaceAllocator allocator = allocators.get(whole);
    List<BlockGroupOccupancy> usages = new ArrayList<>();
    for (GroupAddress group : borrowed) {
      if (allocator != null && whole.equals(pools.get(group))) {
        usages.add(allocator.usage(groupAt(group.address())));
      }
    }
    return usages;
  }

  /** Returns the addresses of the block groups from which blocks are borrowed. */
  public synchronized List<Long> borrowedBlockGroups(int fileSystem) {
    return borrowed.stream()
        .filter(group -> group.fileSystem() == fileSystem)
        .map(GroupAddress::address)
        .toList();
  }

  /**
   * Requests that free borrowed blocks be returned to their lenders, because another group needs
   * space.
   */
  public synchronized void requestReturn(VolumePool pool) {
    returnRequested.add(pool.unrestricted());
  }

  /** Returns whether {@link #requestReturn} was called for the pool, and clears the request. */
  public synchronized boolean pollReturnRequest(VolumePool pool) {
    return returnRequested.remove(pool);
  }

  /**
   * Requests that the oldest files in the trash be purged, because they hold the only space left.
   */
  public synchronized void requestTrashPurge(VolumePool pool, int blocks) {
    trashPurgeRequests.merge(pool, blocks, Math::max);
  }

  /** Returns and clears the pending {@link #requestTrashPurge} requests of a file system. */
  public synchronized Map<VolumePool, Integer> drainTrashPurgeRequests(int fileSystem) {
    Map<VolumePool, Integer> wanted = new HashMap<>(trashPurgeRequests);
    wanted.keySet().removeIf(pool -> pool.fileSystem() != fileSystem);
    trashPurgeRequests.keySet().removeAll(wanted.keySet());
    return wanted;
  }

  /**
   * Whether space is so scarce that clients should return the reserved blocks that they do not
   * need.
   */
  public synchronized boolean isScarce(VolumePool pool, int blocksWanted) {
    long free = free(pool);
    return exhausted.contains(pool)
        && (free < total(pool) / SCARCE_DIVISOR || free < (long) SCARCE_REQUESTS * blocksWanted);
  }

  /** Records whether the coordinator last reported that it has no block group left. */
  public synchronized void setExhausted(VolumePool pool, boolean nothingLeft) {
    if (nothingLeft) {
      exhausted.add(pool);
    } else {
      exhausted.remove(pool);
    }
  }

  /** Returns the number of blocks that can be allocated. */
  public synchronized long free(VolumePool pool) {
    SpaceAllocator allocator = allocators.get(pool.unrestricted());
    return allocator == null ? 0 : allocator.free(pool.volumes());
  }

  /**
   * Whether a large file would get only gaps, so that another block group should be acquired first.
   */
  public synchronized boolean hasOnlyGaps(VolumePool pool, int runBlocks) {
    SpaceAllocator allocator = allocators.get(pool.unrestricted());
    return runBlocks > SpaceAllocator.SMALL_BLOCKS_MAX
        && allocator != null
        && free(pool) > 0
        && !allocator.hasRun(pool.volumes(), Math.min(runBlocks, RUN_BLOCKS_MAX));
  }

  /** Returns the length of the longest range that can be allocated. */
  public synchronized int longestFree(VolumePool pool) {
    SpaceAllocator allocator = allocators.get(pool);
    return allocator == null ? 0 : allocator.longestFree();
  }

  /** The pool of a block; null when its block group is not held. */
  public synchronized @Nullable VolumePool poolOf(int fileSystem, long address) {
    return pools.get(new GroupAddress(fileSystem, VolumeSpaceRows.groupOf(address)));
  }

  /** Returns the pools of a file system in which this Raft group holds block groups. */
  public synchronized List<VolumePool> pools(int fileSystem) {
    return allocators.keySet().stream().filter(pool -> pool.fileSystem() == fileSystem).toList();
  }

  /** Stops allocating for a file system that is being dropped. */
  public void removeFileSystem(int fileSystem) {
    removeFileSystem(one -> one == fileSystem);
  }

  /**
   * Stops all allocation at the end of the term, even for callers that still hold a reference to
   * this object.
   */
  public void end() {
    removeFileSystem(any -> true);
  }

  private synchronized void removeFileSystem(IntPredicate fileSystem) {
    allocators.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
    totals.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
    exhausted.removeIf(pool -> fileSystem.test(pool.fileSystem()));
    pools.keySet().removeIf(group -> fileSystem.test(group.fileSystem()));
    borrowed.removeIf(group -> fileSystem.test(group.fileSystem()));
    returnRequested.removeIf(pool -> fileSystem.test(pool.fileSystem()));
    trashPurgeRequests.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
  }

  /**
   * Marks ranges as free. Their bits must already be clear in the stored bitmap. Ranges in block
   * groups that are not held are skipped.
   */
  public synchronized void release(int fileSystem, Collection<BlockRange> ranges) {
    for (BlockRange range : ranges) {
      for (BlockRange part : range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS)) {
        SpaceAllocator allocator = allocatorOf(fileSystem, part);
        if (allocator != null && !allocator.release(part)) {
          log.error("file system {}: blocks {} were free", fileSystem, part);
        }
      }
    }
  }

  /**
   * Releases allocated blocks that were not recorded in the rows. Ranges that the rows show as in
   * use are not allocated again in this term.
   */
  public void releaseIfUnused(int fileSystem, Collection<BlockRange> ranges, RowView rows) {
    VolumeSpaceRows space = new VolumeSpaceRows(rows, fileSystem);
    for (BlockRange range : ranges) {
      if (space.isFree(range)) {
        release(fileSystem, List.of(range));
      } else {
        log.error(
            "file system {}: blocks {} are in use; they were already allocated", fileSystem, range);
      }
    }
  }

  @GuardedBy("this")
  private @Nullable SpaceAllocator allocatorOf(int fileSystem, BlockRange part) {
    VolumePool pool =
        pools.get(new GroupAddress(fileSystem, VolumeSpaceRows.groupOf(part.address())));
    return pool == null ? null : allocators.get(pool);
  }

  /** Registers a block group that is newly held or has grown. */
  public synchronized void hold(VolumePool pool, long address, int blocks) {
    count(pool, address, grow(pool, address, blocks));
  }

  /** Adds or extends a block group and returns the number of new blocks. */
  @GuardedBy("this")
  private int grow(VolumePool pool, long address, int blocks) {
    SpaceAllocator allocator =
        pools.containsKey(new GroupAddress(pool.fileSystem(), address))
            ? allocators.get(pool)
            : null;
    if (allocator == null) {
      add(pool, address, Bitmap.ofBits(blocks));
      return blocks;
    }
    BlockGroupId id = groupAt(address);
    int more = Math.max(0, blocks - allocator.usage(id).blocks());
    if (more > 0) {
      allocator.grow(id, blocks);
    }
    return more;
  }

  /**
   * Registers a block group from which blocks are about to be borrowed. All its other blocks count
   * as in use.
   *
   * @param blocks the size of the block group, which may have grown
   */
  public synchronized void holdBorrowed(VolumePool pool, long address, int blocks) {
    int more = grow(pool, address, blocks);
    borrowed.add(new GroupAddress(pool.fileSystem(), address));
    SpaceAllocator allocator = allocators.get(pool);
    if (allocator != null
        && more > 0
        && !allocator.take(groupAt(address).range(blocks - more, more))) {
      throw new IllegalStateException("just now they were free");
    }
  }

  /** Removes a block group from which no block is borrowed any more. */
  public synchronized void removeBorrowed(int fileSystem, long address) {
    GroupAddress group = new GroupAddress(fileSystem, address);
    VolumePool pool = pools.get(group);
    SpaceAllocator allocator = pool == null ? null : allocators.get(pool);
    if (pool != null && allocator != null && borrowed.remove(group)) {
      allocator.drop(groupAt(address));
      pools.remove(group);
    }
  }

  /**
   * Returns the addresses of the block groups with no block in use. Excludes borrowed ones, which
   * this group cannot give to the coordinator.
   */
  public synchronized List<Long> emptyBlockGroups(VolumePool pool) {
    SpaceAllocator allocator = allocators.get(pool);
    List<Long> empty = new ArrayList<>();
    if (allocator != null) {
      for (BlockGroupOccupancy usage : allocator.usages()) {
        if (usage.isEmpty() && !usage.closed() && !isBorrowed(pool, usage)) {
          empty.add(usage.id().range(0, 1).address());
        }
      }
    }
    return empty;
  }

  /**
   * Stops allocating from a block group.
   *
   * @return false if one of its blocks is in use
   */
  public synchronized boolean close(VolumePool pool, long address) {
    SpaceAllocator allocator = allocators.get(pool);
    if (allocator == null
        || !pools.containsKey(new GroupAddress(pool.fileSystem(), address))
        || !allocator.usage(groupAt(address)).isEmpty()) {
      return false;
    }
    allocator.setClosed(groupAt(address), true);
    return true;
  }

  /** Removes a closed block group if it was dropped, and reopens it otherwise. */
  public synchronized void finishClose(int fileSystem, long address, boolean dropped) {
    GroupAddress group = new GroupAddress(fileSystem, address);
    VolumePool pool = pools.get(group);
    SpaceAllocator allocator = pool == null ? null : allocators.get(pool);
    if (pool == null || allocator == null) {
      return;
    }
    BlockGroupId id = groupAt(address);
    int blocks = allocator.usage(id).blocks();
    if (dropped && allocator.remove(id)) {
      pools.remove(group);
      count(pool, address, -blocks);
    } else {
      allocator.setClosed(id, false);
    }
  }
}

package io.curvefs.metaserver.space;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.partition.SpaceRows;
import io.curvefs.metaserver.store.Keys;
import io.curvefs.metaserver.store.View;
import io.curvefs.metaserver.store.View.Row;
import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.bitmap.Bitmap;
import io.curvefs.space.group.GroupUsage;
import io.curvefs.space.group.SpaceAllocator;
import io.curvefs.space.group.SpaceRequest;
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
 * The free blocks that the leader of one term may deal out. Invariant: a block that is free here
 * has a clear bit in the rows, and no entry that would set it is on its way. The other way round a
 * block may be in use here and free in the rows for a moment. Thread-safe.
 *
 * <p>Who names a pool without some of its volumes gets, and hears of, blocks of the others only.
 */
public final class FreeSpace {
  private static final Logger log = LoggerFactory.getLogger(FreeSpace.class);

  /** Space is scarce when less than one of so many blocks is free, ... */
  private static final int SCARCE_PART = 16;

  /** ... or when so many requests like the present one would use it up. */
  private static final int SCARCE_REQUESTS = 8;

  private record GroupAddress(int fileSystem, long address) {}

  /** Of whole pools, as all here that does not say otherwise. */
  @GuardedBy("this")
  private final Map<Pool, SpaceAllocator> allocators = new HashMap<>();

  @GuardedBy("this")
  private final Map<GroupAddress, Pool> pools = new HashMap<>();

  /** Blocks of the group's own block groups, by volume. */
  @GuardedBy("this")
  private final Map<Pool, Map<VolumeNumber, Long>> totals = new HashMap<>();

  /** Block groups of other raft groups, of which some blocks are lent to this one. */
  @GuardedBy("this")
  private final Set<GroupAddress> borrowed = new HashSet<>();

  /** Pools of which borrowed blocks are wanted back as soon as they are free. */
  @GuardedBy("this")
  private final Set<Pool> wantedBack = new HashSet<>();

  /**
   * How many blocks somebody needs that only files in the trash have; of pools as they named them.
   */
  @GuardedBy("this")
  private final Map<Pool, Integer> wantedOfTrash = new HashMap<>();

  /** Pools, as they were named, of which the coordinator had no block group left the last time. */
  @GuardedBy("this")
  private final Set<Pool> exhausted = new HashSet<>();

  /**
   * @param rows of all that earlier terms have done; nothing of this one may be under way
   */
  public FreeSpace(View rows) {
    byte @Nullable [] behind = null;
    while (true) {
      List<Row> next = rows.scan(Keys.heldBlockGroups(), behind, 1);
      if (next.isEmpty()) {
        return;
      }
      int fileSystem = Keys.fileSystemOf(next.get(0).key());
      SpaceRows space = new SpaceRows(rows, fileSystem);
      for (SpaceRows.Held held : space.heldBlockGroups()) {
        add(new Pool(fileSystem, held.group().getPoolSet()), held, used(space, held));
      }
      behind = Keys.heldBlockGroups(fileSystem + 1);
    }
  }

  /** Of full block groups there may be millions, and the term cannot begin before. */
  private static Bitmap used(SpaceRows space, SpaceRows.Held held) {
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

  private synchronized void add(Pool pool, SpaceRows.Held held, Bitmap used) {
    add(pool, held.address(), used);
    if (held.isBorrowed()) {
      borrowed.add(new GroupAddress(pool.fileSystem(), held.address()));
    } else {
      count(pool, held.address(), used.length());
    }
  }

  @GuardedBy("this")
  private void count(Pool pool, long address, long more) {
    totals
        .computeIfAbsent(pool, p -> new HashMap<>())
        .merge(groupAt(address).volume(), more, Long::sum);
  }

  @GuardedBy("this")
  private long total(Pool pool) {
    long total = 0;
    for (Map.Entry<VolumeNumber, Long> volume :
        totals.getOrDefault(pool.whole(), Map.of()).entrySet()) {
      total += pool.volumes().includes(volume.getKey()) ? volume.getValue() : 0;
    }
    return total;
  }

  @GuardedBy("this")
  private void add(Pool pool, long address, Bitmap used) {
    allocators.computeIfAbsent(pool, p -> new SpaceAllocator()).add(groupAt(address), used);
    pools.put(new GroupAddress(pool.fileSystem(), address), pool);
  }

  private static BlockGroupId groupAt(long address) {
    return new BlockRange(address, 1).group();
  }

  /**
   * Takes blocks. They are the caller's until they are in the rows, or given back.
   *
   * @return what is wanted; no more than what is needed when space is scarce; less than that only
   *     when it would be in too many ranges, and need not be whole; nothing when there is too
   *     little
   */
  public synchronized List<BlockRange> take(Pool pool, Want want) {
    SpaceAllocator allocator = allocators.get(pool.whole());
    long free = free(pool);
    if (allocator == null || free < want.blocksMin()) {
      return List.of();
    }
    int blocks =
        isScarce(pool, want.blocks()) ? want.blocksMin() : (int) Math.min(want.blocks(), free);
    BlockRange behind = want.behind() == 0 ? null : new BlockRange(want.behind(), 1);
    boolean growing = want.blocks() > want.blocksMin();
    List<BlockRange> taken =
        allocator.allocate(
            new SpaceRequest(blocks, behind, growing, want.rangesMax(), pool.volumes()));
    if (want.whole() && taken.stream().mapToInt(BlockRange::count).sum() < want.blocksMin()) {
      taken.forEach(allocator::release);
      return List.of();
    }
    return taken;
  }

  /**
   * Takes blocks for another raft group, out of block groups that are this one's own. As {@link
   * #take}.
   *
   * @param blocks as many at most, and no more than are free
   */
  public synchronized List<BlockRange> takeToLend(Pool pool, int blocks, int rangesMax) {
    return takeOf(pool, false, blocks, rangesMax);
  }

  /** Takes borrowed blocks that are free, to be returned. As {@link #take}. */
  public synchronized List<BlockRange> takeBorrowed(Pool pool, int rangesMax) {
    return takeOf(pool, true, Integer.MAX_VALUE, rangesMax);
  }

  @GuardedBy("this")
  private List<BlockRange> takeOf(Pool pool, boolean isBorrowed, int blocks, int rangesMax) {
    SpaceAllocator allocator = allocators.get(pool.whole());
    if (allocator == null) {
      return List.of();
    }
    List<BlockGroupId> closed = new ArrayList<>();
    for (GroupUsage usage : allocator.usages()) {
      if (!usage.closed() && isBorrowed != isBorrowed(pool, usage)) {
        allocator.setClosed(usage.id(), true);
        closed.add(usage.id());
      }
    }
    try {
      int count = (int) Math.min(blocks, free(pool));
      return count <= 0
          ? List.of()
          : allocator.allocate(new SpaceRequest(count, null, false, rangesMax, pool.volumes()));
    } finally {
      closed.forEach(id -> allocator.setClosed(id, false));
    }
  }

  @GuardedBy("this")
  private boolean isBorrowed(Pool pool, GroupUsage usage) {
    return borrowed.contains(new GroupAddress(pool.fileSystem(), usage.id().range(0, 1).address()));
  }

  /** How many borrowed blocks are free. */
  public synchronized long freeBorrowed(Pool pool) {
    SpaceAllocator allocator = allocators.get(pool.whole());
    long free = 0;
    if (allocator != null && !borrowed.isEmpty()) {
      for (GroupUsage usage : allocator.usages()) {
        boolean counts = pool.volumes().includes(usage.id().volume()) && isBorrowed(pool, usage);
        free += counts ? usage.free() : 0;
      }
    }
    return free;
  }

  /** Somebody needs blocks: those that were borrowed are better given back to their lenders. */
  public synchronized void wantBack(Pool pool) {
    wantedBack.add(pool.whole());
  }

  /** Whether {@link #wantBack} was called since this was last asked. */
  public synchronized boolean takeWantedBack(Pool pool) {
    return wantedBack.remove(pool);
  }

  /** Nothing is left but what files in the trash have: the oldest of them must go. */
  public synchronized void wantOfTrash(Pool pool, int blocks) {
    wantedOfTrash.merge(pool, blocks, Math::max);
  }

  /** What {@link #wantOfTrash} was called with for a file system since this was last asked. */
  public synchronized Map<Pool, Integer> takeWantedOfTrash(int fileSystem) {
    Map<Pool, Integer> wanted = new HashMap<>(wantedOfTrash);
    wanted.keySet().removeIf(pool -> pool.fileSystem() != fileSystem);
    wantedOfTrash.keySet().removeAll(wanted.keySet());
    return wanted;
  }

  /** Whether those who have blocks that they do not need should give them back. */
  public synchronized boolean isScarce(Pool pool, int blocksWanted) {
    long free = free(pool);
    return exhausted.contains(pool)
        && (free < total(pool) / SCARCE_PART || free < (long) SCARCE_REQUESTS * blocksWanted);
  }

  /** What the coordinator last said: whether it has no block group left. */
  public synchronized void setExhausted(Pool pool, boolean nothingLeft) {
    if (nothingLeft) {
      exhausted.add(pool);
    } else {
      exhausted.remove(pool);
    }
  }

  /** How many blocks can be taken. */
  public synchronized long free(Pool pool) {
    SpaceAllocator allocator = allocators.get(pool.whole());
    return allocator == null ? 0 : allocator.free(pool.volumes());
  }

  /** The length of the longest range that can be taken. */
  public synchronized int longestFree(Pool pool) {
    SpaceAllocator allocator = allocators.get(pool);
    return allocator == null ? 0 : allocator.longestFree();
  }

  /** The pool of a block; null when its block group is not held. */
  public synchronized @Nullable Pool poolOf(int fileSystem, long address) {
    return pools.get(new GroupAddress(fileSystem, SpaceRows.groupOf(address)));
  }

  /** Pools of a file system that block groups are held of. */
  public synchronized List<Pool> pools(int fileSystem) {
    return allocators.keySet().stream().filter(pool -> pool.fileSystem() == fileSystem).toList();
  }

  /** The file system is being dropped: nothing of it is dealt out any more. */
  public void forget(int fileSystem) {
    forget(one -> one == fileSystem);
  }

  /** The term is over: nothing is dealt out any more, whoever still knows this. */
  public void end() {
    forget(any -> true);
  }

  private synchronized void forget(IntPredicate fileSystem) {
    allocators.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
    totals.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
    exhausted.removeIf(pool -> fileSystem.test(pool.fileSystem()));
    pools.keySet().removeIf(group -> fileSystem.test(group.fileSystem()));
    borrowed.removeIf(group -> fileSystem.test(group.fileSystem()));
    wantedBack.removeIf(pool -> fileSystem.test(pool.fileSystem()));
    wantedOfTrash.keySet().removeIf(pool -> fileSystem.test(pool.fileSystem()));
  }

  /**
   * Blocks are free whose bits are clear, in all of these ranges; those not held are passed over.
   */
  public synchronized void release(int fileSystem, Collection<BlockRange> ranges) {
    for (BlockRange range : ranges) {
      for (BlockRange part : range.cutAtEvery(VolumeLayout.GROUP_BLOCKS)) {
        SpaceAllocator allocator = allocatorOf(fileSystem, part);
        if (allocator != null && !allocator.release(part)) {
          log.error("file system {}: blocks {} were free", fileSystem, part);
        }
      }
    }
  }

  /**
   * Gives back blocks that the rows did not take. Those that are in use there after all are never
   * dealt out in this term.
   */
  public void giveBackFree(int fileSystem, Collection<BlockRange> ranges, View rows) {
    SpaceRows space = new SpaceRows(rows, fileSystem);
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
    Pool pool = pools.get(new GroupAddress(fileSystem, SpaceRows.groupOf(part.address())));
    return pool == null ? null : allocators.get(pool);
  }

  /** A block group is held, or has grown. */
  public synchronized void hold(Pool pool, long address, int blocks) {
    count(pool, address, grow(pool, address, blocks));
  }

  /** Returns how many blocks it has that were not known yet. */
  @GuardedBy("this")
  private int grow(Pool pool, long address, int blocks) {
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
   * Blocks of the block group are going to be borrowed; all others of it are in use.
   *
   * @param blocks that it has; it may have grown
   */
  public synchronized void holdBorrowed(Pool pool, long address, int blocks) {
    int more = grow(pool, address, blocks);
    borrowed.add(new GroupAddress(pool.fileSystem(), address));
    SpaceAllocator allocator = allocators.get(pool);
    if (allocator != null
        && more > 0
        && !allocator.take(groupAt(address).range(blocks - more, more))) {
      throw new IllegalStateException("just now they were free");
    }
  }

  /** No block of it is borrowed any more. */
  public synchronized void forgetBorrowed(int fileSystem, long address) {
    GroupAddress group = new GroupAddress(fileSystem, address);
    Pool pool = pools.get(group);
    SpaceAllocator allocator = pool == null ? null : allocators.get(pool);
    if (pool != null && allocator != null && borrowed.remove(group)) {
      allocator.drop(groupAt(address));
      pools.remove(group);
    }
  }

  /** Block groups without a block in use, by address; borrowed ones are not the group's to give. */
  public synchronized List<Long> empty(Pool pool) {
    SpaceAllocator allocator = allocators.get(pool);
    List<Long> empty = new ArrayList<>();
    if (allocator != null) {
      for (GroupUsage usage : allocator.usages()) {
        if (usage.isEmpty() && !usage.closed() && !isBorrowed(pool, usage)) {
          empty.add(usage.id().range(0, 1).address());
        }
      }
    }
    return empty;
  }

  /**
   * Deals out nothing more of a block group.
   *
   * @return false when a block of it is in use
   */
  public synchronized boolean close(Pool pool, long address) {
    SpaceAllocator allocator = allocators.get(pool);
    if (allocator == null
        || !pools.containsKey(new GroupAddress(pool.fileSystem(), address))
        || !allocator.usage(groupAt(address)).isEmpty()) {
      return false;
    }
    allocator.setClosed(groupAt(address), true);
    return true;
  }

  /** A block group that was closed is held no more, or else it is open again. */
  public synchronized void closed(int fileSystem, long address, boolean dropped) {
    GroupAddress group = new GroupAddress(fileSystem, address);
    Pool pool = pools.get(group);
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

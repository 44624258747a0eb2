package io.curvefs.space.allocator;

import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The block groups of one volume in address order, with their total free space and an index of
 * those that may have long free runs. Groups are addressed by position, which is valid until a
 * group is added or removed. Not thread-safe.
 */
final class BlockGroupTable {
  /** The position that means "not found". */
  static final int NONE = MaxSegmentTree.NONE;

  private final List<BlockGroupAllocationMap> groups = new ArrayList<>();

  /** The addresses of the groups' first blocks, ascending, followed by spare capacity. */
  private long[] addresses = new long[16];

  /** The upper bound on each open group's free runs; 0 for a closed group. */
  private MaxSegmentTree runs = new MaxSegmentTree(0);

  /**
   * Whether positions have shifted since {@link #runs} was built. It is rebuilt lazily, because
   * groups are added by the thousand.
   */
  private boolean runsStale;

  private long freeOpen;

  int size() {
    return groups.size();
  }

  BlockGroupAllocationMap at(int index) {
    return groups.get(index);
  }

  /** Returns the position of the group in which a range starts, or {@link #NONE}. */
  int indexOf(BlockRange range) {
    int index = search(range.address() & -VolumeLayout.GROUP_BLOCKS);
    return index >= 0 ? index : NONE;
  }

  /** Returns the position of a group, which must be in this table. */
  int indexOf(BlockGroupId id) {
    int index = search(id.range(0, 1).address());
    if (index < 0) {
      throw new IllegalArgumentException("block group " + id + " is not here");
    }
    return index;
  }

  private int search(long address) {
    return Arrays.binarySearch(addresses, 0, size(), address);
  }

  void add(BlockGroupId id, Bitmap used) {
    long address = id.range(0, 1).address();
    int found = search(address);
    if (found >= 0) {
      throw new IllegalArgumentException("block group " + id + " is here already");
    }
    BlockGroupAllocationMap group = new BlockGroupAllocationMap(id, used);
    int index = -found - 1;
    if (size() == addresses.length) {
      addresses = Arrays.copyOf(addresses, 2 * size());
    }
    System.arraycopy(addresses, index, addresses, index + 1, size() - index);
    addresses[index] = address;
    groups.add(index, group);
    freeOpen += group.free();
    runsStale = true;
  }

  void remove(int index) {
    countFree(index, -at(index).free());
    System.arraycopy(addresses, index + 1, addresses, index, size() - index - 1);
    groups.remove(index);
    runsStale = true;
  }

  void setClosed(int index, boolean closed) {
    BlockGroupAllocationMap group = at(index);
    countFree(index, -group.free());
    group.setClosed(closed);
    countFree(index, group.free());
    updateRunIndex(index);
  }

  void take(int index, int first, int count) {
    at(index).take(first, count);
    countFree(index, -count);
    updateRunIndex(index);
  }

  void release(int index, int first, int count) {
    at(index).release(first, count);
    countFree(index, count);
    updateRunIndex(index);
  }

  void grow(int index, int blocks) {
    int before = at(index).blocks();
    at(index).grow(blocks);
    countFree(index, blocks - before);
    updateRunIndex(index);
  }

  /** Free blocks of open groups. */
  long freeOpen() {
    return freeOpen;
  }

  private void countFree(int index, int more) {
    freeOpen += at(index).isClosed() ? 0 : more;
  }

  /** Returns the first open group with a free run of at least this length, or {@link #NONE}. */
  int first(int blocks) {
    return find(blocks, true);
  }

  /** Returns the last open group with a free run of at least this length, or {@link #NONE}. */
  int last(int blocks) {
    return find(blocks, false);
  }

  private int find(int blocks, boolean first) {
    while (true) {
      int index = first ? runs().first(blocks) : runs().last(blocks);
      if (index == NONE || at(index).find(blocks) != BlockGroupAllocationMap.NONE) {
        return index;
      }
      updateRunIndex(index); // the failed search has lowered the bound
    }
  }

  /** The length of the longest free run of open groups. */
  int longest() {
    while (true) {
      int bound = runs().max();
      if (bound == 0 || last(bound) != NONE) {
        return bound;
      }
    }
  }

  /** Updates the index with a group's current bound, which a search may have lowered. */
  void updateRunIndex(int index) {
    if (!runsStale) {
      runs.set(index, at(index).isClosed() ? 0 : at(index).longestMax());
    }
  }

  /** Checks all counters and bounds against the bitmaps; for tests. */
  void verify() {
    long free = 0;
    for (BlockGroupAllocationMap group : groups) {
      group.verify();
      free += group.isClosed() ? 0 : group.free();
    }
    if (free != freeOpen) {
      throw new AssertionError("counted free: " + freeOpen);
    }
  }

  private MaxSegmentTree runs() {
    if (runsStale) {
      runs = new MaxSegmentTree(size());
      runsStale = false;
      for (int index = 0; index < size(); index++) {
        updateRunIndex(index);
      }
    }
    return runs;
  }
}

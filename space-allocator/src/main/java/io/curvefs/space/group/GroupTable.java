package io.curvefs.space.group;

import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.bitmap.Bitmap;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * The block groups of one volume in address order, with their total free space and an index of
 * those that may have long free runs. Groups are addressed by position, which is valid until a
 * group is added or removed. Not thread-safe.
 */
final class GroupTable {
  /** The position that means "not found". */
  static final int NONE = RunIndex.NONE;

  private final List<BlockGroup> groups = new ArrayList<>();

  /** The addresses of the groups' first blocks, ascending, followed by spare capacity. */
  private long[] addresses = new long[16];

  /** The upper bound on each open group's free runs; 0 for a closed group. */
  private RunIndex runs = new RunIndex(0);

  /**
   * Whether positions have shifted since {@link #runs} was built. It is rebuilt lazily, because
   * groups are added by the thousand.
   */
  private boolean runsStale;

  private long freeOpen;

  int size() {
    return groups.size();
  }

  BlockGroup at(int place) {
    return groups.get(place);
  }

  /** Returns the position of the group in which a range starts, or {@link #NONE}. */
  int placeOf(BlockRange range) {
    int place = search(range.address() & -VolumeLayout.GROUP_BLOCKS);
    return place >= 0 ? place : NONE;
  }

  /** Returns the position of a group, which must be in this table. */
  int placeOf(BlockGroupId id) {
    int place = search(id.range(0, 1).address());
    if (place < 0) {
      throw new IllegalArgumentException("block group " + id + " is not here");
    }
    return place;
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
    BlockGroup group = new BlockGroup(id, used);
    int place = -found - 1;
    if (size() == addresses.length) {
      addresses = Arrays.copyOf(addresses, 2 * size());
    }
    System.arraycopy(addresses, place, addresses, place + 1, size() - place);
    addresses[place] = address;
    groups.add(place, group);
    freeOpen += group.free();
    runsStale = true;
  }

  void remove(int place) {
    countFree(place, -at(place).free());
    System.arraycopy(addresses, place + 1, addresses, place, size() - place - 1);
    groups.remove(place);
    runsStale = true;
  }

  void setClosed(int place, boolean closed) {
    BlockGroup group = at(place);
    countFree(place, -group.free());
    group.setClosed(closed);
    countFree(place, group.free());
    noteRuns(place);
  }

  void take(int place, int first, int count) {
    at(place).take(first, count);
    countFree(place, -count);
    noteRuns(place);
  }

  void release(int place, int first, int count) {
    at(place).release(first, count);
    countFree(place, count);
    noteRuns(place);
  }

  void grow(int place, int blocks) {
    int before = at(place).blocks();
    at(place).grow(blocks);
    countFree(place, blocks - before);
    noteRuns(place);
  }

  /** Free blocks of open groups. */
  long freeOpen() {
    return freeOpen;
  }

  private void countFree(int place, int more) {
    freeOpen += at(place).isClosed() ? 0 : more;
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
      int place = first ? runs().first(blocks) : runs().last(blocks);
      if (place == NONE || at(place).find(blocks) != BlockGroup.NONE) {
        return place;
      }
      noteRuns(place); // the failed search has lowered the bound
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
  void noteRuns(int place) {
    if (!runsStale) {
      runs.set(place, at(place).isClosed() ? 0 : at(place).longestMax());
    }
  }

  /** Checks all counters and bounds against the bitmaps; for tests. */
  void verify() {
    long free = 0;
    for (BlockGroup group : groups) {
      group.verify();
      free += group.isClosed() ? 0 : group.free();
    }
    if (free != freeOpen) {
      throw new AssertionError("counted free: " + freeOpen);
    }
  }

  private RunIndex runs() {
    if (runsStale) {
      runs = new RunIndex(size());
      runsStale = false;
      for (int place = 0; place < size(); place++) {
        noteRuns(place);
      }
    }
    return runs;
  }
}

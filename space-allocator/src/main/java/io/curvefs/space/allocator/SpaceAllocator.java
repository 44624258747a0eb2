package io.curvefs.space.allocator;

import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.VolumeSet;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Allocates the free blocks of a changing set of block groups so that files get few, long ranges
 * even after years of use.
 *
 * <ul>
 *   <li>A growing file continues directly after its last range as far as that space is free, then
 *       in the same group, then elsewhere.
 *   <li>Small requests are served from the first group upwards and large ones from the last group
 *       downwards, so that small files fill the gaps between each other and do not fragment the
 *       space that large files need.
 *   <li>A large file that will keep growing starts at the longest free run. If several such files
 *       grow at once, each gets its own run.
 *   <li>If no run is long enough, the longest runs are used first, which minimizes the number of
 *       ranges.
 * </ul>
 *
 * <p>It does not use next fit, which fragments one long run after another; {@code
 * FirstFitComparisonTest} has the measurements.
 *
 * <p>Deterministic: the same calls give the same results. Its state is not persisted: it is rebuilt
 * from the stored bitmaps, and stays correct as long as every change is applied to it. Not
 * thread-safe.
 *
 * <p>Larger requests reduce fragmentation more than anything else, so a write-out takes all its
 * blocks at once. The allocator keeps only upper bounds on free runs, because an index of them
 * would cost memory and an update for every hole.
 */
public final class SpaceAllocator {
  /** The largest request that counts as small; requests of 1 MiB or more are large. */
  public static final int SMALL_BLOCKS_MAX = 255;

  /**
   * A run in a growing file's own group is used if it can hold this many requests of the current
   * size.
   */
  private static final int ROOM_TO_GROW = 4;

  /** One table per volume, because some requests are restricted to certain volumes. */
  private final NavigableMap<VolumeNumber, BlockGroupTable> volumes = new TreeMap<>();

  /** A group's table and its position in that table. */
  private record GroupPosition(BlockGroupTable groups, int place) {}

  /**
   * Adds an open group.
   *
   * @param used one bit per block of the group, set for the blocks in use; the allocator takes
   *     ownership of it
   * @throws IllegalArgumentException if the group is already present
   */
  public void add(BlockGroupId id, Bitmap used) {
    volumes.computeIfAbsent(id.volume(), volume -> new BlockGroupTable()).add(id, used);
  }

  /** Returns the table of a group's volume, which must exist. */
  private BlockGroupTable tableOf(BlockGroupId id) {
    BlockGroupTable groups = volumes.get(id.volume());
    if (groups == null) {
      throw new IllegalArgumentException("block group " + id + " is not here");
    }
    return groups;
  }

  private BlockGroupAllocationMap group(BlockGroupId id) {
    BlockGroupTable groups = tableOf(id);
    return groups.at(groups.indexOf(id));
  }

  private List<BlockGroupTable> tablesFor(VolumeSet some) {
    List<BlockGroupTable> found = new ArrayList<>(volumes.size());
    volumes.forEach(
        (volume, groups) -> {
          if (some.includes(volume)) {
            found.add(groups);
          }
        });
    return found;
  }

  /**
   * Removes a group if all of its blocks are free.
   *
   * @return whether it was removed
   * @throws IllegalArgumentException if the group is unknown
   */
  public boolean remove(BlockGroupId id) {
    BlockGroupTable groups = tableOf(id);
    int place = groups.indexOf(id);
    if (groups.at(place).free() < groups.at(place).blocks()) {
      return false;
    }
    groups.remove(place);
    return true;
  }

  /**
   * Removes a group regardless of whether its blocks are in use.
   *
   * @throws IllegalArgumentException if the group is unknown
   */
  public void drop(BlockGroupId id) {
    BlockGroupTable groups = tableOf(id);
    groups.remove(groups.indexOf(id));
  }

  /**
   * Adds free blocks at the end of a group whose volume has grown.
   *
   * @param blocks its new length, at least the old one
   * @throws IllegalArgumentException if the group is unknown or the length is invalid
   */
  public void grow(BlockGroupId id, int blocks) {
    BlockGroupTable groups = tableOf(id);
    groups.grow(groups.indexOf(id), blocks);
  }

  /**
   * Closes or reopens a group. A closed group allows no allocations but accepts released blocks, so
   * that it can be drained.
   *
   * @throws IllegalArgumentException if the group is unknown
   */
  public void setClosed(BlockGroupId id, boolean closed) {
    BlockGroupTable groups = tableOf(id);
    groups.setClosed(groups.indexOf(id), closed);
  }

  /**
   * Allocates blocks. If the open groups of the requested volumes have too few free blocks,
   * allocates nothing. Otherwise the ranges total exactly the requested size, or less if {@link
   * BlockAllocationRequest#rangesMax} is reached. In that case the free space directly after the
   * file is one of the ranges, unless only one is allowed, and the others are the longest free
   * runs.
   *
   * @return the ranges in the order in which the file should use them, each within one group and
   *     none directly following another in the same group; empty if there is not enough space
   */
  public List<BlockRange> allocate(BlockAllocationRequest request) {
    int left = request.blocks();
    if (left > free(request.volumes())) {
      return List.of();
    }
    List<BlockGroupTable> tables = tablesFor(request.volumes());
    List<BlockRange> ranges = new ArrayList<>(2);
    left -= allocateNearFile(request, ranges);
    while (left > 0 && ranges.size() < request.rangesMax()) {
      left -= allocateAnywhere(tables, left, request.growing() && ranges.isEmpty(), ranges);
    }
    return ranges;
  }

  /**
   * Allocates for many small files: takes the first runs that can hold such a file, after the free
   * space that follows the previous range. Rather than cut off less than one file, it allocates
   * fewer blocks. Without such a run it behaves like {@link #allocate}.
   *
   * @param fileBlocks the size of a file, from 1 to the request's size
   */
  public List<BlockRange> fillGaps(BlockAllocationRequest request, int fileBlocks) {
    List<BlockGroupTable> tables = tablesFor(request.volumes());
    List<BlockRange> ranges = new ArrayList<>();
    int left = request.blocks();
    if (request.previousRange() != null) {
      left -=
          allocateNearFile(
              new BlockAllocationRequest(
                  fileBlocks, request.previousRange(), false, 1, request.volumes()),
              ranges);
    }
    while (left >= fileBlocks && ranges.size() < request.rangesMax()) {
      GroupPosition found = first(tables, fileBlocks);
      if (found == null) {
        break;
      }
      BlockGroupAllocationMap group = found.groups.at(found.place);
      int first = group.find(fileBlocks);
      left -= take(found.groups, found.place, first, group.freeFrom(first, left), ranges);
    }
    return ranges.isEmpty() ? allocate(request) : ranges;
  }

  /**
   * Allocates the free space directly after the file, and the remainder if it fits in the same
   * group.
   */
  private int allocateNearFile(BlockAllocationRequest request, List<BlockRange> ranges) {
    BlockRange previousRange = request.previousRange();
    if (previousRange == null) {
      return 0;
    }
    BlockRange last = previousRange.part(previousRange.count() - 1, 1);
    BlockGroupTable groups = volumes.get(last.volume());
    if (groups == null || !request.volumes().includes(last.volume())) {
      return 0;
    }
    int place = groups.indexOf(last);
    if (place == BlockGroupTable.NONE || groups.at(place).isClosed()) {
      return 0;
    }
    BlockGroupAllocationMap group = groups.at(place);
    int blocks = request.blocks();
    int next = Math.min(last.firstInGroup() + 1, group.blocks());
    int here = group.freeFrom(next, blocks);
    if (here == blocks || (here > 0 && request.rangesMax() > 1)) {
      take(groups, place, next, here, ranges);
    } else {
      here = 0;
    }
    int left = blocks - here;
    if (left == 0 || ranges.size() == request.rangesMax()) {
      return here;
    }
    int near =
        isLarge(left) && request.growing()
            ? findRoomToGrow(group, left)
            : group.findNear(next, left);
    groups.updateRunIndex(place);
    return near == BlockGroupAllocationMap.NONE
        ? here
        : here + take(groups, place, near, left, ranges);
  }

  private static int findRoomToGrow(BlockGroupAllocationMap group, int blocks) {
    int longest = group.longest();
    return longest >= (long) ROOM_TO_GROW * blocks
        ? group.find(longest)
        : BlockGroupAllocationMap.NONE;
  }

  /** Allocates one range, which covers the whole remainder if any run is long enough. */
  private static int allocateAnywhere(
      List<BlockGroupTable> tables, int left, boolean growing, List<BlockRange> ranges) {
    GroupPosition found = null;
    int run = left;
    if (!isLarge(left)) {
      found = first(tables, run);
    } else if (!growing) {
      found = last(tables, run);
    }
    if (found == null) {
      run = longest(tables);
      found = Objects.requireNonNull(last(tables, run));
    }
    int first = found.groups.at(found.place).find(run);
    return take(found.groups, found.place, first, Math.min(left, run), ranges);
  }

  private static @Nullable GroupPosition first(List<BlockGroupTable> tables, int run) {
    for (BlockGroupTable groups : tables) {
      int place = groups.first(run);
      if (place != BlockGroupTable.NONE) {
        return new GroupPosition(groups, place);
      }
    }
    return null;
  }

  private static @Nullable GroupPosition last(List<BlockGroupTable> tables, int run) {
    for (int i = tables.size() - 1; i >= 0; i--) {
      int place = tables.get(i).last(run);
      if (place != BlockGroupTable.NONE) {
        return new GroupPosition(tables.get(i), place);
      }
    }
    return null;
  }

  private static int longest(Collection<BlockGroupTable> tables) {
    int longest = 0;
    for (BlockGroupTable groups : tables) {
      longest = Math.max(longest, groups.longest());
    }
    return longest;
  }

  private static int take(
      BlockGroupTable groups, int place, int first, int count, List<BlockRange> ranges) {
    groups.take(place, first, count);
    ranges.add(groups.at(place).id().range(first, count));
    return count;
  }

  private static boolean isLarge(int blocks) {
    return blocks > SMALL_BLOCKS_MAX;
  }

  /**
   * Marks specific blocks as used, to apply a log entry that predates this allocator.
   *
   * @return whether all of them were free; if not, nothing has changed
   * @throws IllegalArgumentException if one of their groups is unknown
   */
  public boolean take(BlockRange range) {
    List<BlockRange> parts = parts(range);
    for (BlockRange part : parts) {
      BlockGroupAllocationMap group = group(part.group());
      if (group.freeFrom(part.firstInGroup(), part.count()) < part.count()) {
        return false;
      }
    }
    for (BlockRange part : parts) {
      BlockGroupTable groups = tableOf(part.group());
      groups.take(groups.indexOf(part.group()), part.firstInGroup(), part.count());
    }
    return true;
  }

  /**
   * Frees blocks, including in closed groups.
   *
   * @return whether all of them were in use; false indicates a double free, and nothing has changed
   * @throws IllegalArgumentException if one of their groups is unknown
   */
  public boolean release(BlockRange range) {
    List<BlockRange> parts = parts(range);
    for (BlockRange part : parts) {
      BlockGroupAllocationMap group = group(part.group());
      if (!group.isInUse(part.firstInGroup(), part.count())) {
        return false;
      }
    }
    for (BlockRange part : parts) {
      BlockGroupTable groups = tableOf(part.group());
      groups.release(groups.indexOf(part.group()), part.firstInGroup(), part.count());
    }
    return true;
  }

  /** Splits a range by block group, checking that each group is present and long enough. */
  private List<BlockRange> parts(BlockRange range) {
    List<BlockRange> parts = range.splitAtMultiplesOf(VolumeLayout.GROUP_BLOCKS);
    for (BlockRange part : parts) {
      int blocks = group(part.group()).blocks();
      if (part.firstInGroup() + part.count() > blocks) {
        throw new IllegalArgumentException(
            part + " is not in block group " + part.group() + ", which has " + blocks + " blocks");
      }
    }
    return parts;
  }

  /**
   * Returns the number of blocks that {@link #allocate} can provide: the free blocks in the open
   * groups of the given volumes.
   */
  public long free(VolumeSet some) {
    long free = 0;
    for (Map.Entry<VolumeNumber, BlockGroupTable> volume : volumes.entrySet()) {
      free += some.includes(volume.getKey()) ? volume.getValue().freeOpen() : 0;
    }
    return free;
  }

  /**
   * Returns the length of the longest range that {@link #allocate} can provide now; 0 if nothing is
   * free.
   */
  public int longestFree() {
    return longest(volumes.values());
  }

  /** Whether an open group of the given volumes has a free run of this length. */
  public boolean hasRun(VolumeSet some, int blocks) {
    return last(tablesFor(some), blocks) != null;
  }

  /** Returns the usage of a group, which must be present. */
  public BlockGroupOccupancy usage(BlockGroupId id) {
    return usage(group(id));
  }

  /**
   * Returns the usage of all groups, ordered by volume and index. {@link
   * BlockGroupOccupancy#isEmpty} identifies those that can be returned.
   */
  public List<BlockGroupOccupancy> usages() {
    List<BlockGroupOccupancy> all = new ArrayList<>();
    for (BlockGroupTable groups : volumes.values()) {
      for (int place = 0; place < groups.size(); place++) {
        all.add(usage(groups.at(place)));
      }
    }
    return all;
  }

  private static BlockGroupOccupancy usage(BlockGroupAllocationMap group) {
    return new BlockGroupOccupancy(group.id(), group.blocks(), group.free(), group.isClosed());
  }

  /** Checks all counters and bounds against the bitmaps; for tests. */
  void verify() {
    volumes.values().forEach(BlockGroupTable::verify);
  }
}

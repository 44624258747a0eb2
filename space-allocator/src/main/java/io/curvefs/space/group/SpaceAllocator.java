package io.curvefs.space.group;

import io.curvefs.space.BlockGroupId;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import io.curvefs.space.VolumeSet;
import io.curvefs.space.bitmap.Bitmap;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Gives out the free blocks of a changing set of block groups, so that files get few and long
 * ranges also after years of use.
 *
 * <ul>
 *   <li>A file that grows goes on right behind its last range, as far as that is free, else in the
 *       same group, else elsewhere.
 *   <li>Small requests are served from the first group up, large ones from the last down, so that
 *       small files do not cut up what large ones need, and fill the holes between themselves.
 *   <li>A large file that will grow further begins where the longest run is, so that it can: with
 *       several such files at once each has a run to itself.
 *   <li>When no run is long enough, the longest come first: no choice needs fewer.
 * </ul>
 *
 * <p>It does not move on through the volume with each request (next fit). That spoils one long run
 * after the other: docs/internals/volume-decisions.md has the figures.
 *
 * <p>Pure: the same calls give the same answers. What it says is known to nobody else: it is made
 * anew from stored bitmaps, and is right for as long as it hears of every change. Not thread-safe.
 */
public final class SpaceAllocator {
  /** The largest small request; from 1 MiB on they are large. */
  public static final int SMALL_BLOCKS_MAX = 255;

  /** A run in its own group suits a growing file when it holds so many more of the same request. */
  private static final int ROOM_TO_GROW = 4;

  /** By volume: some are asked for blocks of certain volumes only. */
  private final NavigableMap<VolumeNumber, GroupTable> volumes = new TreeMap<>();

  /** A group, by the table that it is in. */
  private record Place(GroupTable groups, int place) {}

  /**
   * Adds a group, open.
   *
   * @param used whose bits are the blocks in use, as many as the group has blocks. Belongs to the
   *     allocator from now on
   * @throws IllegalArgumentException if the group is here already
   */
  public void add(BlockGroupId id, Bitmap used) {
    volumes.computeIfAbsent(id.volume(), volume -> new GroupTable()).add(id, used);
  }

  /** The groups beside one that must be here. */
  private GroupTable beside(BlockGroupId id) {
    GroupTable groups = volumes.get(id.volume());
    if (groups == null) {
      throw new IllegalArgumentException("block group " + id + " is not here");
    }
    return groups;
  }

  private BlockGroup group(BlockGroupId id) {
    GroupTable groups = beside(id);
    return groups.at(groups.placeOf(id));
  }

  private List<GroupTable> on(VolumeSet some) {
    List<GroupTable> found = new ArrayList<>(volumes.size());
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
   * @throws IllegalArgumentException if the group is not here
   */
  public boolean remove(BlockGroupId id) {
    GroupTable groups = beside(id);
    int place = groups.placeOf(id);
    if (groups.at(place).free() < groups.at(place).blocks()) {
      return false;
    }
    groups.remove(place);
    return true;
  }

  /**
   * Forgets a group, whatever of it is in use or free.
   *
   * @throws IllegalArgumentException if the group is not here
   */
  public void drop(BlockGroupId id) {
    GroupTable groups = beside(id);
    groups.remove(groups.placeOf(id));
  }

  /**
   * Adds free blocks at the end of a group, because its volume has grown.
   *
   * @param blocks its new length, not less than it was
   * @throws IllegalArgumentException if the group is not here, or cannot be so long
   */
  public void grow(BlockGroupId id, int blocks) {
    GroupTable groups = beside(id);
    groups.grow(groups.placeOf(id), blocks);
  }

  /**
   * Closes a group, so that it gives no space but takes back what is released, and can be emptied;
   * or opens it again.
   *
   * @throws IllegalArgumentException if the group is not here
   */
  public void setClosed(BlockGroupId id, boolean closed) {
    GroupTable groups = beside(id);
    groups.setClosed(groups.placeOf(id), closed);
  }

  /**
   * Takes free blocks. All or nothing: the ranges hold exactly what was asked for, or there are
   * none, and nothing has changed, because fewer blocks are free in open groups of these volumes.
   * Only when {@link SpaceRequest#rangesMax} is reached they hold less. Then what is free right
   * behind the file counts as one of them, unless there may be one only, and the others are the
   * longest.
   *
   * @return the ranges in the order in which the file should use them, each within one group, none
   *     right behind another in the same group; empty if there is not enough space
   */
  public List<BlockRange> allocate(SpaceRequest request) {
    int left = request.blocks();
    if (left > free(request.volumes())) {
      return List.of();
    }
    List<GroupTable> tables = on(request.volumes());
    List<BlockRange> ranges = new ArrayList<>(2);
    left -= nearFile(request, ranges);
    while (left > 0 && ranges.size() < request.rangesMax()) {
      left -= anywhere(tables, left, request.growing() && ranges.isEmpty(), ranges);
    }
    return ranges;
  }

  /** What is free behind the file, and the rest if it fits into the same group. */
  private int nearFile(SpaceRequest request, List<BlockRange> ranges) {
    BlockRange behind = request.behind();
    if (behind == null) {
      return 0;
    }
    BlockRange last = behind.part(behind.count() - 1, 1);
    GroupTable groups = volumes.get(last.volume());
    if (groups == null || !request.volumes().includes(last.volume())) {
      return 0;
    }
    int place = groups.placeOf(last);
    if (place == GroupTable.NONE || groups.at(place).isClosed()) {
      return 0;
    }
    BlockGroup group = groups.at(place);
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
    groups.noteRuns(place);
    return near == BlockGroup.NONE ? here : here + take(groups, place, near, left, ranges);
  }

  private static int findRoomToGrow(BlockGroup group, int blocks) {
    int longest = group.longest();
    return longest >= (long) ROOM_TO_GROW * blocks ? group.find(longest) : BlockGroup.NONE;
  }

  /** One range, as long as is left if any run is. */
  private static int anywhere(
      List<GroupTable> tables, int left, boolean growing, List<BlockRange> ranges) {
    Place found = null;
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

  private static @Nullable Place first(List<GroupTable> tables, int run) {
    for (GroupTable groups : tables) {
      int place = groups.first(run);
      if (place != GroupTable.NONE) {
        return new Place(groups, place);
      }
    }
    return null;
  }

  private static @Nullable Place last(List<GroupTable> tables, int run) {
    for (int i = tables.size() - 1; i >= 0; i--) {
      int place = tables.get(i).last(run);
      if (place != GroupTable.NONE) {
        return new Place(tables.get(i), place);
      }
    }
    return null;
  }

  private static int longest(Collection<GroupTable> tables) {
    int longest = 0;
    for (GroupTable groups : tables) {
      longest = Math.max(longest, groups.longest());
    }
    return longest;
  }

  private static int take(
      GroupTable groups, int place, int first, int count, List<BlockRange> ranges) {
    groups.take(place, first, count);
    ranges.add(groups.at(place).id().range(first, count));
    return count;
  }

  private static boolean isLarge(int blocks) {
    return blocks > SMALL_BLOCKS_MAX;
  }

  /**
   * Takes certain blocks, because a log that is older than this allocator says so.
   *
   * @return whether all of them were free; else nothing has changed
   * @throws IllegalArgumentException if a group of theirs is not here
   */
  public boolean take(BlockRange range) {
    List<BlockRange> parts = parts(range);
    for (BlockRange part : parts) {
      BlockGroup group = group(part.group());
      if (group.freeFrom(part.firstInGroup(), part.count()) < part.count()) {
        return false;
      }
    }
    for (BlockRange part : parts) {
      GroupTable groups = beside(part.group());
      groups.take(groups.placeOf(part.group()), part.firstInGroup(), part.count());
    }
    return true;
  }

  /**
   * Gives blocks back, also to closed groups.
   *
   * @return whether all of them were in use; else nothing has changed, and somebody has freed
   *     blocks twice
   * @throws IllegalArgumentException if a group of theirs is not here
   */
  public boolean release(BlockRange range) {
    List<BlockRange> parts = parts(range);
    for (BlockRange part : parts) {
      BlockGroup group = group(part.group());
      if (!group.isInUse(part.firstInGroup(), part.count())) {
        return false;
      }
    }
    for (BlockRange part : parts) {
      GroupTable groups = beside(part.group());
      groups.release(groups.placeOf(part.group()), part.firstInGroup(), part.count());
    }
    return true;
  }

  /** The parts of a range in each of its groups, all of which are here and long enough. */
  private List<BlockRange> parts(BlockRange range) {
    List<BlockRange> parts = range.cutAtEvery(VolumeLayout.GROUP_BLOCKS);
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
   * How many blocks {@link #allocate} can give: those that are free in open groups of some volumes.
   */
  public long free(VolumeSet some) {
    long free = 0;
    for (Map.Entry<VolumeNumber, GroupTable> volume : volumes.entrySet()) {
      free += some.includes(volume.getKey()) ? volume.getValue().freeOpen() : 0;
    }
    return free;
  }

  /** The length of the longest range that {@link #allocate} can give now, 0 if nothing is free. */
  public int longestFree() {
    return longest(volumes.values());
  }

  /** What is known of a group that must be here. */
  public GroupUsage usage(BlockGroupId id) {
    return usage(group(id));
  }

  /** All groups, by volume and index. {@link GroupUsage#isEmpty} tells those to be given back. */
  public List<GroupUsage> usages() {
    List<GroupUsage> all = new ArrayList<>();
    for (GroupTable groups : volumes.values()) {
      for (int place = 0; place < groups.size(); place++) {
        all.add(usage(groups.at(place)));
      }
    }
    return all;
  }

  private static GroupUsage usage(BlockGroup group) {
    return new GroupUsage(group.id(), group.blocks(), group.free(), group.isClosed());
  }

  /** Compares all that is counted and bounded with the bits; for tests. */
  void verify() {
    volumes.values().forEach(GroupTable::verify);
  }
}

package io.curvefs.metaserver.state;

import io.curvefs.proto.BlockExtent;
import io.curvefs.space.BlockRange;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/**
 * Pure functions on the block extents of a chunk, which are sorted by position and do not overlap.
 */
final class BlockExtentFunctions {
  /** Number of blocks in a 64 MiB chunk. */
  static final int CHUNK_BLOCKS = 16_384;

  private BlockExtentFunctions() {}

  static long blocks(List<BlockExtent> extents) {
    return extents.stream().mapToLong(BlockExtent::getCount).sum();
  }

  /**
   * Returns whether the extents cover all of the given ranges.
   *
   * @param ranges non-overlapping ranges of the chunk
   */
  static boolean covers(List<BlockExtent> extents, List<BlockExtent> ranges) {
    List<BlockRange> there = new ArrayList<>();
    List<BlockExtent> after = replaced(extents, ranges, there);
    return blocks(after) == blocks(extents);
  }

  /**
   * Returns the extents with the added ones replacing any overlapped parts.
   *
   * @param added non-overlapping extents
   * @param dropped receives the replaced blocks
   */
  static List<BlockExtent> replaced(
      List<BlockExtent> before, List<BlockExtent> added, List<BlockRange> dropped) {
    List<BlockExtent> ordered =
        added.stream().sorted(Comparator.comparingInt(BlockExtent::getChunkBlock)).toList();
    List<BlockExtent> kept = outside(before, ordered, dropped);
    List<BlockExtent> after = new ArrayList<>(kept.size() + ordered.size());
    int next = 0;
    for (BlockExtent extent : kept) {
      while (next < ordered.size() && ordered.get(next).getChunkBlock() < extent.getChunkBlock()) {
        append(after, ordered.get(next++));
      }
      append(after, extent);
    }
    for (BlockExtent extent : ordered.subList(next, ordered.size())) {
      append(after, extent);
    }
    return after;
  }

  /** Returns the extents with a hole punched. */
  static List<BlockExtent> without(
      List<BlockExtent> before, int first, int count, List<BlockRange> dropped) {
    BlockExtent hole = BlockExtent.newBuilder().setChunkBlock(first).setCount(count).build();
    return outside(before, List.of(hole), dropped);
  }

  /**
   * Returns the parts of the extents outside the given ranges, which must be sorted and
   * non-overlapping.
   */
  private static List<BlockExtent> outside(
      List<BlockExtent> before, List<BlockExtent> ranges, List<BlockRange> dropped) {
    List<BlockExtent> kept = new ArrayList<>(before.size());
    int next = 0;
    for (BlockExtent extent : before) {
      int at = extent.getChunkBlock();
      int end = end(extent);
      while (at < end) {
        while (next < ranges.size() && end(ranges.get(next)) <= at) {
          next++;
        }
        int from = next == ranges.size() ? end : ranges.get(next).getChunkBlock();
        if (from > at) {
          int to = Math.min(from, end);
          kept.add(part(extent, at, to));
          at = to;
        } else {
          int to = Math.min(end(ranges.get(next)), end);
          dropped.add(BlockRangeProtoConverter.of(part(extent, at, to)));
          at = to;
        }
      }
    }
    return kept;
  }

  private static void append(List<BlockExtent> extents, BlockExtent added) {
    if (!extents.isEmpty()) {
      BlockExtent last = extents.get(extents.size() - 1);
      if (end(last) == added.getChunkBlock()
          && last.getAddress() + last.getCount() == added.getAddress()) {
        extents.set(
            extents.size() - 1,
            last.toBuilder().setCount(last.getCount() + added.getCount()).build());
        return;
      }
    }
    extents.add(added);
  }

  private static int end(BlockExtent extent) {
    return extent.getChunkBlock() + extent.getCount();
  }

  private static BlockExtent part(BlockExtent extent, int from, int to) {
    int skipped = from - extent.getChunkBlock();
    return BlockExtent.newBuilder()
        .setChunkBlock(from)
        .setCount(to - from)
        .setAddress(extent.getAddress() + skipped)
        .build();
  }
}

package io.curvefs.metaserver.state;

import io.curvefs.proto.BlockExtent;
import io.curvefs.space.BlockRange;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/** Converts block ranges between their protobuf and value representations. */
public final class BlockRangeProtoConverter {
  private BlockRangeProtoConverter() {}

  /**
   * Converts a protobuf range.
   *
   * @throws IllegalArgumentException if the range is not valid on any volume
   */
  public static BlockRange of(io.curvefs.proto.BlockRange range) {
    return new BlockRange(range.getAddress(), range.getCount());
  }

  /** The blocks of an extent; see {@link #of(io.curvefs.proto.BlockRange)}. */
  public static BlockRange of(BlockExtent extent) {
    return new BlockRange(extent.getAddress(), extent.getCount());
  }

  /** See {@link #of(io.curvefs.proto.BlockRange)}. */
  public static List<BlockRange> of(List<io.curvefs.proto.BlockRange> ranges) {
    return ranges.stream().map(BlockRangeProtoConverter::of).toList();
  }

  public static io.curvefs.proto.BlockRange message(BlockRange range) {
    return io.curvefs.proto.BlockRange.newBuilder()
        .setAddress(range.address())
        .setCount(range.count())
        .build();
  }

  /** Sorts the ranges and merges adjacent ones. The ranges must not overlap. */
  static List<BlockRange> merged(Collection<BlockRange> ranges) {
    List<BlockRange> merged = new ArrayList<>();
    for (BlockRange range : ranges.stream().sorted().toList()) {
      BlockRange last = merged.isEmpty() ? null : merged.get(merged.size() - 1);
      if (last != null && last.isFollowedBy(range) && last.volume().equals(range.volume())) {
        merged.set(merged.size() - 1, new BlockRange(last.address(), last.count() + range.count()));
      } else {
        merged.add(range);
      }
    }
    return merged;
  }

  /** Returns whether any two of the ranges overlap. */
  public static boolean overlap(Collection<BlockRange> ranges) {
    BlockRange last = null;
    for (BlockRange range : ranges.stream().sorted().toList()) {
      if (last != null && last.overlaps(range)) {
        return true;
      }
      last = range;
    }
    return false;
  }
}

package io.curvefs.admin.volume;

import io.curvefs.proto.BlockGroupUsage;
import io.curvefs.space.BlockRange;

/**
 * Usage of one block group by the Raft group that owns it and by those that borrowed blocks from
 * it.
 *
 * @param group the owning Raft group
 * @param used blocks allocated to files
 * @param reserved blocks reserved for writes in progress
 * @param quarantined freed blocks that cannot be reused yet
 * @param largestFree longest run of contiguous free blocks available to one Raft group
 */
public record BlockGroupUsageRow(
    long address,
    int group,
    int used,
    int reserved,
    int quarantined,
    int largestFree,
    BlockGroupUsageBar map) {
  /** Converts one Raft group's usage report. */
  public static BlockGroupUsageRow of(int reportingGroup, BlockGroupUsage usage) {
    return new BlockGroupUsageRow(
        usage.getAddress(),
        usage.getLender() == 0 ? reportingGroup : usage.getLender(),
        usage.getUsed(),
        usage.getReserved(),
        usage.getQuarantined(),
        usage.getLargestFree(),
        BlockGroupUsageBar.of(usage));
  }

  /**
   * Merges two Raft groups' views of the same block group; a block is free if it is free in either.
   */
  public BlockGroupUsageRow merge(BlockGroupUsageRow other) {
    return new BlockGroupUsageRow(
        address,
        group,
        used + other.used,
        reserved + other.reserved,
        quarantined + other.quarantined,
        Math.max(largestFree, other.largestFree),
        map.merge(other.map));
  }

  public String location() {
    return new BlockRange(address, 1).group().toString();
  }
}

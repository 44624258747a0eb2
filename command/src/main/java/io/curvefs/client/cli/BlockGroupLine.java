package io.curvefs.client.cli;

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
record BlockGroupLine(
    long address,
    int group,
    int used,
    int reserved,
    int quarantined,
    int largestFree,
    SpaceMap map) {
  /**
   * Converts one Raft group's usage report.
   *
   * @param asked the Raft group that reported it
   */
  static BlockGroupLine of(int asked, BlockGroupUsage usage) {
    return new BlockGroupLine(
        usage.getAddress(),
        usage.getLender() == 0 ? asked : usage.getLender(),
        usage.getUsed(),
        usage.getReserved(),
        usage.getQuarantined(),
        usage.getLargestFree(),
        SpaceMap.of(usage));
  }

  /**
   * Merges two Raft groups' views of the same block group; a block is free if it is free in either.
   */
  BlockGroupLine and(BlockGroupLine other) {
    return new BlockGroupLine(
        address,
        group,
        used + other.used,
        reserved + other.reserved,
        quarantined + other.quarantined,
        Math.max(largestFree, other.largestFree),
        map.and(other.map));
  }

  String place() {
    return new BlockRange(address, 1).group().toString();
  }
}

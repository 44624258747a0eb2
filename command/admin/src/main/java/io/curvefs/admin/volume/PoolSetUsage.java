package io.curvefs.admin.volume;

import io.curvefs.admin.support.JsonObject;
import io.curvefs.client.text.ByteSize;
import io.curvefs.proto.BlockGroup;
import io.curvefs.proto.SpaceUsage;
import io.curvefs.proto.Volume;
import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeLayout;
import io.curvefs.space.VolumeNumber;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The space usage of a pool set, in blocks. Unused blocks count as free whether or not a Raft group
 * holds their block group.
 *
 * @param total the capacity of all its volumes
 * @param used blocks used by files
 * @param reserved blocks reserved for writes in progress
 * @param quarantined freed blocks that cannot be reused yet
 * @param unassigned blocks not assigned to any Raft group
 * @param largestFree the largest extent that can be allocated
 * @param trashed the used blocks that belong to files in the trash
 * @param inTransit free blocks lent by one Raft group and not held by the borrower
 */
public record PoolSetUsage(
    String poolSet,
    long total,
    long used,
    long reserved,
    long quarantined,
    long unassigned,
    long largestFree,
    long trashed,
    long inTransit) {

  public long free() {
    return Math.max(0, total - used - reserved - quarantined);
  }

  /**
   * Returns the usage of each pool set.
   *
   * @param given the block groups that the coordinator has assigned
   * @param held the usage reported by the data groups
   */
  static List<PoolSetUsage> of(
      List<Volume> volumes, Collection<BlockGroup> given, Collection<SpaceUsage> held) {
    Map<String, Long> total = new TreeMap<>();
    volumes.forEach(volume -> total.merge(volume.getPoolSet(), volume.getBlocks(), Long::sum));
    List<PoolSetUsage> sums = new ArrayList<>();
    total.forEach(
        (poolSet, blocks) -> {
          List<SpaceUsage> here =
              held.stream().filter(usage -> usage.getPoolSet().equals(poolSet)).toList();
          long givenBlocks =
              given.stream()
                  .filter(block -> block.getPoolSet().equals(poolSet))
                  .mapToLong(BlockGroup::getBlocks)
                  .sum();
          long largest = here.stream().mapToLong(SpaceUsage::getLargestFree).max().orElse(0);
          sums.add(
              new PoolSetUsage(
                  poolSet,
                  blocks,
                  here.stream().mapToLong(SpaceUsage::getUsed).sum(),
                  here.stream().mapToLong(SpaceUsage::getReserved).sum(),
                  here.stream().mapToLong(SpaceUsage::getQuarantined).sum(),
                  Math.max(0, blocks - givenBlocks),
                  Math.max(largest, largestUnassigned(poolSet, volumes, given)),
                  here.stream().mapToLong(SpaceUsage::getTrashed).sum(),
                  here.stream().mapToLong(usage -> usage.getLent() - usage.getBorrowed()).sum()));
        });
    return sums;
  }

  private static long largestUnassigned(
      String poolSet, List<Volume> volumes, Collection<BlockGroup> given) {
    Set<Long> taken = given.stream().map(BlockGroup::getAddress).collect(Collectors.toSet());
    long largest = 0;
    for (Volume volume : volumes) {
      if (!volume.getPoolSet().equals(poolSet)) {
        continue;
      }
      for (long first = 0; first < volume.getBlocks(); first += VolumeLayout.GROUP_BLOCKS) {
        if (!taken.contains(address(volume, first))) {
          largest =
              Math.max(largest, Math.min(VolumeLayout.GROUP_BLOCKS, volume.getBlocks() - first));
        }
        if (largest == VolumeLayout.GROUP_BLOCKS) {
          return largest;
        }
      }
    }
    return largest;
  }

  public static long address(Volume volume, long block) {
    return BlockRange.of(new VolumeNumber(volume.getNumber()), block, 1).address();
  }

  public static long bytes(long blocks) {
    return blocks * VolumeLayout.BLOCK_BYTES;
  }

  /** Formats a block count as a human-readable size. */
  public static String text(long blocks) {
    return ByteSize.text(bytes(blocks));
  }

  /** Returns the usage as JSON, in bytes. */
  public JsonObject toJson() {
    return new JsonObject()
        .with("pool_set", poolSet)
        .with("total_bytes", bytes(total))
        .with("used_bytes", bytes(used))
        .with("trashed_bytes", bytes(trashed))
        .with("reserved_bytes", bytes(reserved))
        .with("quarantined_bytes", bytes(quarantined))
        .with("free_bytes", bytes(free()))
        .with("not_given_bytes", bytes(unassigned))
        .with("largest_free_bytes", bytes(largestFree))
        .with("between_raft_groups_bytes", bytes(inTransit));
  }
}

package io.curvefs.metaserver.state;

import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.metaserver.store.WriteSet;
import io.curvefs.proto.BlockGroup;
import io.curvefs.space.BlockRange;
import io.curvefs.space.BlockRangeMap;
import java.util.List;
import java.util.function.IntFunction;

/**
 * Computes the space rows of one block group from the blocks that files use, for Raft groups that
 * have lost rows. All other blocks are put into quarantine, because a lost row may have used them.
 *
 * @param owner the Raft group to which the coordinator has assigned the block group
 * @param logIndex the applied index of the owner
 */
public record BlockGroupLayout(int fileSystem, BlockGroup blockGroup, int owner, long logIndex) {
  /** Holds blocks only within one call. */
  private static final int SESSION = Integer.MAX_VALUE;

  /** Returns the prefixes of the tables that must be empty before the first {@link #write}. */
  public static List<byte[]> tables(int fileSystem) {
    return List.of(
        RowKeys.heldBlockGroups(fileSystem),
        RowKeys.bitmaps(fileSystem),
        RowKeys.reservations(fileSystem),
        RowKeys.quarantine(fileSystem));
  }

  /**
   * Writes the rows.
   *
   * @param used maps the blocks of files to their Raft groups
   * @param rows returns the changes to a Raft group
   */
  public void write(BlockRangeMap<Integer> used, IntFunction<WriteSet> rows) {
    BlockRange all = new BlockRange(blockGroup.getAddress(), blockGroup.getBlocks());
    BlockRangeMap<Boolean> unused = new BlockRangeMap<>();
    unused.put(all, true);
    VolumeSpaceTable own = new VolumeSpaceTable(rows.apply(owner), fileSystem, logIndex);
    own.hold(blockGroup);
    try {
      for (BlockRangeMap.Part<Integer> part : used.within(all)) {
        BlockRange range = part.range();
        unused.remove(range);
        VolumeSpaceTable user =
            new VolumeSpaceTable(rows.apply(part.value()), fileSystem, logIndex);
        if (part.value() != owner) {
          own.lend(part.value(), range);
          user.holdBorrowed(blockGroup, owner, logIndex);
          user.borrow(owner, range);
        }
        user.reserve(SESSION, range);
        user.consumeReserved(SESSION, range);
      }
      for (BlockRange range : unused.ranges()) {
        own.reserve(SESSION, range);
      }
      own.quarantineReserved(SESSION, unused.ranges(), Long.MAX_VALUE);
    } catch (StalePlanException e) {
      throw new IllegalStateException("the block group had no rows", e);
    }
  }
}

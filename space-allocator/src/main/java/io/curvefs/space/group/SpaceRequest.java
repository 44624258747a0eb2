package io.curvefs.space.group;

import io.curvefs.space.BlockRange;
import io.curvefs.space.VolumeSet;
import org.jspecify.annotations.Nullable;

/**
 * How much space is wanted, and what it is for.
 *
 * @param blocks 1 or more
 * @param behind the last range of the file that grows, or null: it has none
 * @param growing whether the file will want more space behind this. Then room to grow counts for
 *     more than filling a gap
 * @param rangesMax 1 or more. Where free space is so scattered that more ranges were needed, there
 *     is less space in the answer
 * @param volumes that all of it is to be on
 */
public record SpaceRequest(
    int blocks, @Nullable BlockRange behind, boolean growing, int rangesMax, VolumeSet volumes) {
  public SpaceRequest {
    if (blocks <= 0 || rangesMax <= 0) {
      throw new IllegalArgumentException(
          "not a request for space: " + blocks + " blocks in " + rangesMax + " ranges");
    }
  }
}

package io.curvefs.space;

import java.util.List;
import java.util.Optional;

/**
 * The place of one Raft group's reuse record in the header area of each volume. Each half of the
 * area has a volume header and then one copy of every slot. The first slots are the largest,
 * because most clusters have three groups. This is part of the on-disk format and must never
 * change.
 *
 * @param index the group's rank among the groups of the file system
 */
public record ReuseSlot(int index) {
  public static final int COUNT = 40;

  /** Its group takes part in every restore. */
  public static final ReuseSlot FIRST = new ReuseSlot(0);

  /** The part of a slot that frames the record. */
  public static final int FRAME_BYTES = 32;

  public ReuseSlot {
    if (index < 0 || index >= COUNT) {
      throw new IllegalArgumentException("no such slot: " + index);
    }
  }

  /** Returns a group's slot, or nothing if the file system has too many groups before it. */
  public static Optional<ReuseSlot> of(List<Integer> partitionGroups, int group) {
    int rank = partitionGroups.stream().distinct().toList().indexOf(group);
    return rank >= 0 && rank < COUNT ? Optional.of(new ReuseSlot(rank)) : Optional.empty();
  }

  public int bytes() {
    return (index < 3 ? 24 : index < 9 ? 4 : 1) * VolumeLayout.BLOCK_BYTES;
  }

  public int recordBytesMax() {
    return bytes() - FRAME_BYTES;
  }

  /** Returns the device offset of copy 0 or 1. */
  public long offset(int copy) {
    long offset = (long) copy * (VolumeLayout.HEADER_BYTES / 2) + VolumeLayout.BLOCK_BYTES;
    for (int before = 0; before < index; before++) {
      offset += new ReuseSlot(before).bytes();
    }
    return offset;
  }
}

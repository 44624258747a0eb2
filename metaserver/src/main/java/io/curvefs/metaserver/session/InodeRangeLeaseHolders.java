package io.curvefs.metaserver.session;

import java.util.BitSet;
import java.util.stream.IntStream;

/** Tracks the lease holders of each of 256 consecutive inode numbers. Not thread-safe. */
final class InodeRangeLeaseHolders {
  static final int BITS = 8;

  /** Holder indexes must be below this. */
  static final int HOLDERS_MAX = Short.MAX_VALUE;

  /**
   * Once this many inodes of the range have been recalled, all of its leases are recalled together.
   */
  private static final int CHANGES_MAX = 3;

  private static final short NO_HOLDER = 0;

  /** The inode may be leased by any one or more of the range's holders. */
  private static final short SEVERAL = -1;

  /** Per inode: the sole holder's index plus one, {@code NO_HOLDER} or {@code SEVERAL}. */
  private final short[] reliers = new short[1 << BITS];

  /** Inodes whose leases have been recalled. */
  private final BitSet recalled = new BitSet(1 << BITS);

  private final BitSet holders = new BitSet();

  static int offsetOf(long inode) {
    return (int) inode & ((1 << BITS) - 1);
  }

  void addLease(int offset, int holder) {
    short own = (short) (holder + 1);
    reliers[offset] = reliers[offset] == NO_HOLDER || reliers[offset] == own ? own : SEVERAL;
    holders.set(holder);
  }

  /**
   * Returns whether an inode is leased by any holder other than the given one. Pass -1 to exclude
   * none.
   */
  boolean isLeasedByOthers(int offset, int exceptHolder) {
    return reliers[offset] != NO_HOLDER && reliers[offset] != exceptHolder + 1;
  }

  /**
   * Determines the recall for an inode that is about to change and is leased by other holders.
   *
   * @return the offsets to recall: the inode alone, or all inodes that other holders lease
   */
  int[] recall(int offset, int exceptHolder) {
    recalled.set(offset);
    return recalled.cardinality() < CHANGES_MAX
        ? new int[] {offset}
        : IntStream.range(0, 1 << BITS)
            .filter(each -> isLeasedByOthers(each, exceptHolder))
            .toArray();
  }

  /** Adds the possible holders of a leased inode to a set. */
  void collectHolders(int offset, BitSet result) {
    if (reliers[offset] == SEVERAL) {
      result.or(holders);
    } else {
      result.set(reliers[offset] - 1);
    }
  }

  IntStream leasedOffsets() {
    return IntStream.range(0, reliers.length).filter(offset -> reliers[offset] != NO_HOLDER);
  }

  void clearLeases(int offset) {
    reliers[offset] = NO_HOLDER;
  }

  /** Returns whether this removed the range's last lease. */
  boolean removeHolders(BitSet ended) {
    if (!holders.intersects(ended)) {
      return false;
    }
    holders.andNot(ended);
    for (int offset = 0; offset < reliers.length; offset++) {
      if (holders.isEmpty() || (reliers[offset] > 0 && ended.get(reliers[offset] - 1))) {
        reliers[offset] = NO_HOLDER;
      }
    }
    return isEmpty();
  }

  boolean isEmpty() {
    return leasedOffsets().findAny().isEmpty();
  }
}

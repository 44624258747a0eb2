package io.curvefs.metaserver.session;

import java.util.BitSet;
import java.util.stream.IntStream;

/** Tracks the lease holders of each of 256 consecutive inode numbers. Not thread-safe. */
final class LeasedRange {
  static final int BITS = 8;

  /** Holder indexes must be below this. */
  static final int HOLDERS_MAX = Short.MAX_VALUE;

  /**
   * Once this many inodes of the range have been recalled, all of its leases are recalled together.
   */
  private static final int CHANGES_MAX = 3;

  private static final short NOBODY = 0;

  /** The inode may be leased by any one or more of the range's holders. */
  private static final short SEVERAL = -1;

  /** Per inode: the sole holder's index plus one, {@code NOBODY} or {@code SEVERAL}. */
  private final short[] reliers = new short[1 << BITS];

  /** Inodes whose leases have been recalled. */
  private final BitSet recalled = new BitSet(1 << BITS);

  private final BitSet holders = new BitSet();

  /** Returns an inode's offset within its range. */
  static int place(long inode) {
    return (int) inode & ((1 << BITS) - 1);
  }

  void rely(int place, int holder) {
    short own = (short) (holder + 1);
    reliers[place] = reliers[place] == NOBODY || reliers[place] == own ? own : SEVERAL;
    holders.set(holder);
  }

  /**
   * Returns whether an inode is leased by any holder other than the given one. Pass -1 to exclude
   * none.
   */
  boolean isRelied(int place, int but) {
    return reliers[place] != NOBODY && reliers[place] != but + 1;
  }

  /**
   * Determines the recall for an inode that is about to change and is leased by other holders.
   *
   * @param reliers receives the holders that must be sent the recall
   * @return the offsets to recall: the inode alone, or all inodes that other holders lease
   */
  int[] recall(int place, int but, BitSet reliers) {
    recalled.set(place);
    int[] places =
        recalled.cardinality() < CHANGES_MAX
            ? new int[] {place}
            : IntStream.range(0, 1 << BITS).filter(each -> isRelied(each, but)).toArray();
    for (int each : places) {
      if (this.reliers[each] == SEVERAL) {
        reliers.or(holders);
      } else {
        reliers.set(this.reliers[each] - 1);
      }
    }
    return places;
  }

  /** Returns the offsets of the leased inodes. */
  IntStream relied() {
    return IntStream.range(0, reliers.length).filter(place -> reliers[place] != NOBODY);
  }

  /** Clears all leases on an inode. */
  void forget(int place) {
    reliers[place] = NOBODY;
  }

  /** Removes all leases of a holder. */
  void end(int holder) {
    if (holders.get(holder)) {
      holders.clear(holder);
      for (int place = 0; place < reliers.length; place++) {
        if (reliers[place] == holder + 1) {
          reliers[place] = NOBODY;
        }
      }
    }
  }

  boolean isEmpty() {
    return relied().findAny().isEmpty();
  }
}

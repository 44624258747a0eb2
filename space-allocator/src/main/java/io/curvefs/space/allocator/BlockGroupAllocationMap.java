package io.curvefs.space.allocator;

import io.curvefs.space.BlockGroupId;

/**
 * The allocation state of one block group: the blocks in use, and hints about where long free runs
 * may be.
 *
 * <p>For each bitmap segment, it keeps an upper bound on the length of the free runs that
 * <em>start</em> there, so that a search can skip segments without scanning them. An allocation may
 * leave a bound too large; the next search that is misled by it corrects it. Bounds are thus
 * recomputed only when needed, and only once. Not thread-safe.
 */
final class BlockGroupAllocationMap {
  /** What {@link #find} returns when there is no such run. */
  static final int NONE = -1;

  private final BlockGroupId id;
  private Bitmap used;
  private int free;

  /**
   * Indexed by segment. Invariant: no free run that starts in a segment is longer than its entry.
   */
  private int[] runsMax;

  /** Greatest of {@link #runsMax}. */
  private int longestMax;

  /** A closed group allows no allocations but accepts released blocks. */
  private boolean closed;

  /**
   * @param used has the bits of the blocks in use set; this object takes ownership of it
   */
  BlockGroupAllocationMap(BlockGroupId id, Bitmap used) {
    this.id = id;
    this.used = used;
    free = used.length() - used.count();
    compactIfUniform();
    resetRunBounds();
  }

  /**
   * Saves the 4 KiB bitmap of a completely full or empty group. Most groups of a large volume are
   * full.
   */
  private void compactIfUniform() {
    if (free == 0 || free == blocks()) {
      used.compact();
    }
  }

  BlockGroupId id() {
    return id;
  }

  int blocks() {
    return used.length();
  }

  int free() {
    return free;
  }

  boolean isClosed() {
    return closed;
  }

  void setClosed(boolean closed) {
    this.closed = closed;
  }

  /**
   * Returns an upper bound on the length of free runs. It may be too large until {@link #find} has
   * failed.
   */
  int longestMax() {
    return Math.min(longestMax, free);
  }

  /** The length of the longest free run. */
  int longest() {
    while (longestMax() > 0 && find(longestMax()) == NONE) {
      // Each failed search lowers the bound.
    }
    return longestMax();
  }

  /** Returns the number of consecutive free blocks starting at a block, up to a limit. */
  int freeFrom(int first, int blocksMax) {
    return used.nextSet(first, first + Math.min(blocksMax, blocks() - first)) - first;
  }

  /** Returns the first block of the first free run of at least this length, or {@link #NONE}. */
  int find(int blocks) {
    if (blocks > longestMax()) {
      return NONE;
    }
    for (int segment = 0; segment < runsMax.length; segment++) {
      int found = findIn(segment, segment * Bitmap.SEGMENT_BITS, blocks);
      if (found != NONE) {
        return found;
      }
    }
    longestMax = 0;
    for (int bound : runsMax) {
      longestMax = Math.max(longestMax, bound);
    }
    if (longestMax() >= blocks) {
      // Callers search again after each failure, so a bound that does not shrink would make them
      // loop forever.
      throw new IllegalStateException(id + " does not know its free runs: " + used);
    }
    return NONE;
  }

  /**
   * Finds the first free run of this length that starts at or after a block, or else the first one
   * in the group.
   */
  int findNear(int first, int blocks) {
    if (blocks > longestMax()) {
      return NONE;
    }
    if (freeFrom(first, blocks) == blocks) {
      return first;
    }
    int from = used.nextSet(first, blocks());
    for (int segment = segmentOf(from); segment < runsMax.length; segment++) {
      int found = findIn(segment, Math.max(from, segment * Bitmap.SEGMENT_BITS), blocks);
      if (found != NONE) {
        return found;
      }
    }
    return find(blocks);
  }

  /** Scans the runs that start in a segment. A complete scan makes the segment's bound exact. */
  private int findIn(int segment, int from, int blocks) {
    if (runsMax[segment] < blocks) {
      return NONE;
    }
    int segmentBegin = segment * Bitmap.SEGMENT_BITS;
    int segmentEnd = Math.min(blocks(), segmentBegin + Bitmap.SEGMENT_BITS);
    boolean all = from == segmentBegin;
    if (all && from > 0 && !used.isSet(from - 1)) {
      from = used.nextSet(from, segmentEnd); // that run began in an earlier segment
    }
    int longest = 0;
    int begin = used.nextClear(from, segmentEnd);
    while (begin < segmentEnd) {
      int end = used.nextSet(begin, Math.min(blocks(), begin + blocks));
      if (end - begin >= blocks) {
        return begin;
      }
      longest = Math.max(longest, end - begin);
      begin = end < segmentEnd ? used.nextClear(end, segmentEnd) : segmentEnd;
    }
    if (all) {
      runsMax[segment] = longest;
    }
    return NONE;
  }

  /**
   * Marks free blocks as used.
   *
   * @throws IllegalStateException if one of them is already in use; nothing is changed then
   */
  void take(int first, int count) {
    int taken = used.set(first, count);
    if (taken != Bitmap.DONE) {
      throw new IllegalStateException(id + " block " + taken + " is in use already");
    }
    free -= count;
    compactIfUniform();
    int rest = first + count;
    if (rest < blocks() && runsMax[segmentOf(rest)] < blocks() - rest) {
      // The rest of the run now starts here, possibly in a segment in which no run started before.
      raiseRunBound(rest, used.nextSet(rest, blocks()) - rest);
    }
  }

  /**
   * Frees blocks.
   *
   * @throws IllegalStateException if one of them is already free; nothing is changed then
   */
  void release(int first, int count) {
    int clear = used.clear(first, count);
    if (clear != Bitmap.DONE) {
      throw new IllegalStateException(id + " block " + clear + " is free already");
    }
    free += count;
    compactIfUniform();
    int begin = used.clearRunBegin(first);
    raiseRunBound(begin, used.nextSet(first + count, blocks()) - begin);
  }

  /** Adds free blocks at the end. */
  void grow(int blocks) {
    int before = blocks();
    used = used.grownTo(blocks);
    free += blocks - before;
    resetRunBounds();
  }

  private void raiseRunBound(int begin, int run) {
    int segment = segmentOf(begin);
    runsMax[segment] = Math.max(runsMax[segment], run);
    longestMax = Math.max(longestMax, run);
  }

  /** Resets the bounds to values that are valid for any allocation state. */
  private void resetRunBounds() {
    runsMax = new int[used.segments()];
    for (int segment = 0; segment < runsMax.length; segment++) {
      runsMax[segment] = blocks() - segment * Bitmap.SEGMENT_BITS;
    }
    longestMax = blocks();
  }

  /** Also accepts the position just past the group's last block. */
  private static int segmentOf(int block) {
    return block / Bitmap.SEGMENT_BITS;
  }

  boolean isInUse(int first, int count) {
    return used.nextClear(first, first + count) == first + count;
  }

  /** Checks the counters and bounds against the bitmap. */
  void verify() {
    if (free != used.length() - used.count()) {
      throw new AssertionError(id + " counts " + free + " as free: " + used);
    }
    for (int begin = used.nextClear(0, blocks()); begin < blocks(); ) {
      int end = used.nextSet(begin, blocks());
      if (end - begin > runsMax[segmentOf(begin)] || end - begin > longestMax()) {
        throw new AssertionError(id + " does not know of " + (end - begin) + " at " + begin);
      }
      begin = used.nextClear(end, blocks());
    }
  }
}

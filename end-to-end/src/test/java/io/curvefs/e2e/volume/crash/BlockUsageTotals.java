package io.curvefs.e2e.volume.crash;

/**
 * Space usage of the volume, in blocks.
 *
 * @param betweenGroups free blocks in transit from one Raft group to another
 */
record BlockUsageTotals(long used, long reserved, long quarantined, long free, long betweenGroups) {
  /** Returns whether no blocks are reserved, quarantined or in transit between groups. */
  boolean isSettled() {
    return reserved == 0 && quarantined == 0 && betweenGroups == 0;
  }
}

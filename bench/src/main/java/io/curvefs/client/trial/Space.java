package io.curvefs.client.trial;

/**
 * How the volume is used, in blocks.
 *
 * @param betweenGroups free ones on their way from one raft group to another
 */
record Space(long used, long reserved, long quarantined, long free, long betweenGroups) {
  /** Nothing is on its way from one owner to another. */
  boolean isSettled() {
    return reserved == 0 && quarantined == 0 && betweenGroups == 0;
  }
}

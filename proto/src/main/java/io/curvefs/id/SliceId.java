package io.curvefs.id;

/**
 * Identifies a slice, a run of bytes that is written once. Ids are unique in the cluster without
 * coordination. A client's ids consist of its session and a counter. A group leader's ids have bit
 * 62 set and consist of the group, the time, and the log index of the entry that reserved them.
 * Both kinds include the time, which keeps them unique when a restore from backup resets sessions
 * and log indexes.
 *
 * @param value not 0, which denotes a hole wherever extents are stored
 */
public record SliceId(long value) {
  private static final int SESSIONS_MAX = 1 << 30;
  private static final int GROUPS_MAX = 1 << 14;
  private static final int SECONDS_MAX = 1 << 30;
  private static final int LOG_INDEX_BITS = 18;
  private static final long BY_LEADER = 1L << 62;

  public SliceId {
    if (value == 0) {
      throw new IllegalArgumentException("0 is a hole, not a slice");
    }
  }

  /**
   * Returns the slice id for a value of a session's counter.
   *
   * @param counter 1 or more, unsigned 32 bits
   */
  public static SliceId of(SessionId session, long counter) {
    if (counter <= 0 || counter > 0xFFFF_FFFFL) {
      throw new IllegalArgumentException("slice counter out of range: " + counter);
    }
    if (session.value() >= SESSIONS_MAX) {
      throw new IllegalArgumentException("session out of range: " + session);
    }
    return new SliceId(((long) session.value() << 32) | counter);
  }

  /**
   * Returns the slice id that a group's leader reserved with the entry at this log index.
   *
   * @param idSeconds the time of the reservation, see {@code WallClock.idSeconds}; a group logs
   *     fewer than 2^18 entries per second
   */
  public static SliceId of(RaftGroupId group, long logIndex, int idSeconds) {
    if (group.value() >= GROUPS_MAX
        || logIndex <= 0
        || idSeconds <= 0
        || idSeconds >= SECONDS_MAX) {
      throw new IllegalArgumentException(
          "slice out of range: group " + group + ", log index " + logIndex + ", " + idSeconds);
    }
    long low = logIndex & ((1L << LOG_INDEX_BITS) - 1);
    return new SliceId(
        BY_LEADER | ((long) group.value() << 48) | ((long) idSeconds << LOG_INDEX_BITS) | low);
  }

  /** Returns the bits that all ids of the same session, or of the same group's leaders, share. */
  public long writer() {
    return value & (-1L << ((value & BY_LEADER) == 0 ? 32 : 48));
  }

  @Override
  public String toString() {
    return Long.toHexString(value);
  }
}

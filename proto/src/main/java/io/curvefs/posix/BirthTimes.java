package io.curvefs.posix;

import io.curvefs.proto.Timestamp;

/** Converts birth times, which an inode stores as nanoseconds since 1970. */
public final class BirthTimes {
  /** Of the root, and of inodes from before format version 13. */
  public static final long UNKNOWN = 0;

  private static final long NANOS_PER_SECOND = 1_000_000_000;
  private static final long SECONDS_MAX = Long.MAX_VALUE / NANOS_PER_SECOND - 1;

  private BirthTimes() {}

  /** Returns {@link #UNKNOWN} for a time before 1970 or after 2262. */
  public static long nanos(Timestamp time) {
    return nanos(time.getSeconds(), time.getNanos());
  }

  public static long nanos(long seconds, int nanos) {
    return seconds < 0 || seconds > SECONDS_MAX ? UNKNOWN : seconds * NANOS_PER_SECOND + nanos;
  }

  public static Timestamp time(long nanos) {
    return Timestamp.newBuilder()
        .setSeconds(Math.floorDiv(nanos, NANOS_PER_SECOND))
        .setNanos((int) Math.floorMod(nanos, NANOS_PER_SECOND))
        .build();
  }
}

package io.curvefs.cache.disk;

/**
 * The longest time between two uses of a block, for each of the last 24 hours. It tells an idle
 * dataset from one whose epoch takes days: only the latter has long reuse times hour after hour.
 * Times are in minutes. Not thread-safe.
 */
final class ReuseTimes {
  private static final int HOURS = 24;

  /** A short burst, such as the start of a rarely used program, can fall into two hours. */
  private static final int SUSTAINED_HOURS = 3;

  private final int[] hours = new int[HOURS];
  private final long[] longest = new long[HOURS];

  void record(int previousUse, int now) {
    int hour = now / 60;
    int slot = Math.floorMod(hour, HOURS);
    longest[slot] = Math.max(hours[slot] == hour ? longest[slot] : 0, (long) now - previousUse);
    hours[slot] = hour;
  }

  /**
   * Returns whether a block has been unused for a day, and well beyond any sustained reuse time.
   */
  boolean isIdle(int lastUse, int now) {
    long unused = (long) now - lastUse;
    if (unused < HOURS * 60) {
      return false;
    }
    int hoursWithSuchReuse = 0;
    for (int slot = 0; slot < HOURS; slot++) {
      if (now / 60 - hours[slot] < HOURS && longest[slot] * 3 / 2 >= unused) {
        hoursWithSuchReuse++;
      }
    }
    return hoursWithSuchReuse < SUSTAINED_HOURS;
  }
}

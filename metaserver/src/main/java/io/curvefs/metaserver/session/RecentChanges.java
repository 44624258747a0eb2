package io.curvefs.metaserver.session;

import io.curvefs.metaserver.session.OpenTable.File;
import java.time.Duration;
import java.util.Arrays;

/**
 * Which inodes change, or have just changed, and by whom: they are not leased to others. Inodes
 * share cells: at worst, one is not leased that might be. Not thread-safe.
 */
final class RecentChanges {
  /** What was changed is likely to change again: it is not leased for so long. */
  static final Duration PAUSE = Duration.ofSeconds(3);

  /** No session has this number. */
  static final int SEVERAL = 0;

  private static final int CELLS = 1 << 16;

  /** Changes that have not ended. */
  private final int[] changing = new int[CELLS];

  /** The session that makes all of these; else {@link #SEVERAL}. */
  private final int[] changingBy = new int[CELLS];

  /** When a change ended last. */
  private final long[] changed = new long[CELLS];

  /** The session that has made it; else {@link #SEVERAL}. */
  private final int[] changedBy = new int[CELLS];

  /** When a change by another than that ended last. */
  private final long[] changedBefore = new long[CELLS];

  /**
   * @param now on the monotonic clock, as all times here
   */
  RecentChanges(long now) {
    Arrays.fill(changed, now - PAUSE.toNanos());
    Arrays.fill(changedBefore, now - PAUSE.toNanos());
  }

  private static int cell(File file) {
    return file.hashCode() & (CELLS - 1);
  }

  /**
   * An inode is about to change, or to be forgotten by those who rely on it.
   *
   * @param session that changes it; or {@link #SEVERAL}
   */
  void begin(File file, int session) {
    int cell = cell(file);
    changingBy[cell] = changing[cell] == 0 || changingBy[cell] == session ? session : SEVERAL;
    changing[cell]++;
  }

  /** All have forgotten it. */
  void end(File file) {
    changing[cell(file)]--;
  }

  /** The inode has changed, and reads that start from now on may be leased. */
  void endWithoutPause(File file, long now) {
    int cell = cell(file);
    long pauseStart = now - PAUSE.toNanos();
    changing[cell]--;
    changed[cell] += Math.max(0, pauseStart - changed[cell]);
    changedBefore[cell] += Math.max(0, pauseStart - changedBefore[cell]);
  }

  /** It has changed, or it will not. */
  void end(File file, int session, long now) {
    int cell = cell(file);
    changing[cell]--;
    if (changedBy[cell] != session || session == SEVERAL) {
      changedBefore[cell] = changed[cell];
      changedBy[cell] = session;
    }
    changed[cell] = now;
  }

  /**
   * Whether an inode that was read at a time changes by others than a session, or had just done so.
   * What the session changes itself while it is told, it hears of by the answer to that.
   */
  boolean isChangedByOthers(File file, int session, long reading) {
    int cell = cell(file);
    if (changing[cell] > 0 && changingBy[cell] != session) {
      return true;
    }
    long byOthers = changedBy[cell] == session ? changedBefore[cell] : changed[cell];
    return reading - byOthers < PAUSE.toNanos();
  }
}

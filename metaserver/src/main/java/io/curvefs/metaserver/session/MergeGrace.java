package io.curvefs.metaserver.session;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.metaserver.session.SessionOpenInodeTracker.FileKey;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Keeps the objects that a session overwrites for one to two periods while other sessions have the
 * file open, because they may need that data to merge their own writes. It is only a hint in the
 * leader's memory: a merge without the data fails. A new leader does not know the earlier
 * overwrites, so for one period it keeps the earlier garbage of all open files. Thread-safe.
 */
public final class MergeGrace {
  private static final Duration PERIOD = Duration.ofSeconds(30);

  private final SessionOpenInodeTracker opens;
  private final LongSupplier nanoTime;
  private final long inheritedLogIndex;
  private final long termStart;

  @GuardedBy("this")
  private long periodStart;

  /** For each file, a log index before its first overwrite in this period and in the last one. */
  @GuardedBy("this")
  private Map<FileKey, Long> current = new HashMap<>();

  @GuardedBy("this")
  private Map<FileKey, Long> previous = new HashMap<>();

  public MergeGrace(SessionOpenInodeTracker opens, long inheritedLogIndex, LongSupplier nanoTime) {
    this.opens = opens;
    this.inheritedLogIndex = inheritedLogIndex;
    this.nanoTime = nanoTime;
    this.termStart = nanoTime.getAsLong();
    this.periodStart = termStart;
  }

  /** Records a commit that is about to be proposed. */
  public synchronized void beforeOverwrite(FileKey file, long appliedIndex) {
    advance();
    current.putIfAbsent(file, appliedIndex);
  }

  /** Whether the garbage that a log entry has left of a file must stay. */
  public boolean keeps(FileKey file, long logIndex) {
    boolean isRecent =
        logIndex <= inheritedLogIndex
            ? nanoTime.getAsLong() - termStart < PERIOD.toNanos()
            : logIndex > keptAfter(file);
    return isRecent && opens.mayBeOpen(file);
  }

  private synchronized long keptAfter(FileKey file) {
    advance();
    return previous.getOrDefault(file, current.getOrDefault(file, Long.MAX_VALUE));
  }

  @GuardedBy("this")
  private void advance() {
    long periods = (nanoTime.getAsLong() - periodStart) / PERIOD.toNanos();
    if (periods > 0) {
      previous = periods == 1 ? current : new HashMap<>();
      current = new HashMap<>();
      periodStart += periods * PERIOD.toNanos();
    }
  }
}

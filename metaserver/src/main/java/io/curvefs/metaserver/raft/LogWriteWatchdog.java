package io.curvefs.metaserver.raft;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * Detects a hung log disk. Raft heartbeats do not touch the disk, so without this check the leader
 * would keep its role while no change could commit. Thread-safe.
 */
final class LogWriteWatchdog {
  /**
   * Clients wait for a minute, so this tolerates a slow disk and still leaves time to elect another
   * leader.
   */
  static final Duration WRITE_TIMEOUT = RaftGroupReplica.HUNG_WRITE_AGE;

  private static final int OVERDUE_CHECKS_MAX = 3;

  private final LongSupplier nanoTime;
  private final Consumer<String> fatal;
  private final List<WatchedLog> logs = new CopyOnWriteArrayList<>();

  /**
   * Creates the watchdog.
   *
   * @param nanoTime the monotonic clock
   * @param fatal receives a one-line message for the operator when a write hangs
   */
  LogWriteWatchdog(LongSupplier nanoTime, Consumer<String> fatal) {
    this.nanoTime = nanoTime;
    this.fatal = fatal;
  }

  /** The write state of one group's log. */
  final class WatchedLog {
    private final String directory;
    private final BooleanSupplier isLed;
    private volatile boolean writing;
    private volatile long since;

    /**
     * Number of consecutive checks that found the write overdue. One is not enough, because this
     * process may have been suspended.
     */
    private int overdueChecks;

    private WatchedLog(String directory, BooleanSupplier isLed) {
      this.directory = directory;
      this.isLed = isLed;
    }

    /** Records the start of a write. Only one write may be in flight. */
    void begin() {
      since = nanoTime.getAsLong();
      writing = true;
    }

    void end() {
      writing = false;
    }

    /** Returns how long the current write has taken; zero if there is none. */
    Duration writeAge() {
      long now = nanoTime.getAsLong();
      return Duration.ofNanos(writing ? Math.max(0, now - since) : 0);
    }
  }

  /**
   * Starts watching a log.
   *
   * @param isLed whether this server leads the group and another member could take over; otherwise
   *     stopping the server would not help
   */
  WatchedLog watch(String directory, BooleanSupplier isLed) {
    WatchedLog log = new WatchedLog(directory, isLed);
    logs.add(log);
    return log;
  }

  /** Stops watching the log of a closed group. */
  void unwatch(WatchedLog log) {
    logs.remove(log);
  }

  /** Checks for hung writes. Must be called every second, from one thread. */
  void check() {
    for (WatchedLog log : logs) {
      boolean isLate = log.writeAge().compareTo(WRITE_TIMEOUT) > 0;
      log.overdueChecks = isLate && log.isLed.getAsBoolean() ? log.overdueChecks + 1 : 0;
      if (log.overdueChecks == OVERDUE_CHECKS_MAX) {
        fatal.accept(
            ("the disk of %s has not completed a log write for %s s, so other servers must"
                    + " take over as leaders: check the kernel log (dmesg) for a failed disk, then"
                    + " restart the server")
                .formatted(log.directory, WRITE_TIMEOUT.toSeconds()));
      }
    }
  }
}

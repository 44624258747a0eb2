package io.curvefs.metaserver.raft;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * Notices that the disk of the logs hangs. Heartbeats need no disk: a leader would stay one, and
 * nobody could change anything. Thread-safe.
 */
final class LogWatch {
  /** Clients wait for a minute: time enough for another leader, and for a slow disk. */
  static final Duration WRITE_MAX = Duration.ofSeconds(30);

  private static final int LOOKS = 3;

  private final LongSupplier nanoTime;
  private final Consumer<String> fatal;
  private final List<Log> logs = new CopyOnWriteArrayList<>();

  /**
   * @param nanoTime the monotonic clock
   * @param fatal told of a write that does not end; one line for a person
   */
  LogWatch(LongSupplier nanoTime, Consumer<String> fatal) {
    this.nanoTime = nanoTime;
    this.fatal = fatal;
  }

  /** The log of a group. */
  final class Log {
    private final String directory;
    private final BooleanSupplier isLed;
    private volatile boolean writing;
    private volatile long since;

    /** Looks in a row that have found the same write too late: this process may have slept. */
    private int late;

    private Log(String directory, BooleanSupplier isLed) {
      this.directory = directory;
      this.isLed = isLed;
    }

    /** A write begins. One at a time. */
    void begin() {
      since = nanoTime.getAsLong();
      writing = true;
    }

    void end() {
      writing = false;
    }
  }

  /**
   * @param isLed whether this server leads the group, and others could: else nothing is gained by
   *     its end
   */
  Log watch(String directory, BooleanSupplier isLed) {
    Log log = new Log(directory, isLed);
    logs.add(log);
    return log;
  }

  /** The group is closed. */
  void forget(Log log) {
    logs.remove(log);
  }

  /** To be called every second, by one thread. */
  void look() {
    for (Log log : logs) {
      boolean isLate = log.writing && nanoTime.getAsLong() - log.since > WRITE_MAX.toNanos();
      log.late = isLate && log.isLed.getAsBoolean() ? log.late + 1 : 0;
      if (log.late == LOOKS) {
        fatal.accept(
            ("the disk of %s has not completed a log write for %s s, so other servers must"
                    + " take over as leaders: check the kernel log (dmesg) for a failed disk, then"
                    + " restart the server")
                .formatted(log.directory, WRITE_MAX.toSeconds()));
      }
    }
  }
}

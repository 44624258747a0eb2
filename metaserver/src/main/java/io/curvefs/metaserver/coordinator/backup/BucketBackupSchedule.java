package io.curvefs.metaserver.coordinator.backup;

import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Timestamp;
import java.time.Duration;

/** Decides when a file system is backed up. Has no side effects. */
final class BucketBackupSchedule {
  /** Backups suspend garbage collection, so they may take only a tenth of the time. */
  private static final int INTERVAL_PER_DURATION = 10;

  private static final Duration FIRST_RETRY = Duration.ofSeconds(5);
  private static final int RETRY_DOUBLINGS_MAX = 6;

  private BucketBackupSchedule() {}

  /** Returns the setting, lengthened if the last backup was slow; 0 if backups are off. */
  static long intervalSeconds(FileSystem fileSystem) {
    int setting = fileSystem.getBackupIntervalSeconds();
    return setting == 0
        ? 0
        : Math.max(
            setting, fileSystem.getBucketBackup().getMillis() * INTERVAL_PER_DURATION / 1000);
  }

  static boolean isDue(FileSystem fileSystem, Timestamp now) {
    Timestamp last =
        fileSystem.getBucketBackup().hasTime()
            ? fileSystem.getBucketBackup().getTime()
            : fileSystem.getCreated();
    long interval = intervalSeconds(fileSystem);
    // The absolute value keeps a clock that was once far ahead from postponing backups.
    return interval > 0 && Math.abs(now.getSeconds() - last.getSeconds()) >= interval;
  }

  /** Returns the pause after a failed attempt: at least its duration, for garbage collection. */
  static long retryNanos(int failures, long attemptNanos) {
    return Math.max(
        attemptNanos, FIRST_RETRY.toNanos() << Math.min(failures - 1, RETRY_DOUBLINGS_MAX));
  }
}

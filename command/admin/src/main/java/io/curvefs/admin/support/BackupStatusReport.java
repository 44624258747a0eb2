package io.curvefs.admin.support;

import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.proto.BackupStatus;
import io.curvefs.proto.CompletedBackup;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.ObjectHold;
import io.curvefs.proto.ObjectHolds;
import io.curvefs.proto.Timestamp;
import io.curvefs.slice.HoldStates;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Describes the age of a file system's newest backups, and why backups fail or have stopped. */
public final class BackupStatusReport {
  private BackupStatusReport() {}

  public static void addTo(JsonObject described, FileSystemStatus status) {
    BackupStatus backup = status.getBackup();
    described.put("backup_interval_seconds", status.getFileSystem().getBackupIntervalSeconds());
    if (backup.hasNewest()) {
      described.put("backup_time", TimeFormat.instant(backup.getNewest()).toString());
      described.put("backup_age_seconds", backup.getAgeSeconds());
    }
    described.put("backup_error", backup.getError());
    newestInBucket(status).ifPresent(time -> described.put("bucket_backup_time", time.toString()));
    newestManual(status).ifPresent(time -> described.put("manual_backup_time", time.toString()));
    if (!backup.getLaterBackup().isEmpty()) {
      described.put("later_backup", backup.getLaterBackup());
    }
  }

  private static Optional<Instant> newestInBucket(FileSystemStatus status) {
    CompletedBackup backup = status.getFileSystem().getBucketBackup();
    return backup.hasTime() ? Optional.of(TimeFormat.instant(backup.getTime())) : Optional.empty();
  }

  /** An earlier release has recorded a manual backup only in its hold. */
  private static Optional<Instant> newestManual(FileSystemStatus status) {
    ObjectHolds holds = status.getFileSystem().getHolds();
    if (holds.getLastManualBackupMillis() != 0) {
      return Optional.of(Instant.ofEpochMilli(holds.getLastManualBackupMillis()));
    }
    return holds.getHoldsList().stream()
        .filter(hold -> hold.getKind() == ObjectHold.Kind.MANUAL_BACKUP && hold.getComplete())
        .map(hold -> Instant.ofEpochMilli(hold.getPlacedMillis()))
        .max(Instant::compareTo);
  }

  /** Returns the age of a backup by the coordinator's clock. */
  private static String ago(Instant time, FileSystemStatus status) {
    BackupStatus backup = status.getBackup();
    Timestamp since = backup.hasNewest() ? backup.getNewest() : status.getFileSystem().getCreated();
    long now = since.getSeconds() + backup.getAgeSeconds();
    return text(Math.max(0, now - time.getEpochSecond())) + " ago";
  }

  /** Describes the backups of the file systems for which the coordinator reports them. */
  public static List<JsonObject> toJson(List<FileSystemStatus> fileSystems) {
    List<JsonObject> backups = new ArrayList<>();
    for (FileSystemStatus status : fileSystems) {
      if (status.hasBackup()) {
        JsonObject described =
            new JsonObject().with("file_system", status.getFileSystem().getName());
        addTo(described, status);
        backups.add(described);
      }
    }
    return backups;
  }

  /**
   * Returns a line with the age of both kinds and the interval, if the coordinator reports them.
   */
  public static Optional<String> summary(FileSystemStatus status) {
    if (!status.hasBackup()) {
      return Optional.empty();
    }
    BackupStatus backup = status.getBackup();
    int setting = status.getFileSystem().getBackupIntervalSeconds();
    String schedule =
        setting == 0 ? "automatic backups are off" : "every " + DurationFormat.text(setting);
    if (backup.getIntervalSeconds() > setting) {
      schedule += ", lengthened to " + text(backup.getIntervalSeconds());
    }
    if (!backup.getLaterBackup().isEmpty()) {
      schedule += ", stopped";
    }
    return Optional.of(
        "last backup of '%s': %s in the bucket (%s); manual: %s"
            .formatted(
                status.getFileSystem().getName(),
                newestInBucket(status).map(time -> ago(time, status)).orElse("none"),
                schedule,
                newestManual(status).map(time -> ago(time, status)).orElse("none recorded")));
  }

  /** Returns a line with both choices, if the bucket has a later history. */
  public static Optional<String> laterHistory(FileSystemStatus status) {
    return Optional.of(status.getBackup().getLaterBackup())
        .filter(backup -> !backup.isEmpty())
        .map(backup -> BackupHistory.explain(status.getFileSystem(), backup));
  }

  /** Returns a line if a rebuild has lost metadata, and the admin has not accepted that yet. */
  public static Optional<String> salvage(FileSystemStatus status) {
    FileSystem fileSystem = status.getFileSystem();
    return HoldStates.salvage(fileSystem.getHolds())
        .map(hold -> HoldStates.explainSalvage(fileSystem.getName()));
  }

  /** Returns a line with the error of the last attempt, if it failed. */
  public static Optional<String> failure(FileSystemStatus status) {
    String name = status.getFileSystem().getName();
    return Optional.of(status.getBackup().getError())
        .filter(error -> !error.isEmpty())
        .map(
            error ->
                "the backup of '%s' failed: %s; 'curvefs fs backup %s' retries now"
                    .formatted(name, TerminalEscaper.escape(error), name));
  }

  /** Returns a line if a backup's objects are released before the next backup is complete. */
  public static Optional<String> holdLimitWarning(FileSystemStatus status) {
    FileSystem fileSystem = status.getFileSystem();
    long limit = HoldStates.limit(fileSystem.getHolds()).toSeconds();
    long interval = status.getBackup().getIntervalSeconds();
    if (limit == 0 || interval < limit) {
      return Optional.empty();
    }
    return Optional.of(
        "'%s' is backed up every %s, but a backup's objects are held for only %s: raise that with 'curvefs fs set %s --hold-limit TIME'"
            .formatted(fileSystem.getName(), text(interval), text(limit), fileSystem.getName()));
  }

  private static String text(long seconds) {
    return DurationFormat.approximate(Duration.ofSeconds(seconds));
  }
}

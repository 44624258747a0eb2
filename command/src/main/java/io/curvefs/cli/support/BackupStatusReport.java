package io.curvefs.cli.support;

import io.curvefs.client.text.TerminalEscaper;
import io.curvefs.proto.BackupStatus;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.slice.HoldStates;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** Describes the age of a file system's newest backup, and why backups fail. */
public final class BackupStatusReport {
  private BackupStatusReport() {}

  static void addTo(JsonObject described, FileSystemStatus status) {
    BackupStatus backup = status.getBackup();
    described.put("backup_interval_seconds", status.getFileSystem().getBackupIntervalSeconds());
    if (backup.hasNewest()) {
      described.put("backup_time", TimeFormat.instant(backup.getNewest()).toString());
      described.put("backup_age_seconds", backup.getAgeSeconds());
    }
    described.put("backup_error", backup.getError());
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

  /** Returns a line with the age and the interval, if the coordinator reports them. */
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
    return Optional.of(
        "last backup of '%s': %s (%s)"
            .formatted(
                status.getFileSystem().getName(),
                backup.hasNewest() ? text(backup.getAgeSeconds()) + " ago" : "none recorded",
                schedule));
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

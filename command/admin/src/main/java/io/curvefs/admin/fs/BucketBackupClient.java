package io.curvefs.admin.fs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.BackupStatusReport;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.admin.support.DurationFormat;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.objectstore.BackupHistory;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.FoundBackup;
import io.curvefs.proto.ObjectStoreConfig;
import io.curvefs.proto.SetBackupIntervalRequest;
import io.curvefs.proto.Timestamp;
import java.io.IOException;
import java.time.Duration;
import java.util.List;

/** Requests backups to a file system's bucket, and changes their interval. */
public final class BucketBackupClient {
  public static final int DEFAULT_INTERVAL_SECONDS = 3600;

  private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
  private static final Duration SEARCH_TIMEOUT = Duration.ofSeconds(15);

  private BucketBackupClient() {}

  /**
   * Takes the first backup of a file system that was loaded. Whatever backups its bucket has then
   * count as its past.
   *
   * @param state the time of the loaded state
   */
  public static void keepThisState(AdminClient client, String name, Timestamp state)
      throws IOException {
    backUpNow(
        client,
        BackUpNowRequest.newBuilder()
            .setFileSystem(name)
            .setKeepThisState(true)
            .setResumedFrom(state));
  }

  /** Waits, with progress, for a backup that starts after this call. Survives a leader change. */
  @CanIgnoreReturnValue
  public static BackUpNowReply backUpNow(AdminClient client, BackUpNowRequest.Builder request)
      throws IOException {
    try (ProgressLine progress = new ProgressLine()) {
      while (true) {
        BackUpNowReply reply =
            client
                .callCoordinator(CoordinateRequest.newBuilder().setBackUpNow(request))
                .getBackup();
        if (reply.hasCompleted()) {
          return reply;
        }
        request.setAttempt(reply.getAttempt());
        progress.show(
            reply.getRows() == 0
                ? "backup: waiting for the bucket or for another backup"
                : "backup: " + reply.getRows() + " rows");
        client.pause(POLL_INTERVAL);
      }
    }
  }

  /** Points to {@code recover} if a new file system's bucket has backups under the same name. */
  public static void warnAboutEarlierBackups(
      AdminClient client, String name, ObjectStoreConfig store) {
    List<FoundBackup> found;
    try {
      found =
          client
              .callCoordinator(CoordinateRequest.newBuilder().setFindBackups(name), SEARCH_TIMEOUT)
              .getFoundBackupsList();
    } catch (IOException e) {
      return; // a slow bucket: the file system exists nevertheless
    }
    for (FoundBackup backup : found) {
      System.err.printf(
          "curvefs: warning: the new '%1$s' is empty, but the bucket has backups of another file system"
              + " with that name, the newest %2$s. If its metaservers were lost, run 'curvefs fs"
              + " delete %1$s', then '%3$s'%n",
          name, backup.getName(), BackupHistory.recoverCommand(store, backup.getUuid()));
    }
  }

  public static void setInterval(AdminClient client, String name, int seconds) throws IOException {
    client.callCoordinator(
        CoordinateRequest.newBuilder()
            .setSetBackupInterval(
                SetBackupIntervalRequest.newBuilder().setFileSystem(name).setSeconds(seconds)));
  }

  /** Warns if a requested interval is not in effect, or leaves the newest backup unprotected. */
  public static void warnAboutInterval(AdminClient client, String name, int seconds)
      throws IOException {
    if (seconds == 0) {
      return;
    }
    FileSystemStatus status = client.fileSystems(name, CommandTimeouts.LONG).get(0);
    if (status.getFileSystem().getBackupIntervalSeconds() == 0) {
      System.err.printf(
          "curvefs: automatic backups are off, because a metaserver is older or has not started yet: once all run this version, run 'curvefs fs set %s --backup-interval %s'%n",
          name, DurationFormat.text(seconds));
    }
    BackupStatusReport.holdLimitWarning(status)
        .ifPresent(warning -> System.err.println("curvefs: warning: " + warning));
  }
}

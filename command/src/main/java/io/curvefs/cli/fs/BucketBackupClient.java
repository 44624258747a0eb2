package io.curvefs.cli.fs;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.support.AdminClient;
import io.curvefs.cli.support.BackupStatusReport;
import io.curvefs.cli.support.CommandTimeouts;
import io.curvefs.cli.support.DurationFormat;
import io.curvefs.cli.support.InterruptibleRunner;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.proto.BackUpNowReply;
import io.curvefs.proto.BackUpNowRequest;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystemStatus;
import io.curvefs.proto.SetBackupIntervalRequest;
import java.io.IOException;
import java.time.Duration;

/** Requests backups to a file system's bucket, and changes their interval. */
public final class BucketBackupClient {
  public static final int DEFAULT_INTERVAL_SECONDS = 3600;

  private static final Duration POLL_INTERVAL = Duration.ofMillis(100);
  private static final String UPGRADE_ADVICE = "upgrade all of them first";

  private BucketBackupClient() {}

  /** Waits, with progress, for a backup that starts after this call. Survives a leader change. */
  @CanIgnoreReturnValue
  public static BackUpNowReply backUpNow(AdminClient client, String name) throws IOException {
    BackUpNowRequest.Builder request = BackUpNowRequest.newBuilder().setFileSystem(name);
    try (ProgressLine progress = new ProgressLine()) {
      while (true) {
        BackUpNowReply reply =
            client
                .callCoordinatorIfSupported(
                    CoordinateRequest.newBuilder().setBackUpNow(request), UPGRADE_ADVICE)
                .getBackup();
        if (reply.hasCompleted()) {
          return reply;
        }
        request.setAttempt(reply.getAttempt());
        progress.show(
            reply.getRows() == 0
                ? "backup: waiting for the bucket or for another backup"
                : "backup: " + reply.getRows() + " rows");
        InterruptibleRunner.sleepUntil(System.nanoTime() + POLL_INTERVAL.toNanos());
      }
    }
  }

  static void setInterval(AdminClient client, String name, int seconds) throws IOException {
    client.callCoordinatorIfSupported(
        CoordinateRequest.newBuilder()
            .setSetBackupInterval(
                SetBackupIntervalRequest.newBuilder().setFileSystem(name).setSeconds(seconds)),
        UPGRADE_ADVICE);
  }

  /** Warns if a requested interval is not in effect, or leaves the newest backup unprotected. */
  static void warnAboutInterval(AdminClient client, String name, int seconds) throws IOException {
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

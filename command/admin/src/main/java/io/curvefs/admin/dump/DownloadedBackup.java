package io.curvefs.admin.dump;

import io.curvefs.admin.support.AdminClient;
import io.curvefs.admin.support.CommandTimeouts;
import io.curvefs.cli.parallel.OrderedTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.terminal.ProgressLine;
import io.curvefs.cli.terminal.TerminalProgressBar;
import io.curvefs.metaserver.backup.BackupReader;
import io.curvefs.metaserver.backup.BucketBackups;
import io.curvefs.metaserver.hold.BackupHolds;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.objectstore.DataObjectKey;
import io.curvefs.objectstore.ObjectKeys;
import io.curvefs.objectstore.ObjectStore;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BackupRows;
import io.curvefs.proto.CoordinateRequest;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.HoldChange;
import io.curvefs.proto.InlineBlock;
import io.curvefs.proto.ObjectHold;
import io.curvefs.runtime.time.Scheduler;
import io.curvefs.runtime.time.WallClock;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/** A backup from a bucket, verified and stored in a temporary directory. */
public record DownloadedBackup(FileSystem settings, DumpSnapshotRowStore rows, CheckedDump dump) {
  private static final int UPLOAD_THREADS = 64;

  /** Session ids that are left to the old cluster, whose mounts may have written no object yet. */
  private static final int SESSIONS_SKIPPED = 1 << 16;

  /** Reads all rows of a backup, and fails if it is damaged. */
  static void download(
      BucketBackups bucket, BucketBackups.Listed backup, long rowCount, DumpSnapshotRowStore rows)
      throws IOException {
    try (InputStream in = bucket.open(backup);
        ProgressLine progress = new ProgressLine()) {
      BackupReader reader = new BackupReader(in, "the backup");
      for (BackupRows batch = reader.next(); batch != null; batch = reader.next()) {
        rows.add(batch.getRowsList());
        progress.showTask("download", reader.rows(), rowCount);
      }
    }
  }

  /** Walks the tree of the downloaded rows. */
  static DownloadedBackup check(BackupManifest manifest, DumpSnapshotRowStore rows)
      throws IOException {
    FileSystem settings = manifest.getFileSystem();
    BackupHeader taken = manifest.getHeader();
    DumpHeader header =
        DumpHeader.of(
            settings,
            taken.getClusterUuid(),
            taken.getTime(),
            rows.nextSession(),
            rows.ownerQuotas());
    try (TerminalProgressBar bar = TerminalProgressBar.ofSteps("check", rows.inodes())) {
      CheckedDump dump =
          CheckedDump.ofRows(
              header, rows.resolveTransactions(), inodes -> bar.show(inodes, "inodes"));
      DumpInlineBlocks.markSupplied(rows, settings, dump.objects());
      return new DownloadedBackup(settings, rows, dump);
    }
  }

  private DataObjectKey keyOf(InlineBlock block) {
    return DumpInlineBlocks.keyOf(settings, block);
  }

  /** Uploads the referenced inline blocks, which the old cluster may never have uploaded. */
  void uploadInlineBlocks(Scheduler scheduler, ObjectStore store) throws IOException {
    try (WorkerPool threads = WorkerPool.forBucket(scheduler, UPLOAD_THREADS);
        ProgressLine progress = new ProgressLine()) {
      AtomicLong done = new AtomicLong();
      OrderedTasks<Long> uploads =
          new OrderedTasks<>(
              threads, count -> progress.showTask("uploading small writes", count, 0));
      rows.forEach(
          RowKeys.inlineBlocks(settings.getId()),
          row -> {
            InlineBlock block = row.parse(InlineBlock.parser());
            if (dump.objects().isSupplied(keyOf(block))) {
              uploads.add(
                  () -> {
                    store.putAndWait(
                        ObjectKeys.block(keyOf(block)),
                        List.of(ByteBuffer.wrap(block.getData().toByteArray())));
                    return done.incrementAndGet();
                  });
            }
          });
      uploads.finish();
    }
  }

  /**
   * Skips the ids that the old cluster used after the backup. The bucket does not show all of them,
   * and caches may still hold deleted objects. Ids that were ahead of the clock stay as far ahead.
   */
  void skipLaterIds(WallClock clock) {
    WallClock taken = dump.header()::time;
    WallClock created = settings::getCreated;
    int now = Math.max(clock.idSeconds(), taken.idSeconds());
    int sessionsAhead = Math.max(rows.sessionIdOffset(), rows.nextSession() - taken.idSeconds());
    int secondsAhead = settings.getSliceSecondsMin() - created.idSeconds();
    dump.objects()
        .raiseHighestIds(
            Math.max(dump.objects().sessionMax(), now + sessionsAhead) + SESSIONS_SKIPPED,
            secondsAhead > 0 ? now + secondsAhead : 0);
  }

  /** Makes the recovered file system keep this backup's objects until it has its own backup. */
  void holdObjects(AdminClient client, FileSystem recovered) throws IOException {
    if (settings.getHolds().hasLimitSeconds()) {
      HoldChange.Builder limit =
          HoldChange.newBuilder()
              .setFileSystem(recovered.getId())
              .setLimitSeconds(settings.getHolds().getLimitSeconds());
      client.callCoordinator(
          CoordinateRequest.newBuilder().setChangeHolds(limit), CommandTimeouts.LONG);
    }
    try (BackupHolds hold =
        BackupHolds.begin(
            client.scheduler(),
            request -> client.callCoordinator(request, CommandTimeouts.LONG),
            ObjectHold.Kind.AUTOMATIC_BACKUP,
            List.of(recovered))) {
      rows.forEach(
          RowKeys.chunks(settings.getId()), row -> hold.observeChunk(recovered.getId(), row));
      hold.complete();
      hold.markPublished();
    }
  }
}

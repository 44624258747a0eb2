package io.curvefs.metaserver.backup;

import com.google.protobuf.ByteString;
import io.curvefs.metaserver.store.RowKeys;
import io.curvefs.proto.BackupHeader;
import io.curvefs.proto.BackupManifest;
import io.curvefs.proto.BackupRow;
import io.curvefs.proto.FileSystem;
import io.curvefs.proto.Partition;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Streams one backup to a bucket with bounded memory. Call {@link #add} for all rows, {@link
 * #finish}, then {@link #publish}. Not thread-safe.
 */
public final class BucketBackupWriter implements AutoCloseable {
  private final BucketBackups bucket;
  private final String name;
  private final BucketBackupRows allowList;
  private final ByteString partitions;
  private final ByteString settings;
  private final BackupManifest.Builder manifest = BackupManifest.newBuilder();
  private final PartOutputStream parts;
  private final ParallelGzipStream gzip;
  private final BackupWriter writer;
  private boolean mayBePublished;
  private boolean isPublished;

  public BucketBackupWriter(
      Scheduler scheduler, BucketBackups bucket, String name, int fileSystem, BackupHeader header)
      throws IOException {
    this.bucket = bucket;
    this.name = name;
    allowList = new BucketBackupRows(fileSystem);
    partitions = ByteString.copyFrom(RowKeys.partitions(fileSystem));
    settings = ByteString.copyFrom(RowKeys.fileSystem(fileSystem));
    manifest.setHeader(header).setPartBytes(PartOutputStream.PART_BYTES);
    parts = new PartOutputStream(scheduler, bucket, name);
    gzip = new ParallelGzipStream(scheduler, parts);
    writer = new BackupWriter(gzip, header);
  }

  /** Adds what {@link BucketBackupRows} allows of a group's rows. Blocks while uploads lag. */
  public void add(int group, List<BackupRow> rows) throws IOException {
    List<BackupRow> allowed = new ArrayList<>(rows.size());
    for (BackupRow stored : rows) {
      BackupRow row = allowList.filter(stored);
      if (row != null) {
        allowed.add(row);
        summarize(row);
      }
    }
    writer.add(group, allowed);
  }

  private void summarize(BackupRow row) throws IOException {
    if (row.getKey().startsWith(partitions)) {
      Partition partition = Partition.parseFrom(row.getValue());
      manifest.setInodes(
          manifest.getInodes() + partition.getInodes() - partition.getTrashedInodes());
      manifest.setLengthBytes(manifest.getLengthBytes() + partition.getBytes());
    } else if (row.getKey().equals(settings)) {
      manifest.setFileSystem(FileSystem.parseFrom(row.getValue()));
    }
  }

  /** Records in the manifest the time of the state from which this history continues. */
  public void setResumedFrom(Timestamp time) {
    manifest.setResumedFrom(time);
  }

  public long rows() {
    return writer.rows();
  }

  /** Waits until all parts are in the bucket, and returns their total size. */
  public long finish() throws IOException {
    writer.end();
    gzip.finish();
    return manifest.setRows(writer.rows()).setBytes(parts.finish()).getBytes();
  }

  /** Writes the manifest. After a failure, the backup may still become visible. */
  public void publish() throws IOException {
    mayBePublished = true;
    bucket
        .store()
        .putAndWait(
            bucket.manifestKey(name), List.of(BackupManifestCodec.encode(manifest.build())));
    isPublished = true;
  }

  /** Withdraws an unpublished backup. The parts stay if a delayed manifest may still arrive. */
  @Override
  public void close() throws IOException {
    gzip.close();
    if (!mayBePublished) {
      parts.abort();
    } else if (!isPublished) {
      bucket.store().delete(List.of(bucket.manifestKey(name)));
    }
  }
}

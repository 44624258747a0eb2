package io.curvefs.cli.export;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.parallel.WorkerPool;
import io.curvefs.cli.parallel.WorkerPool.InterruptPolicy;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.S3Location;
import io.curvefs.objectstore.S3Prefix;
import io.curvefs.objectstore.s3.S3ConnectionLimits;
import io.curvefs.objectstore.s3.S3PrefixListing;
import io.curvefs.objectstore.s3.S3TargetBucket;
import io.curvefs.runtime.time.Scheduler;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** One export: uploads the files, and then deletes the extra objects if asked to. */
final class TreeExporter implements AutoCloseable {
  private final S3Location location;
  private final String prefix;
  private final ExportOptions options;
  private final ExportReport report;
  private final S3TargetBucket bucket;
  private final ExportTargetGuard guard;
  private final WorkerPool threads;
  private final FailFastTasks workers;
  private final PartBufferPool buffers;

  /**
   * Prepares an export, without any network access.
   *
   * @param bufferBytes the memory for data in flight
   */
  TreeExporter(
      S3Location location,
      String prefix,
      ExportOptions options,
      long bufferBytes,
      ExportReport report) {
    if (!ExportTargetGuard.isPlainPath(prefix) || !ExportTargetGuard.isUtf8(prefix)) {
      throw new IllegalArgumentException(
          "the prefix '" + prefix + "' must be valid UTF-8, without '//', '.' or '..'");
    }
    this.location = location;
    this.prefix = prefix;
    this.options = options;
    this.report = report;
    bucket = new S3TargetBucket(location, S3ConnectionLimits.forMount());
    guard = new ExportTargetGuard(bucket);
    threads =
        new WorkerPool(Scheduler.SYSTEM, "export", options.threads(), InterruptPolicy.KEEP_WAITING);
    workers = new FailFastTasks(threads, options.threads(), bucket::cancelUploads);
    buffers = new PartBufferPool(options.threads(), bufferBytes);
  }

  /**
   * Exports a directory's entries, or one file. Returns or throws only once it has completed or
   * tried to abort each of its multipart uploads.
   *
   * @param root a path without symbolic links
   */
  void run(Path root) throws IOException {
    FileStatus status = FileStatus.of(root);
    if (options.delete()) {
      requireEntries(root, status);
    }
    if (guard.isInFileSystem(prefix)) {
      throw new IOException(
          new S3Prefix(location.bucket(), prefix)
              + " is inside the prefix where a CurveFS file system stores its data: export to"
              + " another prefix");
    }
    try (S3PrefixListing listing = S3PrefixListing.open(location, prefix, false, 1)) {
      boolean hasObjects = !listing.isEmpty();
      ExportFileUploader uploader =
          new ExportFileUploader(
              bucket, options, hasObjects && !options.overwrite(), buffers, workers, report);
      ExportPlanner planner =
          new ExportPlanner(options.followLinks(), guard, uploader, workers, report);
      report.started();
      workers.runAll(() -> planner.run(root, status, prefix));
      if (options.delete() && hasObjects) {
        ExtraObjectDeleter deleter =
            new ExtraObjectDeleter(root, status, prefix, bucket, options, report);
        workers.runAll(() -> deleter.run(listing, guard, workers));
      }
    }
  }

  /** An empty directory is more often a mistake than a wish to delete everything. */
  private static void requireEntries(Path root, FileStatus status) throws IOException {
    if (!status.isDirectory()) {
      throw new IOException(FileNameCodec.of(root) + " is not a directory: omit --delete");
    }
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(root)) {
      if (!entries.iterator().hasNext()) {
        throw new IOException(
            FileNameCodec.of(root)
                + " is empty, so --delete would delete every object of the target: check the path");
      }
    }
  }

  /** Makes {@link #run} abort its uploads and fail. May be called from any thread. */
  void cancel() {
    workers.fail(new InterruptedIOException("interrupted"));
  }

  /** Returns the keys of the multipart uploads that are still open in the store. */
  List<String> unfinishedUploads() {
    return bucket.unfinishedUploads();
  }

  @Override
  public void close() {
    threads.close();
    bucket.close();
  }
}

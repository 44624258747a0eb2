package io.curvefs.cli.export;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.NoAtimeChannel;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.objectstore.ObjectStoreException;
import io.curvefs.objectstore.ObjectStoreException.Kind;
import io.curvefs.objectstore.s3.S3TargetBucket;
import io.curvefs.objectstore.s3.S3TargetBucket.MultipartUpload;
import io.curvefs.objectstore.s3.S3TargetBucket.ObjectStamp;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.ReadableByteChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;

/**
 * Uploads files unless their objects are up to date. An object is created only after its file was
 * read completely without changing. Thread-safe.
 */
final class ExportFileUploader {
  private static final long MIB = 1 << 20;

  /** As in the AWS tools, so that both give a file the same ETag. */
  private static final long PART_BYTES_MIN = 8 * MIB;

  private static final long OBJECT_BYTES_MAX = 5L << 40;
  private static final int ATTEMPTS_MAX = 2;

  /** After so many rejections in a row, their cause is taken to be the store and not the keys. */
  private static final int REJECTIONS_MAX = 100;

  private static final ObjectStamp DIRECTORY_MARKER = new ObjectStamp(0, "directory");

  private final S3TargetBucket bucket;
  private final ExportOptions options;
  private final boolean compares;
  private final PartBufferPool buffers;
  private final FailFastTasks workers;
  private final ExportReport report;
  private final AtomicInteger rejections = new AtomicInteger();

  private static final class FileChangedException extends IOException {
    FileChangedException() {
      super("the file changed while it was read");
    }
  }

  /**
   * Creates the uploader.
   *
   * @param compares whether to look for an existing object first
   */
  ExportFileUploader(
      S3TargetBucket bucket,
      ExportOptions options,
      boolean compares,
      PartBufferPool buffers,
      FailFastTasks workers,
      ExportReport report) {
    this.bucket = bucket;
    this.options = options;
    this.compares = compares;
    this.buffers = buffers;
    this.workers = workers;
    this.report = report;
  }

  static long partBytes(long fileBytes) {
    long step = S3TargetBucket.PARTS_MAX * MIB;
    return Math.max(PART_BYTES_MIN, (fileBytes + step - 1) / step * MIB);
  }

  /**
   * Exports a file or an empty directory, or reports why it was skipped.
   *
   * @throws IOException if the export cannot continue
   */
  void export(Path path, FileStatus found, String key) throws IOException {
    try {
      if (found.isDirectory()) {
        exportMarker(key);
      } else {
        exportWithRetry(path, found, key);
      }
      rejections.set(0);
    } catch (ObjectStoreException e) {
      workers.requireRunning();
      if (e.kind() != Kind.REJECTED || rejections.incrementAndGet() >= REJECTIONS_MAX) {
        throw e;
      }
      report.skipped(key, String.valueOf(e.getMessage()));
    } catch (InterruptedIOException e) {
      throw e;
    } catch (IOException e) {
      String reason = NioExceptionMessages.reason(e);
      report.skipped(
          key,
          reason.equalsIgnoreCase("stale file handle")
              ? "stale file handle; if the file was imported, run 'curvefs import' again"
              : reason);
    }
  }

  private void exportMarker(String key) throws IOException {
    if (!compares || bucket.head(key).isEmpty()) {
      if (!options.dryRun()) {
        await(bucket.put(key, DIRECTORY_MARKER, List.of()));
      }
      report.markerWritten(key);
    }
  }

  private void exportWithRetry(Path path, FileStatus found, String key) throws IOException {
    for (int attempt = 1; ; attempt++) {
      try {
        exportFile(path, attempt == 1 ? found : status(path), key);
        return;
      } catch (FileChangedException e) {
        if (attempt == ATTEMPTS_MAX) {
          throw e;
        }
      }
    }
  }

  private FileStatus status(Path path) throws IOException {
    return FileStatus.of(path, options.followLinks());
  }

  /**
   * Returns what identifies a file's content on every host. Size and time are not enough: shards
   * often agree in both, and a rename changes neither.
   */
  private static ObjectStamp stamp(FileStatus file) {
    return new ObjectStamp(
        file.bytes(), "inode=" + file.key().inode() + ";mtime=" + file.modified());
  }

  private void exportFile(Path path, FileStatus found, String key) throws IOException {
    if (!found.isRegular()) {
      throw new FileChangedException();
    }
    // Only an open is sure to see what other hosts have written, so it precedes the comparison.
    try (ReadableByteChannel channel = NoAtimeChannel.open(path, options.followLinks())) {
      FileStatus opened = status(path);
      if (!opened.isSameInode(found)) {
        throw new FileChangedException();
      }
      if (opened.bytes() > OBJECT_BYTES_MAX) {
        throw new IOException("larger than 5 TiB, the limit for an object");
      }
      if (compares && bucket.head(key).equals(Optional.of(stamp(opened)))) {
        requireExactKey(key, opened);
        report.unchanged();
        return;
      }
      if (!options.dryRun()) {
        new FileUpload(path, channel, opened, key).run();
        requireExactKey(key, opened);
      }
      report.uploaded(key, opened.bytes());
    }
  }

  private void requireExactKey(String key, FileStatus file) throws IOException {
    String altered = ExportTargetGuard.withSlashes(key);
    if (!altered.equals(key) && bucket.head(altered).equals(Optional.of(stamp(file)))) {
      throw new IOException("the store takes a backslash for a slash, and wrote '" + altered + "'");
    }
  }

  /** One attempt to upload an open file. */
  private final class FileUpload {
    private final Path path;
    private final ReadableByteChannel channel;
    private final FileStatus opened;
    private final String key;
    private long position;

    FileUpload(Path path, ReadableByteChannel channel, FileStatus opened, String key) {
      this.path = path;
      this.channel = channel;
      this.opened = opened;
      this.key = key;
    }

    void run() throws IOException {
      if (opened.bytes() <= PART_BYTES_MIN) {
        await(sendNext(body -> bucket.put(key, stamp(opened), body)));
        return;
      }
      workers.requireRunning();
      MultipartUpload upload = bucket.createUpload(key, stamp(opened));
      try {
        sendParts(upload);
        upload.complete();
      } finally {
        abort(upload);
      }
    }

    private void abort(MultipartUpload upload) {
      try {
        upload.abort();
      } catch (ObjectStoreException e) {
        workers.fail(e); // further uploads would leave their parts behind too
      }
    }

    /** Reads in order, so that the mount reads ahead, while the parts are sent in parallel. */
    private void sendParts(MultipartUpload upload) throws IOException {
      List<CompletableFuture<Void>> pending = new ArrayList<>();
      try {
        for (int part = 1; position < opened.bytes(); part++) {
          int number = part;
          pending.add(sendNext(body -> upload.putPart(number, body)));
          pending.removeIf(sent -> sent.isDone() && !sent.isCompletedExceptionally());
          if (pending.stream().anyMatch(CompletableFuture::isCompletedExceptionally)) {
            break;
          }
        }
      } finally {
        // A part that arrives after the abort would stay in the store.
        pending.forEach(sent -> sent.exceptionally(failure -> null).join());
      }
      for (CompletableFuture<Void> sent : pending) {
        await(sent);
      }
    }

    private CompletableFuture<Void> sendNext(
        Function<List<ByteBuffer>, CompletableFuture<Void>> sender) throws IOException {
      long length = Math.min(partBytes(opened.bytes()), opened.bytes() - position);
      List<ByteBuffer> body = buffers.acquire(length);
      try {
        fill(body);
      } catch (IOException | RuntimeException e) {
        buffers.release(body);
        throw e;
      }
      return sender
          .apply(body)
          .whenComplete((done, failure) -> buffers.release(body))
          .thenRun(() -> report.sent(length));
    }

    private void fill(List<ByteBuffer> body) throws IOException {
      workers.requireRunning();
      for (ByteBuffer page : body) {
        while (page.hasRemaining()) {
          if (channel.read(page) < 0) {
            throw new FileChangedException();
          }
        }
        position += page.flip().remaining();
      }
      if (!status(path).isSameVersion(opened)) {
        throw new FileChangedException();
      }
    }
  }

  private static void await(CompletableFuture<Void> call) throws ObjectStoreException {
    try {
      call.join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof ObjectStoreException failure) {
        throw failure;
      }
      throw e;
    }
  }
}

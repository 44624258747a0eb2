package io.curvefs.cli.export;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.ParallelLister;
import io.curvefs.objectstore.PrefixListing;
import io.curvefs.objectstore.SourceObject;
import io.curvefs.objectstore.s3.S3TargetBucket;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/**
 * Deletes the objects under the target that have no file. It looks up each key in the tree, so an
 * object is deleted only if its file is known to be absent, not because the walk failed to see it.
 */
final class ExtraObjectDeleter {
  private static final int NAME_BYTES_MAX = 255;

  private final Path root;
  private final FileStatus rootStatus;
  private final String prefix;
  private final S3TargetBucket bucket;
  private final ExportOptions options;
  private final ExportReport report;

  ExtraObjectDeleter(
      Path root,
      FileStatus rootStatus,
      String prefix,
      S3TargetBucket bucket,
      ExportOptions options,
      ExportReport report) {
    this.root = root;
    this.rootStatus = rootStatus;
    this.prefix = prefix;
    this.bucket = bucket;
    this.options = options;
    this.report = report;
  }

  void run(PrefixListing listing, ExportTargetGuard guard, FailFastTasks workers)
      throws IOException {
    new ParallelLister(listing, prefix, 1)
        .run(
            page -> {
              workers.requireRunning();
              for (SourceObject object : page) {
                if (!guard.isInFileSystem(object.key())) {
                  workers.start(() -> deleteIfExtra(object));
                }
              }
            });
  }

  private void deleteIfExtra(SourceObject object) throws IOException {
    String key = object.key();
    String path = key.substring(prefix.length());
    if (object.malformedKey() || !ExportTargetGuard.isPlainPath(path)) {
      report.skipped(key, "not deleted, because the key is not a valid path");
      return;
    }
    try {
      if (path.isEmpty() || !isAbsent(path)) {
        return;
      }
    } catch (IOException e) {
      report.skipped(key, "not deleted: " + NioExceptionMessages.reason(e));
      return;
    }
    // After an unmount or a rename of the root, every file would seem absent.
    if (!FileStatus.of(root).isSameInode(rootStatus)) {
      throw new IOException(FileNameCodec.of(root) + " was replaced or unmounted");
    }
    if (!options.dryRun()) {
      bucket.delete(key);
    }
    report.deleted(key);
  }

  /** Whether the tree has no such file, or for a path with a final slash no such directory. */
  private boolean isAbsent(String path) throws IOException {
    String[] names = ExportTargetGuard.withoutFinalSlash(path).split("/", -1);
    Path entry = root;
    for (int i = 0; i < names.length; i++) {
      if (FileNameCodec.bytes(names[i]).length > NAME_BYTES_MAX) {
        return true;
      }
      entry = entry.resolve(FileNameCodec.path(names[i]));
      FileStatus status;
      try {
        status = FileStatus.of(entry, options.followLinks());
      } catch (NoSuchFileException e) {
        return !Files.isSymbolicLink(entry);
      }
      if (!status.isRegular() && !status.isDirectory()) {
        return false; // the walk has reported it as skipped
      }
      boolean expectsDirectory = i < names.length - 1 || path.endsWith("/");
      if (expectsDirectory != status.isDirectory()) {
        return true;
      }
    }
    return false;
  }
}

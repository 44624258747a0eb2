package io.curvefs.cli.export;

import io.curvefs.cli.export.ExportFileStatus.EntryType;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Objects;

/**
 * Walks a tree depth first, starts the upload of each file, and reports the entries that cannot be
 * objects. Holds no listing in memory. Not thread-safe.
 */
final class ExportTreeWalker {
  private static final int KEY_BYTES_MAX = 1024;

  private final boolean followLinks;
  private final ExportTargetGuard guard;
  private final ExportFileUploader uploader;
  private final ExportWorkers workers;
  private final ExportReport report;
  private final Deque<ExportFileStatus> ancestors = new ArrayDeque<>();

  ExportTreeWalker(
      boolean followLinks,
      ExportTargetGuard guard,
      ExportFileUploader uploader,
      ExportWorkers workers,
      ExportReport report) {
    this.followLinks = followLinks;
    this.guard = guard;
    this.uploader = uploader;
    this.workers = workers;
    this.report = report;
  }

  /** Exports the entries of a directory, or a single file, below a prefix. */
  void walk(Path root, ExportFileStatus status, String prefix) throws IOException {
    if (status.type() == EntryType.DIRECTORY) {
      visitDirectory(root, status, prefix);
    } else {
      visit(root, prefix);
    }
  }

  private void visitDirectory(Path directory, ExportFileStatus status, String prefix)
      throws IOException {
    boolean isEmpty = true;
    ancestors.push(status);
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
      for (Path entry : entries) {
        isEmpty = false;
        visit(entry, prefix);
      }
    } catch (DirectoryIteratorException e) {
      throw Objects.requireNonNull(e.getCause());
    } finally {
      ancestors.pop();
    }
    if (isEmpty && !ancestors.isEmpty()) {
      workers.start(() -> uploader.export(directory, status, prefix));
    }
  }

  private void visit(Path entry, String prefix) throws IOException {
    workers.requireRunning();
    String name = prefix + FileNameCodec.of(Objects.requireNonNull(entry.getFileName()));
    try {
      ExportFileStatus status = ExportFileStatus.of(entry, followLinks);
      String key = status.type() == EntryType.DIRECTORY ? name + "/" : name;
      String obstacle = obstacle(entry, status, key);
      if (!obstacle.isEmpty()) {
        report.skipped(key, obstacle);
      } else if (status.type() == EntryType.DIRECTORY) {
        visitDirectory(entry, status, key);
      } else {
        workers.start(() -> uploader.export(entry, status, key));
      }
    } catch (ObjectStoreException | InterruptedIOException e) {
      throw e;
    } catch (IOException e) {
      report.skipped(name, NioExceptionMessages.reason(e));
    }
  }

  private static boolean isAmbiguous(Path entry) {
    String name = FileNameCodec.of(Objects.requireNonNull(entry.getFileName()));
    int backslash = name.indexOf('\\');
    return backslash >= 0
        && (!ExportTargetGuard.isPlainPath(name)
            || Files.isDirectory(
                entry.resolveSibling(FileNameCodec.path(name.substring(0, backslash)))));
  }

  /** Returns why an entry cannot be exported; empty if it can. */
  private String obstacle(Path entry, ExportFileStatus status, String key)
      throws ObjectStoreException {
    if (!ExportTargetGuard.isUtf8(key)) {
      return "the name is not valid UTF-8";
    }
    if (FileNameCodec.bytes(key).length > KEY_BYTES_MAX) {
      return "the key would be longer than " + KEY_BYTES_MAX + " bytes";
    }
    if (key.contains("\\") && isAmbiguous(entry)) {
      return "some stores take a backslash for a slash, and the key would then name another path";
    }
    if (guard.isInFileSystem(key)) {
      return "a CurveFS file system stores its data under this prefix";
    }
    return switch (status.type()) {
      case FILE -> "";
      case DIRECTORY ->
          ancestors.stream().anyMatch(status::isSameInode) ? "a link to a directory above it" : "";
      case LINK -> "a symbolic link; --follow-links exports what it points to";
      case SPECIAL -> "a device, FIFO or socket";
    };
  }
}

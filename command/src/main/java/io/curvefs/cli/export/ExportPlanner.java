package io.curvefs.cli.export;

import io.curvefs.cli.local.DirectoryWalker;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.parallel.FailFastTasks;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.objectstore.ObjectStoreException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Decides for each entry of a tree whether it can be an object, and starts its upload or reports
 * why not. Not thread-safe; single use.
 */
final class ExportPlanner {
  private static final int KEY_BYTES_MAX = 1024;

  /** A directory of the walk. Below the root, its prefix ends with a slash. */
  private record Directory(Path path, FileStatus status, String prefix, boolean isRoot) {}

  private final boolean followLinks;
  private final ExportTargetGuard guard;
  private final ExportFileUploader uploader;
  private final FailFastTasks workers;
  private final ExportReport report;
  private final DirectoryWalker<Directory> walker = new DirectoryWalker<>();

  ExportPlanner(
      boolean followLinks,
      ExportTargetGuard guard,
      ExportFileUploader uploader,
      FailFastTasks workers,
      ExportReport report) {
    this.followLinks = followLinks;
    this.guard = guard;
    this.uploader = uploader;
    this.workers = workers;
    this.report = report;
  }

  /** Exports the entries of a directory, or a single file, below a prefix. */
  void run(Path root, FileStatus status, String prefix) throws IOException {
    try (walker) {
      if (status.isDirectory()) {
        walker.enter(root, new Directory(root, status, prefix, true));
      } else {
        visit(root, prefix);
      }
      for (DirectoryWalker.Step<Directory> step = walker.next();
          step != null;
          step = walker.next()) {
        if (step instanceof DirectoryWalker.Entry<Directory> entry) {
          visit(entry.path(), entry.parent().prefix());
        } else if (step instanceof DirectoryWalker.End<Directory> end) {
          leave(end.directory(), end.isEmpty(), end.failure());
        }
      }
    }
  }

  private void leave(Directory directory, boolean isEmpty, @Nullable IOException failure)
      throws IOException {
    if (failure != null && directory.isRoot()) {
      throw failure;
    }
    if (failure != null) {
      report.skipped(
          ExportTargetGuard.withoutFinalSlash(directory.prefix()),
          NioExceptionMessages.reason(failure));
    } else if (isEmpty && !directory.isRoot()) {
      workers.start(
          () -> uploader.export(directory.path(), directory.status(), directory.prefix()));
    }
  }

  private void visit(Path entry, String prefix) throws IOException {
    workers.requireRunning();
    String name = prefix + FileNameCodec.of(Objects.requireNonNull(entry.getFileName()));
    try {
      FileStatus status = FileStatus.of(entry, followLinks);
      String key = status.isDirectory() ? name + "/" : name;
      String obstacle = obstacle(entry, status, key);
      if (!obstacle.isEmpty()) {
        report.skipped(key, obstacle);
      } else if (status.isDirectory()) {
        walker.enter(entry, new Directory(entry, status, key, false));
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
  private String obstacle(Path entry, FileStatus status, String key) throws ObjectStoreException {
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
      case REGULAR -> "";
      case DIRECTORY ->
          walker.isInside(above -> above.status().isSameInode(status))
              ? "a link to a directory above it"
              : "";
      case SYMLINK -> "a symbolic link; --follow-links exports what it points to";
      default -> "a device, FIFO or socket";
    };
  }
}

package io.curvefs.cli.copy;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.control.MountTable;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.client.tree.snapshot.SnapshotLayout;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SecureDirectoryStream;
import java.nio.file.attribute.BasicFileAttributeView;
import java.util.Objects;
import java.util.Set;

/**
 * Finds the entries of a destination that its source directory lacks, or has as a directory in
 * place of a file or the reverse. An entry is extra only if the source says so when it is asked for
 * that name; any other error keeps the entry. Filtered entries, snapshot directories, mount points,
 * directories to which the source links, and the directories above them are never extra. The walk
 * uses descriptors, so that a symbolic link that appears meanwhile cannot lead it out of the
 * destination. Single use.
 */
final class ExtraEntries {
  /** Why an entry of the destination stays. */
  static final String LINKED = "the source is a link to it; leave it out with --exclude";

  /** Removes one entry, which for a directory must be empty. */
  @FunctionalInterface
  interface Removal {
    void run() throws IOException;
  }

  /** Receives paths relative to the destination. */
  interface Visitor {
    /**
     * Receives an extra entry, after the entries below it. An exception ends the walk.
     *
     * @return false if the entry stays, and with it its directory
     */
    boolean found(Path path, Removal removal) throws IOException;

    void failed(Path path, String reason);
  }

  private final Path source;
  private final Path destination;
  private final ImportFilter filter;
  private final Visitor visitor;
  private final Set<Path> mountPoints;

  /** Both directories are real paths. */
  ExtraEntries(Path source, Path destination, ImportFilter filter, Visitor visitor)
      throws IOException {
    this.source = source;
    this.destination = destination;
    this.filter = filter;
    this.visitor = visitor;
    this.mountPoints = Set.copyOf(MountTable.below(destination));
  }

  /** Examines only the selected entries. */
  void walk(EntrySelection selected) throws IOException {
    if (!selected.exceeds(0)) {
      return;
    }
    try (DirectoryStream<Path> top = Files.newDirectoryStream(destination)) {
      visitEntries((SecureDirectoryStream<Path>) top, Path.of(""), selected, false);
    }
  }

  /**
   * Returns whether all entries of a directory are gone.
   *
   * @param isExtra whether the source lacks the directory
   */
  @CanIgnoreReturnValue
  private boolean visitEntries(
      SecureDirectoryStream<Path> directory, Path path, EntrySelection selected, boolean isExtra)
      throws IOException {
    boolean isEmpty = true;
    boolean hasOnlyFiles = !isExtra && hasNoSubdirectories(path);
    try {
      for (Path entry : directory) {
        Path name = entry.getFileName();
        EntrySelection below = selected.below(FileNameCodec.of(name));
        isEmpty &=
            below != null
                && !(hasOnlyFiles && isFileInSource(path.resolve(name)))
                && visit(directory, name, path.resolve(name), below, isExtra);
      }
      return isEmpty;
    } catch (DirectoryIteratorException e) {
      visitor.failed(path, NioExceptionMessages.reason(Objects.requireNonNull(e.getCause())));
      return false;
    }
  }

  /** The type of each entry then costs no lookup. A wrong answer only keeps an entry. */
  private boolean hasNoSubdirectories(Path path) {
    try {
      return FileStatus.of(destination.resolve(path)).links() == 2;
    } catch (IOException e) {
      return false;
    }
  }

  private boolean isFileInSource(Path path) {
    try {
      return !sourceLacks(path, false);
    } catch (IOException e) {
      return false; // the visit reports it
    }
  }

  /** Returns whether the entry is gone. */
  private boolean visit(
      SecureDirectoryStream<Path> parent,
      Path name,
      Path path,
      EntrySelection selected,
      boolean isParentExtra)
      throws IOException {
    String text = FileNameCodec.of(path);
    boolean isExtra;
    SecureDirectoryStream<Path> directory = null;
    try {
      if (mountPoints.contains(path)) {
        return false;
      }
      boolean isDirectory =
          parent
              .getFileAttributeView(name, BasicFileAttributeView.class, LinkOption.NOFOLLOW_LINKS)
              .readAttributes()
              .isDirectory();
      if (isDirectory
          ? text.endsWith(SnapshotLayout.SUFFIX) || filter.excludesAllBelow(text + "/")
          : !filter.accepts(text)) {
        return false;
      }
      isExtra = isParentExtra || sourceLacks(path, isDirectory);
      if (isExtra && isDirectory && !isParentExtra && sourceLinksInto(path)) {
        visitor.failed(path, LINKED);
        return false;
      }
      if (isDirectory) {
        directory = parent.newDirectoryStream(name, LinkOption.NOFOLLOW_LINKS);
      }
    } catch (NoSuchFileException e) {
      return true;
    } catch (IOException e) {
      visitor.failed(path, NioExceptionMessages.reason(e));
      return false;
    }
    if (directory == null) {
      return isExtra && visitor.found(path, () -> parent.deleteFile(name));
    }
    boolean isEmpty;
    try (SecureDirectoryStream<Path> opened = directory) {
      isEmpty = visitEntries(opened, path, selected, isExtra);
    }
    return isExtra
        && isEmpty
        && filter.accepts(text + "/")
        && visitor.found(path, () -> parent.deleteDirectory(name));
  }

  /** A directory that has already been moved is often replaced by a link to its only copy. */
  private boolean sourceLinksInto(Path path) throws IOException {
    Path link = source.resolve(path);
    return Files.exists(link)
        && PathLocations.isWithin(link.toRealPath(), destination.resolve(path));
  }

  private boolean sourceLacks(Path path, boolean isDirectory) throws IOException {
    try {
      return isDirectory != FileStatus.of(source.resolve(path)).isDirectory();
    } catch (NoSuchFileException e) {
      return true;
    }
  }
}

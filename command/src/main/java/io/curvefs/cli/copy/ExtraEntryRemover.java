package io.curvefs.cli.copy;

import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.importing.ImportFilter;
import java.io.IOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/**
 * Removes the {@link ExtraEntries} of a destination for {@code --delete}, or lists them for a dry
 * run. It runs before the copy, which can then use their names and their space, and which sets the
 * times of their directories. Single use.
 */
final class ExtraEntryRemover implements ExtraEntries.Visitor {
  private final Path source;
  private final FileStatus sourceAtStart;
  private final ImportFilter filter;
  private final TreeComparison comparison;
  private final CopyReport report;
  private final boolean isDryRun;
  private boolean isSourceListed;

  /** The source is a real path. */
  ExtraEntryRemover(
      Path source,
      ImportFilter filter,
      TreeComparison comparison,
      CopyReport report,
      boolean isDryRun)
      throws IOException {
    this.source = source;
    this.sourceAtStart = FileStatus.of(source);
    this.filter = filter;
    this.comparison = comparison;
    this.report = report;
    this.isDryRun = isDryRun;
  }

  /**
   * Removes the extra entries below a real path.
   *
   * @throws IOException if the source is empty, cannot be listed completely, or if one tree is in
   *     the other; nothing is removed then
   */
  void run(Path destination) throws IOException {
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(source)) {
      if (!entries.iterator().hasNext()) {
        throw refusal("is empty", "check that it is mounted, or use 'curvefs remove'");
      }
    }
    requireSeparate(destination);
    new ExtraEntries(source, destination, filter, this).walk(comparison.extra());
  }

  private void requireSeparate(Path destination) throws IOException {
    if (PathLocations.isWithin(source, destination)) {
      throw refusal("is inside the destination", "move it out first");
    }
    if (PathLocations.isWithin(destination, source)) {
      throw refusal("contains the destination", "choose a destination outside the source");
    }
  }

  @Override
  public boolean found(Path path, ExtraEntries.Removal removal) throws IOException {
    if (!isSourceListed) { // a pass that removes nothing needs no further walk
      requireListable();
      isSourceListed = true;
    }
    if (!FileStatus.of(source).isSameInode(sourceAtStart)) {
      throw refusal("was replaced or unmounted", "run the command again when it is back");
    }
    try {
      if (!isDryRun) {
        removal.run();
      }
      report.removed(FileNameCodec.of(path));
      return true;
    } catch (NoSuchFileException e) {
      return true;
    } catch (DirectoryNotEmptyException e) {
      failed(path, "it has snapshots or new entries; see 'curvefs snapshot list --recursive'");
    } catch (IOException e) {
      failed(path, NioExceptionMessages.reason(e));
    }
    return false;
  }

  /**
   * An entry that seems to be deleted may have been moved to a directory that cannot be read. What
   * the comparison could not read is among its changes.
   */
  private void requireListable() throws IOException {
    try (CopyEntryScanner scanner =
        new CopyEntryScanner(source, null, filter, comparison.changed())) {
      for (var found = scanner.next(); found != null; found = scanner.next()) {
        String problem = found.entry().getProblem();
        if (!problem.isEmpty() && !Files.notExists(found.path(), LinkOption.NOFOLLOW_LINKS)) {
          throw refusal(
              "cannot be read completely (%s: %s)"
                  .formatted(FileNameCodec.of(found.entry().getPath()), problem),
              "make that readable, or leave it out with --exclude");
        }
      }
    }
  }

  private IOException refusal(String cause, String fix) {
    return new IOException(
        "--delete is refused, because %s %s: %s".formatted(FileNameCodec.of(source), cause, fix));
  }

  @Override
  public void failed(Path path, String reason) {
    report.skipped(FileNameCodec.of(path), "not removed: " + reason);
  }
}

package io.curvefs.cli.copy;

import com.google.protobuf.ByteString;
import io.curvefs.cli.local.DirectoryWalker;
import io.curvefs.cli.local.FileStatus;
import io.curvefs.cli.local.FileStatus.InodeKey;
import io.curvefs.cli.support.NioExceptionMessages;
import io.curvefs.client.control.ImportedDataXattrs;
import io.curvefs.client.text.CheckpointNames;
import io.curvefs.client.text.FileNameCodec;
import io.curvefs.client.tree.importing.ImportFilter;
import io.curvefs.proto.CopyEntry;
import io.curvefs.proto.Inode;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Turns the selected part of a local tree into the entries of a copy, each directory before its
 * entries, and recognizes hard links. A directory that the filter does not accept appears only if
 * an entry below it does. Not thread-safe.
 */
final class CopyEntryScanner implements Closeable {
  /** Limits the files with further links still to come; about 200 MiB. */
  private static final int LINKED_FILES_MAX = 1_000_000;

  /** The kernel would drop more listed entries before the scan reaches them. */
  private static final int LISTED_ENTRIES_MAX = 10_000;

  /** So many lookups cost less than a listing. */
  private static final int LOOKUPS_MAX = 32;

  /**
   * An entry of the tree.
   *
   * @param copy where an earlier copy may be; null if there is certainly none
   * @param below what to visit in a directory
   */
  record Found(CopyEntry entry, Path path, @Nullable Path copy, EntrySelection below) {
    /** Reads what the destination has under this name; null if nothing can be found there. */
    @Nullable Inode existing() {
      try {
        return copy == null ? null : LocalInodes.read(copy);
      } catch (IOException e) {
        return null;
      }
    }
  }

  private record FirstLink(ByteString path, int linksLeft) {}

  private final DirectoryWalker<Found> walker = new DirectoryWalker<>();
  private final Map<InodeKey, FirstLink> linked = new HashMap<>();
  private final ImportFilter filter;
  private final Predicate<Path> isImported;
  private final Deque<Found> queued = new ArrayDeque<>();

  /** The entered directories that still wait for an accepted entry, outermost first. */
  private final Deque<Found> withheld = new ArrayDeque<>();

  private boolean hasWarned;

  /**
   * Starts a walk.
   *
   * @param copy the root of an earlier copy, if any
   */
  CopyEntryScanner(Path root, @Nullable Path copy, ImportFilter filter, EntrySelection selected)
      throws IOException {
    this.filter = filter;
    this.isImported = copy == null ? file -> false : ImportedDataXattrs.importedFilesIn(copy);
    Found top =
        new Found(
            CopyEntry.newBuilder().setInode(LocalInodes.read(root)).build(), root, copy, selected);
    queued.add(top);
    if (selected.exceeds(0)) {
      enter(top);
    }
  }

  /** Whether a file of the earlier copy reads from an import source. Thread-safe. */
  boolean isImported(Path copy) {
    return isImported.test(copy);
  }

  @Nullable Found next() throws IOException {
    while (queued.isEmpty()) {
      DirectoryWalker.Step<Found> step = walker.next();
      if (step == null) {
        break;
      }
      if (step instanceof DirectoryWalker.Entry<Found> entry && !isDiscarded(entry.path())) {
        visit(entry.parent(), entry.path());
      } else if (step instanceof DirectoryWalker.End<Found> end) {
        withheld.pollLast(); // if any directory is withheld, the innermost one is
        if (end.failure() != null) {
          queued.add(
              failed(end.directory().entry().toBuilder(), end.directory().path(), end.failure()));
        }
      }
    }
    return queued.poll();
  }

  /**
   * Also lists the directory's copy, which brings the attributes of many entries into the kernel
   * with each request. Each would otherwise cost a lookup.
   */
  private void enter(Found directory) throws IOException {
    walker.enter(directory.path(), directory);
    if (directory.copy() == null || !directory.below().exceeds(LOOKUPS_MAX)) {
      return;
    }
    try (Stream<Path> entries = Files.list(directory.copy())) {
      var unused = entries.limit(LISTED_ENTRIES_MAX).toList();
    } catch (IOException | UncheckedIOException e) {
      // The entries are looked up one by one, which reports any error that matters.
    }
  }

  private void releaseWithheld() {
    queued.addAll(withheld);
    withheld.clear();
  }

  /** Whether a filter accepts a file, or may accept a directory or something below it. */
  static boolean isIncluded(ImportFilter filter, String path, boolean isDirectory) {
    return isDirectory ? !filter.excludesAllBelow(path + "/") : filter.accepts(path);
  }

  /** Whether a file's lost data was given up, which a mount shows only by its name and an error. */
  private static boolean isDiscarded(Path path) {
    try {
      if (CheckpointNames.isLost(FileNameCodec.of(path.getFileName()))
          && Files.isRegularFile(path, LinkOption.NOFOLLOW_LINKS)) {
        Files.newByteChannel(path).close();
      }
      return false;
    } catch (IOException e) {
      return NioExceptionMessages.reason(e).startsWith("host is down");
    }
  }

  private void visit(Found parent, Path path) {
    Path name = path.getFileName();
    EntrySelection below = parent.below().below(FileNameCodec.of(name));
    if (below == null && withheld.isEmpty()) { // otherwise the entry may release its directories
      return;
    }
    ByteString prefix = parent.entry().getPath();
    String relative = (prefix.isEmpty() ? "" : "/") + FileNameCodec.of(name);
    CopyEntry.Builder entry =
        CopyEntry.newBuilder().setPath(prefix.concat(FileNameCodec.byteString(relative)));
    Path copy = parent.copy() == null ? null : parent.copy().resolve(name);
    String text = FileNameCodec.of(entry.getPath());
    try {
      FileStatus status = FileStatus.of(path);
      if (!isIncluded(filter, text, status.isDirectory())) {
        return;
      }
      if (below == null && (!status.isDirectory() || filter.accepts(text + "/"))) {
        releaseWithheld();
        return;
      }
      entry.setInode(LocalInodes.of(path, status));
      if (status.isSymlink() && copy != null && leadsTo(path, copy)) {
        throw new IOException(ExtraEntries.LINKED);
      }
      if (!status.isDirectory()) {
        if (status.links() > 1) {
          trackLink(status, entry);
        }
        releaseWithheld();
        queued.add(new Found(entry.build(), path, copy, EntrySelection.ALL));
        return;
      }
      below = Objects.requireNonNullElseGet(below, EntrySelection::new);
      Found directory = new Found(entry.build(), path, copy, below);
      boolean hasCopy = copy != null && Files.isDirectory(copy, LinkOption.NOFOLLOW_LINKS);
      enter(hasCopy ? directory : new Found(directory.entry(), path, null, below));
      if (filter.accepts(text + "/")) {
        releaseWithheld();
        queued.add(directory);
      } else {
        withheld.add(directory);
      }
    } catch (IOException e) {
      if (filter.accepts(text) || !filter.excludesAllBelow(text + "/")) {
        queued.add(failed(entry, path, e));
      }
    }
  }

  /** Whether the copy of a link would replace the very file or directory that it leads to. */
  private static boolean leadsTo(Path link, Path copy) throws IOException {
    return (Files.isRegularFile(copy, LinkOption.NOFOLLOW_LINKS)
            || Files.isDirectory(copy, LinkOption.NOFOLLOW_LINKS))
        && Files.exists(link)
        && PathLocations.isWithin(link.toRealPath(), copy);
  }

  private static Found failed(CopyEntry.Builder entry, Path path, IOException failure) {
    return new Found(
        entry.setProblem(NioExceptionMessages.reason(failure)).build(),
        path,
        null,
        EntrySelection.ALL);
  }

  private void trackLink(FileStatus status, CopyEntry.Builder entry) {
    FirstLink first = linked.remove(status.key());
    if (first != null) {
      entry.setHardLink(first.path());
      if (first.linksLeft() > 1) {
        linked.put(status.key(), new FirstLink(first.path(), first.linksLeft() - 1));
      }
    } else if (linked.size() < LINKED_FILES_MAX) {
      linked.put(status.key(), new FirstLink(entry.getPath(), status.links() - 1));
    } else if (!hasWarned) {
      hasWarned = true;
      System.err.println(
          "curvefs: more than a million files have hard links: further links become separate"
              + " files");
    }
  }

  @Override
  public void close() throws IOException {
    walker.close();
  }
}

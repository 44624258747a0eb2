package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetadataCache;
import io.curvefs.client.meta.NamespaceClient;
import io.curvefs.client.siblings.SiblingReadAhead;
import io.curvefs.error.RefusedException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.lang.ref.SoftReference;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * An open directory. Names come page by page in a fixed order; the offset of a name is its number
 * in the walk, "." and ".." first. A name keeps its number until the walk begins anew, so that
 * seekdir(3) leads back to the same place whatever was removed meanwhile. Names that are added or
 * removed meanwhile may or may not show, no other name is left out or shown twice. Thread-safe.
 *
 * <p>Anybody may keep thousands of directories open: what can be asked for again is held softly.
 */
final class DirectoryStream {
  private static final int DOTS = 2;

  /** Pages that are kept for who seeks back: some 130,000 names. */
  private static final int SOUGHT_MAX = 64;

  /** How old the first page may be when it is read first. */
  private static final long BEGUN_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private final NamespaceClient namespace;
  private final SiblingReadAhead siblings;
  private final InodeId directory;
  private final InodeId parent;
  private final MetadataCache.Listing listing;

  @GuardedBy("this")
  private final VisitedPages visited = new VisitedPages();

  /**
   * When the first page was asked for.
   *
   * @param changes that this mount had made until then
   */
  private record Begun(long nanos, long changes) {}

  /** Null: it has been read. */
  @GuardedBy("this")
  private @Nullable Begun begun;

  @GuardedBy("this")
  private SoftReference<Names> current = new SoftReference<>(null);

  /** Pages that somebody has sought back to; as long as this mount changes no name here. */
  @GuardedBy("this")
  private final Map<VisitedPages.Page, SoftReference<Names>> sought = new HashMap<>();

  @GuardedBy("this")
  private long changesWhenSought;

  /** Where the last answer has ended. */
  @GuardedBy("this")
  private long readTo;

  /** Names that were asked for. */
  private static final class Names {
    /** Where they have their numbers. */
    final VisitedPages.Page page;

    /** By number, counted from the first of the page; null is a name that is no more. */
    final @Nullable DirectoryEntry[] entries;

    Names(VisitedPages.Page page, @Nullable DirectoryEntry[] entries) {
      this.page = page;
      this.entries = entries;
    }
  }

  DirectoryStream(
      NamespaceClient namespace, SiblingReadAhead siblings, InodeId directory, InodeId parent) {
    this.siblings = siblings;
    this.namespace = namespace;
    this.directory = directory;
    this.parent = parent;
    this.listing = namespace.beginListing();
  }

  /**
   * Asks for the first names, which the first {@link #read} finds then.
   *
   * @throws RefusedException ESTALE when the directory was removed elsewhere
   */
  synchronized void begin() throws RefusedException {
    Begun now = new Begun(System.nanoTime(), namespace.changesOf(directory));
    turnTo(0);
    begun = now;
  }

  /**
   * @param soughtMax names at most, unless it goes on where the last read has ended
   */
  synchronized void read(long offset, int soughtMax, OpenDirectories.NameVisitor visitor)
      throws RefusedException {
    int left = offset == 0 || offset == readTo ? Integer.MAX_VALUE : soughtMax;
    long at = offset;
    if (at == 0) {
      boolean isNew =
          begun != null
              && System.nanoTime() - begun.nanos < BEGUN_NANOS_MAX
              && begun.changes == namespace.changesOf(directory);
      if (!isNew) {
        visited.clear(); // rewinddir(3) wants to see what is new
        current.clear();
        sought.clear();
      }
      begun = null;
      if (!visitor.visit(DOT, directory, FileType.DIRECTORY, ++at)) {
        return;
      }
    }
    if (at == 1 && !visitor.visit(DOT_DOT, parent, FileType.DIRECTORY, ++at)) {
      return;
    }
    for (Names names = turnTo(at - DOTS); names != null; names = turnTo(at - DOTS)) {
      DirectoryEntry entry = names.entries[(int) (at - DOTS - names.page.number())];
      at++;
      if (entry != null) {
        InodeId child = new InodeId(entry.getDentry().getChild());
        if (!visitor.visit(entry.getName(), child, entry.getDentry().getType(), at)) {
          return;
        }
        readTo = at;
        if (--left == 0) {
          return;
        }
      }
    }
  }

  /**
   * What the walk has brought of an inode beside its name; null: it is old, or has changed here, or
   * is not of this directory.
   */
  @Nullable Attributes attributes(ByteString name, InodeId inode) {
    return name.equals(DOT) || name.equals(DOT_DOT)
        ? null
        : namespace.listed(directory, name, inode, listing);
  }

  /** Names of the page with this number, which becomes the current one; null: there are none. */
  @GuardedBy("this")
  private @Nullable Names turnTo(long number) throws RefusedException {
    Names names = current.get();
    while (number >= visited.end()) {
      if (visited.complete()) {
        return null;
      }
      NamespaceClient.Page loaded = namespace.list(directory, visited.lastName(), listing);
      siblings.listed(directory, visited.end(), loaded.entries());
      names =
          new Names(
              visited.add(loaded.entries(), loaded.last()),
              loaded.entries().toArray(new DirectoryEntry[0]));
      current = new SoftReference<>(names);
    }
    if (names == null || !names.page.contains(number)) {
      VisitedPages.Page page = visited.find(number);
      if (changesWhenSought != namespace.changesOf(directory) || sought.size() == SOUGHT_MAX) {
        changesWhenSought = namespace.changesOf(directory);
        sought.clear();
      }
      SoftReference<Names> kept = sought.get(page);
      names = kept == null ? null : kept.get();
      if (names == null) {
        names = new Names(page, reload(page));
        sought.put(page, new SoftReference<>(names));
      }
      current = new SoftReference<>(names);
    }
    return names;
  }

  /** Asks for the names of a page again; together with new ones they may come in several parts. */
  private @Nullable DirectoryEntry[] reload(VisitedPages.Page page) throws RefusedException {
    VisitedPages.Places places = page.places();
    @Nullable DirectoryEntry[] found = new DirectoryEntry[page.count()];
    ByteString after = page.after();
    while (true) {
      NamespaceClient.Page loaded = namespace.list(directory, after, listing);
      for (DirectoryEntry entry : loaded.entries()) {
        if (page.endsBefore(entry.getName())) {
          return found;
        }
        int place = places.of(entry.getName());
        if (place >= 0) {
          found[place] = entry;
        }
        after = entry.getName();
      }
      if (loaded.last() || loaded.entries().isEmpty()) {
        return found;
      }
    }
  }
}

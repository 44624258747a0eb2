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
 * An open directory. Entries are fetched page by page in a fixed order, and an entry's offset is
 * its position in the listing, with "." and ".." first. An entry keeps its offset until the
 * directory is rewound, so seekdir(3) returns to the same place even after removals. Entries added
 * or removed during the listing may or may not appear; all others appear exactly once. Thread-safe.
 *
 * <p>Any process may keep thousands of directories open, so pages that can be refetched are softly
 * referenced.
 */
final class DirectoryStream {
  private static final int DOTS = 2;

  /** The maximum number of pages cached for backward seeks: about 130,000 entries. */
  private static final int SOUGHT_MAX = 64;

  /** The maximum age of the prefetched first page at the first read. */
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
   * The state when the first page was requested.
   *
   * @param changes the directory's change counter at that time
   */
  private record Begun(long nanos, long changes) {}

  /** Null once the first page has been read. */
  @GuardedBy("this")
  private @Nullable Begun begun;

  @GuardedBy("this")
  private SoftReference<Names> current = new SoftReference<>(null);

  /**
   * Pages reloaded for backward seeks. Valid until this mount changes an entry in this directory.
   */
  @GuardedBy("this")
  private final Map<VisitedPages.Page, SoftReference<Names>> sought = new HashMap<>();

  @GuardedBy("this")
  private long changesWhenSought;

  /** The offset at which the last read ended. */
  @GuardedBy("this")
  private long readTo;

  /** The fetched entries of one page. */
  private static final class Names {
    /** The page that defines their offsets. */
    final VisitedPages.Page page;

    /** The entries by position within the page; null for an entry that has been removed. */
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
   * Prefetches the first page for the first {@link #read}.
   *
   * @throws RefusedException ESTALE if another mount has removed the directory
   */
  synchronized void begin() throws RefusedException {
    Begun now = new Begun(System.nanoTime(), namespace.changesOf(directory));
    turnTo(0);
    begun = now;
  }

  /**
   * Passes the entries from an offset onward to the visitor.
   *
   * @param soughtMax the maximum number of entries after a seek; does not apply to a read that
   *     starts at 0 or continues the last one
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
        visited.clear(); // rewinddir(3) must show new entries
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
   * Returns the attributes that the listing supplied for an entry, or null if they have expired,
   * this mount has changed them, or the entry is "." or "..".
   */
  @Nullable Attributes attributes(ByteString name, InodeId inode) {
    return name.equals(DOT) || name.equals(DOT_DOT)
        ? null
        : namespace.listed(directory, name, inode, listing);
  }

  /**
   * Makes the page that contains this entry number the current one and returns its entries, or null
   * past the end.
   */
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

  /** Refetches the entries of a page. This may take several requests if entries have been added. */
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

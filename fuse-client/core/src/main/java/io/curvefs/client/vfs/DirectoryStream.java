package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.client.vfs.DirectoryOffsetIndex.ListingPage;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.time.Scheduler;
import java.lang.ref.SoftReference;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/**
 * An open directory. Entries are fetched page by page in a fixed order, and an entry's offset is
 * its position in the listing, with "." and ".." first. An entry keeps its offset until the
 * directory is rewound, so seekdir(3) returns to the same place even after removals. Entries added
 * or removed during the listing may or may not appear; all others appear exactly once. An entry
 * that the {@link ListingFilter} hides occupies an offset, so no offset depends on the filter.
 * Thread-safe.
 *
 * <p>Any process may keep thousands of directories open, so pages that can be refetched are softly
 * referenced.
 */
final class DirectoryStream {
  private static final int DOTS = 2;

  /** The maximum number of pages cached for backward seeks: about 130,000 entries. */
  private static final int SEEK_PAGES_MAX = 64;

  /** The maximum age of the prefetched first page at the first read. */
  private static final long FIRST_PAGE_AGE_NANOS_MAX = TimeUnit.SECONDS.toNanos(1);

  private static final ByteString DOT = ByteString.copyFromUtf8(".");
  private static final ByteString DOT_DOT = ByteString.copyFromUtf8("..");

  private final NamespaceClient namespace;
  private final Scheduler scheduler;
  private final SiblingReadAhead siblings;
  private final ListingFilter filter;
  private final InodeId directory;
  private final InodeId parent;
  private final ListingState listing;

  @GuardedBy("this")
  private final DirectoryOffsetIndex visited = new DirectoryOffsetIndex();

  @GuardedBy("this")
  private final DirectoryStreamRecords saved;

  /**
   * When the first page arrived. A slow response must not count as an old one.
   *
   * @param changes the directory's change counter before the request
   */
  private record FirstPageStamp(long nanos, long changes) {}

  /** Null once the first page has been read. */
  @GuardedBy("this")
  private @Nullable FirstPageStamp firstPage;

  @GuardedBy("this")
  private SoftReference<PageEntries> current = new SoftReference<>(null);

  /**
   * Pages reloaded for backward seeks. Valid until this mount changes an entry in this directory.
   */
  @GuardedBy("this")
  private final Map<ListingPage, SoftReference<PageEntries>> seekPages = new HashMap<>();

  @GuardedBy("this")
  private long changesAtSeek;

  /** The offset at which the last read ended. */
  @GuardedBy("this")
  private long readTo;

  /** The fetched entries of one page. */
  private static final class PageEntries {
    /** The page that defines their offsets. */
    final ListingPage page;

    /** The entries by position within the page; null for an entry that has been removed. */
    final @Nullable DirectoryEntry[] entries;

    PageEntries(ListingPage page, @Nullable DirectoryEntry[] entries) {
      this.page = page;
      this.entries = entries;
    }
  }

  /** Creates a stream with the offsets that the records hold, which are none for a new one. */
  DirectoryStream(
      NamespaceClient namespace,
      Scheduler scheduler,
      SiblingReadAhead siblings,
      ListingFilter filter,
      DirectoryStreamRecords saved) {
    this.siblings = siblings;
    this.namespace = namespace;
    this.scheduler = scheduler;
    this.filter = filter;
    this.saved = saved;
    this.directory = saved.directory();
    this.parent = saved.parent();
    this.listing = namespace.beginListing();
    saved.restore(visited);
  }

  InodeId directory() {
    return directory;
  }

  /** Saves every offset for a successor, rather than only those of the last read. */
  synchronized void saveAllOffsets() {
    visited.pages().forEach(saved::saveHashes);
  }

  synchronized void close() {
    saved.remove();
  }

  /**
   * Prefetches the first page for the first {@link #read}.
   *
   * @throws ErrorCodeException ESTALE if another mount has removed the directory
   */
  synchronized void begin() throws ErrorCodeException {
    long changes = namespace.changeCount(directory);
    loadPageAt(0);
    firstPage = new FirstPageStamp(scheduler.nanoTime(), changes);
  }

  /**
   * Passes the entries from an offset onward to the visitor.
   *
   * @param maxAfterSeek the maximum number of entries after a seek; does not apply to a read that
   *     starts at 0 or continues the last one
   */
  synchronized void read(long offset, int maxAfterSeek, OpenDirectories.NameVisitor visitor)
      throws ErrorCodeException {
    int left = offset == 0 || offset == readTo ? Integer.MAX_VALUE : maxAfterSeek;
    long at = offset;
    if (at == 0) {
      boolean isNew =
          firstPage != null
              && scheduler.nanoTime() - firstPage.nanos < FIRST_PAGE_AGE_NANOS_MAX
              && firstPage.changes == namespace.changeCount(directory);
      if (!isNew) {
        visited.clear(); // rewinddir(3) must show new entries
        listing.restart();
        saved.clear();
        current.clear();
        seekPages.clear();
      }
      firstPage = null;
      if (!visitor.visit(DOT, directory, FileType.DIRECTORY, ++at)) {
        return;
      }
    }
    if (at == 1 && !visitor.visit(DOT_DOT, parent, FileType.DIRECTORY, ++at)) {
      return;
    }
    if (visited.end() > 0) {
      // The next read, or this one if it is resent, starts in a page that this one visits.
      DirectoryOffsetIndex.ListingPage first = visited.find(Math.min(at - DOTS, visited.end() - 1));
      saved.retainHashes(first);
      saved.saveHashes(first);
    }
    for (PageEntries names = loadPageAt(at - DOTS); names != null; names = loadPageAt(at - DOTS)) {
      DirectoryEntry entry = names.entries[(int) (at - DOTS - names.page.number())];
      at++;
      if (entry != null && !isHidden(entry)) {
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

  private boolean isHidden(DirectoryEntry entry) throws ErrorCodeException {
    return entry.getDentry().getType() == FileType.DIRECTORY
        && filter.hides(entry.getName(), new InodeId(entry.getDentry().getChild()));
  }

  /**
   * Returns the attributes that the listing supplied for an entry, or null if they have expired,
   * this mount has changed them, or the entry is "." or "..".
   */
  @Nullable Attributes attributes(ByteString name, InodeId inode) {
    return name.equals(DOT) || name.equals(DOT_DOT)
        ? null
        : namespace.listedAttributes(directory, name, inode, listing);
  }

  /**
   * Makes the page that contains this entry number the current one and returns its entries, or null
   * past the end.
   */
  @GuardedBy("this")
  private @Nullable PageEntries loadPageAt(long number) throws ErrorCodeException {
    PageEntries names = current.get();
    while (number >= visited.end()) {
      if (visited.complete()) {
        return null;
      }
      DirectoryPage loaded = namespace.list(directory, visited.lastName(), listing);
      siblings.listed(directory, visited.end(), loaded.entries());
      names =
          new PageEntries(
              visited.add(loaded.entries(), loaded.last()),
              loaded.entries().toArray(new DirectoryEntry[0]));
      saved.addPage(names.page, loaded.last());
      current = new SoftReference<>(names);
    }
    if (names == null || !names.page.contains(number)) {
      ListingPage page = visited.find(number);
      if (changesAtSeek != namespace.changeCount(directory) || seekPages.size() == SEEK_PAGES_MAX) {
        changesAtSeek = namespace.changeCount(directory);
        seekPages.clear();
      }
      SoftReference<PageEntries> kept = seekPages.get(page);
      names = kept == null ? null : kept.get();
      if (names == null) {
        names = new PageEntries(page, reload(page));
        seekPages.put(page, new SoftReference<>(names));
      }
      saved.saveHashes(page);
      current = new SoftReference<>(names);
    }
    return names;
  }

  /** Refetches the entries of a page. This may take several requests if entries have been added. */
  private @Nullable DirectoryEntry[] reload(ListingPage page) throws ErrorCodeException {
    ToIntFunction<ByteString> places = page.positions();
    @Nullable DirectoryEntry[] found = new DirectoryEntry[page.count()];
    ByteString after = page.after();
    listing.restart();
    while (true) {
      DirectoryPage loaded = namespace.list(directory, after, listing);
      for (DirectoryEntry entry : loaded.entries()) {
        if (page.endsBefore(entry.getName())) {
          return found;
        }
        int place = places.applyAsInt(entry.getName());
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

package io.curvefs.client.vfs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.file.prefetch.SiblingReadAhead;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.LeasedEntry;
import io.curvefs.client.meta.cache.ListingState;
import io.curvefs.client.meta.namespace.ListingFilter;
import io.curvefs.client.meta.namespace.NamespaceClient;
import io.curvefs.error.ErrorCode;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import io.curvefs.runtime.time.Scheduler;
import java.lang.ref.SoftReference;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * An open directory. Entries are fetched page by page in the order of their names. An entry's
 * offset is a hash of its name, so it is valid in any open of the directory, as NFS servers
 * require. Entries added or removed during the listing may or may not appear; all others appear
 * exactly once. Invariant: a read resumes only after a name that is known not to follow its offset,
 * and fails if the offset's place is unknown. Thread-safe.
 *
 * <p>In a snapshot, whose entries never move, offsets are positions. The kernel caches those
 * listings across upgrades, and ends a listing at an offset that is not in its cache. An entry that
 * the {@link ListingFilter} hides occupies a position, so no offset depends on the filter.
 *
 * <p>Any process may keep thousands of directories open, so pages that can be refetched are softly
 * referenced.
 */
final class DirectoryStream {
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
  private final DirectoryOffsetIndex index;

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

  /** Null until the first read of an inherited stream. */
  @GuardedBy("this")
  private @Nullable Boolean isInSnapshot;

  /** The consecutive pages of the last read. The kernel may have used only a part of that read. */
  @GuardedBy("this")
  private final List<SoftReference<PageEntries>> window = new ArrayList<>();

  /** Pages loaded for seeks, by the preceding name. Valid until this mount changes an entry. */
  @GuardedBy("this")
  private final Map<ByteString, SoftReference<PageEntries>> seekPages = new HashMap<>();

  /** The offset at which the last read ended. */
  @GuardedBy("this")
  private long readTo;

  /** The fetched entries of one page. */
  private static final class PageEntries {
    final ListedPage page;
    final DirectoryPage fetched;
    final List<DirectoryEntry> entries;
    final boolean isLast;

    /** The directory's change counter before the request. */
    final long changes;

    boolean isIndexed;

    PageEntries(ListedPage page, DirectoryPage fetched, long changes) {
      this.page = page;
      this.fetched = fetched;
      this.entries = fetched.entries();
      this.isLast = fetched.resumeAfter() == null;
      this.changes = changes;
    }
  }

  /** Like {@link OpenDirectories.NameVisitor}, with what {@link DirectoryPage#leasedAt} returns. */
  @FunctionalInterface
  interface Visitor {
    boolean visit(
        ByteString name, InodeId inode, FileType type, long next, @Nullable LeasedEntry leased);
  }

  /** The place before the entry with this index, or the end of the page. */
  private record Cursor(PageEntries names, int index) {}

  /** Creates a stream with the offsets that the records hold, which are none for a new one. */
  DirectoryStream(
      NamespaceClient namespace,
      Scheduler scheduler,
      SiblingReadAhead siblings,
      ListingFilter filter,
      DirectoryOffsetIndex index,
      DirectoryStreamRecords saved) {
    this.siblings = siblings;
    this.namespace = namespace;
    this.scheduler = scheduler;
    this.filter = filter;
    this.saved = saved;
    this.directory = saved.directory();
    this.parent = saved.parent();
    this.listing = namespace.beginListing();
    this.index = index;
  }

  InodeId directory() {
    return directory;
  }

  synchronized void close() {
    saved.remove();
  }

  /**
   * Prefetches the first page for the first {@link #read}.
   *
   * @throws ErrorCodeException ESTALE if another mount has removed the directory
   */
  synchronized void begin(Attributes attributes) throws ErrorCodeException {
    isInSnapshot = attributes.isInSnapshot();
    long changes = namespace.changeCount(directory);
    append(ByteString.EMPTY, 0);
    firstPage = new FirstPageStamp(scheduler.nanoTime(), changes);
  }

  /**
   * Passes the entries from an offset onward to the visitor.
   *
   * @param maxAfterSeek the maximum number of entries after a seek; does not apply to a read that
   *     starts at 0 or continues the last one
   * @throws ErrorCodeException EINVAL if the place of the offset is unknown
   */
  synchronized void read(long offset, int maxAfterSeek, Visitor visitor) throws ErrorCodeException {
    int left = offset == 0 || offset == readTo ? Integer.MAX_VALUE : maxAfterSeek;
    long at = offset;
    if (at == 0) {
      boolean isNew =
          firstPage != null
              && scheduler.nanoTime() - firstPage.nanos < FIRST_PAGE_AGE_NANOS_MAX
              && firstPage.changes == namespace.changeCount(directory);
      if (!isNew) {
        window.clear(); // rewinddir(3) must show new entries
        listing.restart();
        saved.clear();
        seekPages.clear();
      }
      firstPage = null;
      if (!visitor.visit(DOT, directory, FileType.DIRECTORY, ++at, null)) {
        return;
      }
    }
    if (at == 1 && !visitor.visit(DOT_DOT, parent, FileType.DIRECTORY, ++at, null)) {
      return;
    }
    firstPage = null;
    boolean usesPositions = usesPositions();
    Cursor start = locate(at);
    PageEntries names = start.names;
    for (int from = start.index; ; from = 0) {
      publish(names);
      for (int i = from; i < names.entries.size(); i++) {
        DirectoryEntry entry = names.entries.get(i);
        if (isHidden(entry)) {
          continue;
        }
        long next = usesPositions ? names.page.positionOffset(i) : names.page.hashOffset(i);
        InodeId child = new InodeId(entry.getDentry().getChild());
        if (!visitor.visit(
            entry.getName(), child, entry.getDentry().getType(), next, names.fetched.leasedAt(i))) {
          return;
        }
        readTo = next;
        if (--left == 0) {
          return;
        }
      }
      if (names.isLast) {
        return;
      }
      names = advance(names.page);
    }
  }

  @GuardedBy("this")
  private boolean usesPositions() throws ErrorCodeException {
    if (isInSnapshot == null) {
      try {
        isInSnapshot = namespace.attributes(directory).isInSnapshot();
      } catch (ErrorCodeException e) {
        if (e.errorCode() != ErrorCode.ENOENT) {
          throw e;
        }
        isInSnapshot = false;
      }
    }
    return isInSnapshot;
  }

  /** Makes the offsets of a page known to successors and to other opens. */
  @GuardedBy("this")
  private void publish(PageEntries names) {
    saved.save(names.page);
    if (!names.isIndexed && !names.entries.isEmpty()) {
      names.isIndexed = true;
      index.add(names.page);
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
   * Finds the place of an offset, and starts the window there. Saves the page that identified the
   * place, because the read may be resent.
   */
  @GuardedBy("this")
  private Cursor locate(long offset) throws ErrorCodeException {
    if (offset != ListedPage.DOTS && !ListedPage.isHash(offset) && !usesPositions()) {
      return locate(index.widen(directory, offset).orElseThrow(DirectoryStream::unknownOffset));
    }
    for (int i = 0; i < window.size(); i++) {
      PageEntries names = window.get(i).get();
      int before = names == null ? -1 : names.page.countBefore(offset);
      if (names != null && before >= 0) {
        window.subList(0, i).clear();
        saved.saveOnly(names.page);
        return new Cursor(names, before);
      }
    }
    if (offset == ListedPage.DOTS) {
      window.clear();
      PageEntries first = append(ByteString.EMPTY, 0);
      saved.saveOnly(first.page);
      return new Cursor(first, 0);
    }
    ListedPage own = saved.find(offset);
    return seek(offset, own != null ? own : index.find(directory, offset));
  }

  @GuardedBy("this")
  private Cursor seek(long offset, @Nullable ListedPage listed) throws ErrorCodeException {
    listing.restart();
    Cursor found = listed == null ? scan(offset) : relocate(offset, listed);
    saved.saveOnly(listed == null ? found.names.page : listed);
    if (seekPages.size() == SEEK_PAGES_MAX) {
      seekPages.clear();
    }
    SoftReference<PageEntries> reference = new SoftReference<>(found.names);
    seekPages.put(found.names.page.after, reference);
    window.clear();
    window.add(reference);
    return found;
  }

  /** Searches the whole directory, which finds an offset only if its entry still exists. */
  @GuardedBy("this")
  private Cursor scan(long offset) throws ErrorCodeException {
    for (PageEntries names = load(ByteString.EMPTY, 0); ; names = loadAfter(names.page)) {
      int before = names.page.countBefore(offset);
      if (before >= 0) {
        return new Cursor(names, before);
      }
      if (names.isLast) {
        throw unknownOffset();
      }
    }
  }

  /**
   * Returns the place after the last remaining entry that preceded an offset when it was listed.
   * This may take several requests if entries have been added.
   */
  @GuardedBy("this")
  private Cursor relocate(long offset, ListedPage listed) throws ErrorCodeException {
    int before = listed.countBefore(offset);
    if (before == listed.count()) {
      return new Cursor(loadAfter(listed), 0);
    }
    PageEntries names = load(listed.after, listed.number);
    if (names.page.equals(listed)) {
      return new Cursor(names, before);
    }
    Predicate<ByteString> preceded = listed.namesBefore(offset);
    for (Cursor found = new Cursor(names, 0); ; names = loadAfter(names.page)) {
      for (int i = 0; i < names.entries.size(); i++) {
        if (preceded.test(names.entries.get(i).getName())) {
          found = new Cursor(names, i + 1);
        }
      }
      if (names.isLast || !names.page.endsBefore(listed)) {
        return found;
      }
    }
  }

  /** Not ENOENT or ESTALE, which reach a program as the end of the directory. */
  private static ErrorCodeException unknownOffset() {
    return new ErrorCodeException(
        ErrorCode.EINVAL, "no entry has this directory offset: list the directory again");
  }

  /** Returns the page that follows one of the window. */
  @GuardedBy("this")
  private PageEntries advance(ListedPage page) throws ErrorCodeException {
    for (SoftReference<PageEntries> reference : window) {
      PageEntries names = reference.get();
      if (names != null && names.page.after.equals(page.last)) {
        return names;
      }
    }
    return append(page.last, page.number + page.count());
  }

  @GuardedBy("this")
  private PageEntries append(ByteString after, long number) throws ErrorCodeException {
    PageEntries names = load(after, number);
    siblings.listed(directory, number, names.entries);
    window.add(new SoftReference<>(names));
    return names;
  }

  @GuardedBy("this")
  private PageEntries loadAfter(ListedPage page) throws ErrorCodeException {
    return load(page.last, page.number + page.count());
  }

  @GuardedBy("this")
  private PageEntries load(ByteString after, long number) throws ErrorCodeException {
    long changes = namespace.changeCount(directory);
    SoftReference<PageEntries> reference = seekPages.get(after);
    PageEntries kept = reference == null ? null : reference.get();
    if (kept != null && kept.changes == changes) {
      return kept;
    }
    DirectoryPage fetched = namespace.list(directory, after, listing);
    return new PageEntries(
        ListedPage.of(directory, number, after, fetched.entries()), fetched, changes);
  }
}

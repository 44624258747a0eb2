package io.curvefs.client.meta;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.HeldLeases;
import io.curvefs.error.StatusException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches complete directory listings. If a directory was fully listed under a lease and only this
 * mount has changed it since, listing it and looking up names before a create need no request. A
 * directory prefetched by a tree walk is also listed from the cache until the entry timeout
 * expires. When names are looked up one by one, a page of the listing is prefetched once the
 * lookups have cost about as much as that page. Thread-safe.
 */
final class DirectoryCache {
  /**
   * The cost of the first page, in lookups. It is low because most directories are small or newly
   * created.
   */
  static final int FIRST_PAGE_COST = 2;

  static final int FIRST_PAGE_SIZE = 64;

  /** What a page of {@link #PAGE_SIZE} costs, in lookups. */
  static final int PAGE_COST = 8;

  static final int PAGE_SIZE = 256;

  /**
   * Tombstone for an entry that this mount removed; an in-flight page may still contain the entry.
   */
  private static final Dentry TOMBSTONE = Dentry.getDefaultInstance();

  private static final int DIRECTORY_WEIGHT = 16;

  /** The number of change counters, which directories share by hash. */
  private static final int STRIPES = 1024;

  private final PageFetcher pages;
  private final long ttlNanos;
  private final LongSupplier nanoTime;
  private final Cache<InodeId, CachedDirectory> directories;
  private final AtomicLongArray changes = new AtomicLongArray(STRIPES);

  /**
   * Fetches a page of a listing. The implementation also caches the entries and attributes in the
   * response.
   */
  interface PageFetcher {
    MetaClient.ReadResponse list(InodeId directory, ByteString after, int max)
        throws StatusException;
  }

  private static final class CachedDirectory {
    @GuardedBy("this")
    private int lookups;

    /** Whether a prefetch triggered by lookups is in flight. */
    @GuardedBy("this")
    private boolean isPrefetching;

    @GuardedBy("this")
    private int pageCost = FIRST_PAGE_COST;

    @GuardedBy("this")
    private int max = FIRST_PAGE_SIZE;

    /** The last name that was listed. */
    @GuardedBy("this")
    private ByteString end = ByteString.EMPTY;

    @GuardedBy("this")
    private boolean isComplete;

    /** The entries up to {@code end}, plus later ones created by this mount. */
    @GuardedBy("this")
    private final TreeMap<ByteString, Dentry> names =
        new TreeMap<>(ByteString.unsignedLexicographicalComparator());

    /** The lease stamp of the first page, or null if that page was not leased. */
    @GuardedBy("this")
    private HeldLeases.@Nullable LeaseStamp leased;

    @GuardedBy("this")
    private long since;

    /** Whether the listing was started by a prefetching tree walk. */
    @GuardedBy("this")
    private boolean isWalked;

    /** The directory's version when the first page was listed. */
    @GuardedBy("this")
    private long version;

    /** Counts resets. Pages requested before the last reset are discarded. */
    @GuardedBy("this")
    private int generation;

    /** Whether the cached entries are still valid, so that further pages may be added. */
    @GuardedBy("this")
    private boolean isValid(InodeId directory, long now, long ttlNanos) {
      return leased != null ? leased.isValidForEntries(directory) : now - since < ttlNanos;
    }

    /**
     * Prepares for a page request. A request for the first page resets the listing, because that
     * page reflects all earlier changes by this mount.
     */
    @GuardedBy("this")
    private void beginPage(
        InodeId directory, ByteString after, boolean isWalk, long now, long ttlNanos) {
      if (!isValid(directory, now, ttlNanos)
          || (after.isEmpty() && (!isComplete || (isWalk && leased == null)))) {
        reset(now);
        isWalked = isWalk;
      }
    }

    @GuardedBy("this")
    private void reset(long now) {
      end = ByteString.EMPTY;
      isComplete = false;
      names.clear();
      leased = null;
      since = now;
      generation++;
    }

    @GuardedBy("this")
    private void addPage(InodeId directory, ByteString after, MetaClient.ReadResponse answer) {
      ReadReply page = answer.reply();
      if (after.isEmpty()) {
        leased = answer.leased(directory);
        version = page.getInodesCount() == 0 ? 0 : page.getInodes(0).getVersion();
      }
      int count = page.getEntriesCount();
      for (DirectoryEntry entry : page.getEntriesList()) {
        names.putIfAbsent(entry.getName(), entry.getDentry());
      }
      end = count == 0 ? after : page.getEntries(count - 1).getName();
      isComplete = page.getEnd() || count == 0;
      if (isComplete) {
        names.values().removeIf(dentry -> dentry.getChild() == 0);
      }
    }

    @GuardedBy("this")
    private void change(ByteString name, @Nullable Dentry dentry) {
      if (dentry == null && isComplete) {
        names.remove(name);
      } else {
        names.put(name, dentry == null ? TOMBSTONE : dentry);
      }
    }

    /** Whether the listing is complete and covered by a valid lease. */
    @GuardedBy("this")
    private boolean isCompleteAndLeased(InodeId directory) {
      return isComplete && leased != null && leased.isValidForEntries(directory);
    }

    /**
     * Whether the listing is complete, was prefetched by a walk, and is recent enough to serve
     * without a lease.
     *
     * @param last the directory's last cached attributes, regardless of age
     */
    @GuardedBy("this")
    private boolean isFresh(InodeId directory, @Nullable Attributes last, long now, long ttlNanos) {
      return isComplete
          && isWalked
          && now - since < ttlNanos
          && (leased == null || !leased.isInvalidated(directory))
          && (last == null || last.version() <= version);
    }
  }

  /**
   * Creates an empty cache.
   *
   * @param ttl how long unleased entries may be served before the directory's listing is reset
   * @param namesMax the approximate maximum number of cached entries
   */
  DirectoryCache(PageFetcher pages, Duration ttl, int namesMax, LongSupplier nanoTime) {
    this.pages = pages;
    this.ttlNanos = ttl.toNanos();
    this.nanoTime = nanoTime;
    this.directories =
        Caffeine.newBuilder()
            .maximumWeight(namesMax)
            .weigher((InodeId id, CachedDirectory directory) -> weight(directory))
            .build();
  }

  private static int weight(CachedDirectory directory) {
    synchronized (directory) {
      return DIRECTORY_WEIGHT + directory.names.size();
    }
  }

  /**
   * Handles a lookup miss in the directory, and prefetches a page if enough lookups have
   * accumulated.
   *
   * @return whether a page was fetched, so that the name may now be cached
   */
  boolean prefetchOnMiss(InodeId directory) {
    CachedDirectory known = directories.getIfPresent(directory);
    if (known == null) {
      return false;
    }
    PageRequest request;
    int max;
    synchronized (known) {
      if (known.isPrefetching || known.lookups < known.pageCost) {
        return false;
      }
      known.beginPage(directory, known.end, false, nanoTime.getAsLong(), ttlNanos);
      if (known.isComplete) {
        return false;
      }
      request = new PageRequest(directory, known, known.end, known.generation);
      max = known.max;
      known.isPrefetching = true;
      known.lookups = 0;
      known.pageCost = PAGE_COST;
      known.max = PAGE_SIZE;
    }
    try {
      addPage(request, pages.list(directory, request.after, max));
      return true;
    } catch (StatusException e) {
      return false; // the individual lookup that follows reports the error
    } finally {
      synchronized (known) {
        known.isPrefetching = false;
      }
    }
  }

  private static int stripe(InodeId directory) {
    return Math.floorMod(Long.hashCode(directory.value() * 0x9E3779B97F4A7C15L), STRIPES);
  }

  /** Returns a counter that changes whenever this mount modifies the directory's entries. */
  long changeCount(InodeId directory) {
    return changes.get(stripe(directory));
  }

  /**
   * Counts an individual lookup whose response stays valid long enough to make prefetching
   * worthwhile.
   */
  void countLookup(InodeId directory) {
    CachedDirectory known = directories.get(directory, absent -> new CachedDirectory());
    synchronized (known) {
      known.lookups++;
    }
  }

  /** A page request that is about to be sent. */
  static final class PageRequest {
    private final InodeId directory;
    private final CachedDirectory known;
    private final ByteString after;
    private final int generation;

    private PageRequest(
        InodeId directory, CachedDirectory known, ByteString after, int generation) {
      this.directory = directory;
      this.known = known;
      this.after = after;
      this.generation = generation;
    }
  }

  /**
   * Registers a request for the entries after a name; {@link #addPage} may follow.
   *
   * @param isWalk whether this is a prefetching walk, whose result may be served to other callers
   *     for a limited time
   */
  PageRequest beginPage(InodeId directory, ByteString after, boolean isWalk) {
    CachedDirectory known = directories.get(directory, absent -> new CachedDirectory());
    synchronized (known) {
      known.beginPage(directory, after, isWalk, nanoTime.getAsLong(), ttlNanos);
      return new PageRequest(directory, known, after, known.generation);
    }
  }

  void addPage(PageRequest request, MetaClient.ReadResponse page) {
    synchronized (request.known) {
      if (request.known.generation != request.generation
          || request.known.isComplete
          || !request.known.end.equals(request.after)) {
        return;
      }
      request.known.addPage(request.directory, request.after, page);
    }
    updateWeight(request.directory, request.known);
  }

  /**
   * Updates the cache weight of a directory that has grown. An evicted directory is not reinserted,
   * because it may have missed changes.
   */
  private void updateWeight(InodeId directory, CachedDirectory known) {
    directories.asMap().replace(directory, known, known);
  }

  /**
   * Records that this mount has changed a directory entry.
   *
   * @param dentry the new entry, or null if it was removed
   */
  void changed(InodeId directory, ByteString name, @Nullable Dentry dentry) {
    CachedDirectory known = directories.getIfPresent(directory);
    if (known != null) {
      boolean weighsMore;
      synchronized (known) {
        known.change(name, dentry);
        weighsMore = Integer.bitCount(known.names.size()) == 1;
      }
      if (weighsMore) {
        updateWeight(directory, known);
      }
    }
    changed(directory);
  }

  /**
   * Increments the change counter. Must be called last, because a concurrent listing may have seen
   * the previous state.
   */
  private void changed(InodeId directory) {
    changes.incrementAndGet(stripe(directory));
  }

  /**
   * Records a rename. Atomic within one directory, so that a concurrent listing sees one of the two
   * names.
   */
  void renamed(
      InodeId parent, ByteString name, InodeId newParent, ByteString newName, Dentry dentry) {
    CachedDirectory known = parent.equals(newParent) ? directories.getIfPresent(parent) : null;
    if (known != null) {
      synchronized (known) {
        known.change(newName, dentry);
        known.change(name, null);
      }
      changed(parent);
    } else {
      changed(newParent, newName, dentry);
      changed(parent, name, null);
    }
  }

  /** Invalidates a directory's listing after a change by this mount whose outcome is unknown. */
  void invalidate(InodeId directory) {
    CachedDirectory known = directories.getIfPresent(directory);
    if (known != null) {
      synchronized (known) {
        known.reset(nanoTime.getAsLong());
      }
    }
    changed(directory);
  }

  /** Looks up a name. Returns null on a cache miss. */
  MetadataCache.@Nullable LookupResult find(InodeId directory, ByteString name) {
    CachedDirectory known = directories.getIfPresent(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      if (!known.isCompleteAndLeased(directory)) {
        return null;
      }
      Dentry dentry = known.names.get(name);
      return new MetadataCache.LookupResult(
          dentry == null ? null : new InodeId(dentry.getChild()), null, true);
    }
  }

  /**
   * Returns the entries after a name, or null on a cache miss.
   *
   * @param last the directory's last cached attributes, regardless of age
   */
  NamespaceClient.@Nullable DirectoryPage page(
      InodeId directory, ByteString after, @Nullable Attributes last) {
    CachedDirectory known = directories.getIfPresent(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      if (!known.isCompleteAndLeased(directory)
          && !known.isFresh(directory, last, nanoTime.getAsLong(), ttlNanos)) {
        return null;
      }
      List<DirectoryEntry> entries = new ArrayList<>();
      for (Map.Entry<ByteString, Dentry> name : known.names.tailMap(after, false).entrySet()) {
        if (entries.size() == MetaClient.LIST_PAGE) {
          return new NamespaceClient.DirectoryPage(entries, false);
        }
        entries.add(
            DirectoryEntry.newBuilder().setName(name.getKey()).setDentry(name.getValue()).build());
      }
      return new NamespaceClient.DirectoryPage(entries, true);
    }
  }

  /** Invalidates all cached listings. */
  void invalidateAll() {
    directories.invalidateAll();
  }
}

package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.error.ErrorCodeException;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileType;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The directory entries of the {@link MetadataCache}, as one {@link CachedDirectory} each. If a
 * directory was fully listed under a lease and only this mount has changed it since, listing it and
 * looking up names before a create need no request. A directory prefetched by a tree walk is also
 * listed from the cache until the entry timeout expires. When names are looked up one by one, a
 * page of the listing is prefetched once the lookups have cost about as much as that page.
 * Thread-safe.
 *
 * <p>A prefetched listing is not served after this mount has changed the directory, or once a newer
 * version of it is known.
 */
public final class DirectoryListingCache {
  /**
   * The cost of the first page, in lookups. It is low because most directories are small or newly
   * created.
   */
  static final int FIRST_PAGE_COST = 2;

  static final int FIRST_PAGE_SIZE = 64;

  /** What a page of {@link #PAGE_SIZE} costs, in lookups. */
  static final int PAGE_COST = 8;

  static final int PAGE_SIZE = 256;

  /** The heap that a directory takes without its entries. */
  private static final int DIRECTORY_BYTES = 384;

  /** The number of change counters, which directories share by hash. */
  private static final int STRIPES = 1024;

  private final MetadataCachePolicy policy;
  private final CacheSpace space;
  private final CacheExpiry expiry;
  private final long entryNanos;
  private final long negativeNanos;
  private final Map<InodeId, CachedDirectory> directories = new ConcurrentHashMap<>();
  private final AtomicLongArray changes = new AtomicLongArray(STRIPES);

  /** Fetches and caches a page of a listing. */
  public interface PageFetcher {
    void list(InodeId directory, ByteString after, int max) throws ErrorCodeException;
  }

  DirectoryListingCache(
      MetaOptions options, MetadataCachePolicy policy, CacheSpace space, CacheExpiry expiry) {
    this.policy = policy;
    this.space = space;
    this.expiry = expiry;
    this.entryNanos = options.entryTimeout().toNanos();
    this.negativeNanos = options.negativeTimeout().toNanos();
    space.addTable(this::evictIdle);
  }

  /** Runs an action under the lock of a directory, which is added to the cache if necessary. */
  private <T> T withDirectory(InodeId id, Function<CachedDirectory, T> action) {
    while (true) {
      CachedDirectory known = directories.get(id);
      boolean isNew = known == null;
      if (known == null) {
        known = new CachedDirectory(id, space, expiry);
        if (directories.putIfAbsent(id, known) != null) {
          continue;
        }
        space.charge(DIRECTORY_BYTES);
      }
      T result;
      synchronized (known) {
        if (known.isEvicted) {
          continue;
        }
        known.lastRequest = space.clock();
        result = action.apply(known);
      }
      if (isNew) {
        space.admit(DIRECTORY_BYTES, () -> ifCached(id, this::evictIfUnused));
      }
      return result;
    }
  }

  /** Runs an action under the lock of a directory. An evicted one has no entries. */
  private void ifCached(InodeId id, Consumer<CachedDirectory> action) {
    CachedDirectory known = directories.get(id);
    if (known != null) {
      synchronized (known) {
        action.accept(known);
      }
    }
  }

  // ---- lookups ----

  /** Returns an entry regardless of its age, or null. Does not count as a use of the entry. */
  @Nullable CachedDentry peek(InodeId directory, ByteString name) {
    CachedDirectory known = directories.get(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      return known.get(name);
    }
  }

  /** Returns the inode that a name had when it was last cached, regardless of age, or null. */
  public @Nullable InodeId lastChild(InodeId parent, ByteString name) {
    CachedDentry last = peek(parent, name);
    return last == null ? null : last.childId();
  }

  /** Looks up a name. Returns null on a cache miss. */
  public @Nullable LookupResult find(InodeId directory, ByteString name) {
    CachedDirectory known = directories.get(directory);
    if (known == null) {
      return null;
    }
    CachedDentry dentry;
    synchronized (known) {
      dentry = known.get(name);
      if (dentry == null) {
        return null;
      }
      boolean isLate = !expiry.isFresh(dentry);
      if (isLate && !expiry.allowsLateUse(dentry, entryNanos)) {
        return null;
      }
      if (dentry.listing != 0 && (isLate || !dentry.isLookedUp)) {
        dentry.wasUsedLate |= isLate;
        dentry.isLookedUp = true;
        known.update(name, dentry);
      }
    }
    ListingState listing = expiry.listingOf(dentry);
    expiry.touch(listing);
    boolean isLeased = expiry.isLeased(dentry);
    return new LookupResult(
        dentry.childId(), listing, isLeased, isLeased || mayResolveUnleased(dentry));
  }

  private boolean mayResolveUnleased(CachedDentry dentry) {
    long timeout = policy.unleasedNameTimeout(dentry.type == FileType.REGULAR_VALUE).toNanos();
    long age = expiry.now() - (dentry.freshUntil - entryNanos);
    return dentry.child == 0 || timeout == entryNanos || age < timeout;
  }

  /** See {@link CachedDirectory#page}. */
  public @Nullable DirectoryPage page(InodeId directory, ByteString after, long version) {
    CachedDirectory known = directories.get(directory);
    if (known == null) {
      return null;
    }
    synchronized (known) {
      return known.page(after, version);
    }
  }

  // ---- responses ----

  /**
   * A lookup or page request in flight, through which its response is cached. Must be created
   * before the request is sent, and closed afterwards.
   */
  public final class DirectoryRead implements AutoCloseable {
    private final CachedDirectory known;
    private final CachedDirectory.PendingRead read;
    private final ByteString after;

    /** See {@link CachedDentry#directoryVersion}. */
    long directoryVersion;

    private DirectoryRead(CachedDirectory known, ByteString after) {
      this.known = known;
      this.read = known.beginRead();
      this.after = after;
    }

    InodeId directory() {
      return known.id;
    }

    /**
     * Caches the result of a lookup.
     *
     * @param dentry null if the name does not exist
     * @param childVersion see {@link CachedDentry#childVersion}
     * @return the growth in bytes, for {@link CacheSpace#admit}
     */
    int put(
        ByteString name,
        @Nullable Dentry dentry,
        long childVersion,
        MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
      CachedDentry fetched = entry(dentry, childVersion, null);
      fetched.directoryVersion = directoryVersion;
      synchronized (known) {
        if (leased != null) {
          known.dropUnleasedListing();
        }
        return read.mayStore(name) ? known.putFetched(name, fetched, leased) : 0;
      }
    }

    /**
     * Caches the entries of a page.
     *
     * @param extendsRange whether the page stays valid long enough to become part of the listing
     * @return the growth in bytes for each entry, for {@link CacheSpace#admit}
     */
    int[] putPage(
        ReadResponse page,
        long[] childVersions,
        @Nullable ListingState listing,
        boolean extendsRange) {
      List<DirectoryEntry> entries = page.reply().getEntriesList();
      MetadataReadLeaseTracker.LeaseStamp leased = page.leased(known.id);
      int[] growth = new int[entries.size()];
      synchronized (known) {
        for (int i = 0; i < growth.length; i++) {
          DirectoryEntry entry = entries.get(i);
          if (read.mayStore(entry.getName())) {
            CachedDentry fetched = entry(entry.getDentry(), childVersions[i], listing);
            growth[i] = known.putFetched(entry.getName(), fetched, leased);
          }
        }
        if (extendsRange) {
          known.extendRange(read, after, page);
        }
      }
      return growth;
    }

    /** Counts a lookup that a prefetched page would have saved. */
    public void countLookup() {
      synchronized (known) {
        known.lookups++;
      }
    }

    @Override
    public void close() {
      synchronized (known) {
        known.endRead(read);
      }
    }
  }

  private CachedDentry entry(
      @Nullable Dentry dentry, long childVersion, @Nullable ListingState listing) {
    CachedDentry entry = new CachedDentry();
    entry.child = dentry == null ? 0 : dentry.getChild();
    entry.type = dentry == null ? 0 : dentry.getTypeValue();
    entry.childVersion = childVersion;
    entry.freshUntil = expiry.now() + (dentry == null ? negativeNanos : entryNanos);
    entry.listing = listing == null ? 0 : listing.id;
    return entry;
  }

  public DirectoryRead beginLookup(InodeId directory) {
    return withDirectory(directory, known -> new DirectoryRead(known, ByteString.EMPTY));
  }

  /**
   * Registers a request for the entries after a name.
   *
   * @param isWalk whether this is a prefetching walk, whose result may be served to other callers
   *     for a limited time
   */
  public DirectoryRead beginPage(InodeId directory, ByteString after, boolean isWalk) {
    return withDirectory(
        directory,
        known -> {
          known.beginPage(after, isWalk, entryNanos);
          return new DirectoryRead(known, after);
        });
  }

  /**
   * Handles a lookup miss in the directory, and prefetches a page if enough lookups have
   * accumulated. A full cache fetches only the first page, which completes a new directory.
   *
   * @return whether a page was fetched, so that the name may now be cached
   */
  public boolean prefetchOnMiss(InodeId directory, PageFetcher pages) {
    CachedDirectory known = directories.get(directory);
    if (known == null) {
      return false;
    }
    ByteString after;
    int max;
    synchronized (known) {
      if (known.isPrefetching
          || (!known.isNew
              && known.lookups < (known.wasPrefetched ? PAGE_COST : FIRST_PAGE_COST))) {
        return false;
      }
      known.beginPage(known.end(), false, entryNanos);
      after = known.end();
      if (known.isComplete() || (!after.isEmpty() && !space.hasRoom())) {
        return false;
      }
      max = known.wasPrefetched ? PAGE_SIZE : FIRST_PAGE_SIZE;
      known.isPrefetching = true;
      // The page of a new directory is not leased if it is read just as the mkdir finishes.
      known.wasPrefetched = !known.isNew;
      known.isNew = false;
      known.lookups = 0;
    }
    try {
      pages.list(directory, after, max);
      return true;
    } catch (ErrorCodeException e) {
      return false; // the individual lookup that follows reports the error
    } finally {
      synchronized (known) {
        known.isPrefetching = false;
        if (max == FIRST_PAGE_SIZE && known.isComplete()) {
          known.wasPrefetched = false; // after a recall, it is as cheap to list again
        }
      }
    }
  }

  // ---- this mount's changes ----

  private static int stripe(InodeId directory) {
    return Math.floorMod(directory.hashCode(), STRIPES);
  }

  /** Returns a counter that changes whenever this mount modifies the directory's entries. */
  public long changeCount(InodeId directory) {
    return changes.get(stripe(directory));
  }

  /** Must be called last, because a concurrent listing may have seen the previous state. */
  private void countChange(InodeId directory) {
    changes.incrementAndGet(stripe(directory));
  }

  /**
   * Caches a new directory as empty. If the response did not lease it, makes the first lookup in it
   * list it instead, which answers all later ones.
   */
  public void created(InodeId directory, MutationResult result) {
    withDirectory(directory, known -> known.isNew = !known.putEmptyListing(result));
  }

  /**
   * Records that this mount has changed a directory entry.
   *
   * @param dentry the new entry, or null if it was removed
   */
  public void changed(
      InodeId directory, ByteString name, @Nullable Dentry dentry, MutationResult result) {
    int growth =
        withDirectory(directory, known -> known.putChanged(name, entry(dentry, 0, null), result));
    countChange(directory);
    space.admit(growth, () -> evict(directory, name));
  }

  /**
   * Records a rename. Atomic within one directory, so that a concurrent listing sees one of the two
   * names.
   */
  public void renamed(
      InodeId parent,
      ByteString name,
      InodeId newParent,
      ByteString newName,
      Dentry dentry,
      MutationResult result) {
    if (!parent.equals(newParent)) {
      changed(newParent, newName, dentry, result);
      changed(parent, name, null, result);
      return;
    }
    int growth =
        withDirectory(
            parent,
            known ->
                known.putChanged(name, entry(null, 0, null), result)
                    + known.putChanged(newName, entry(dentry, 0, null), result));
    countChange(parent);
    space.admit(
        growth,
        () -> {
          evict(parent, name);
          evict(parent, newName);
        });
  }

  /** Invalidates an entry that may have changed, and with it the directory's listing. */
  public void invalidate(InodeId directory, ByteString name) {
    ifCached(directory, known -> known.invalidate(name));
    countChange(directory);
  }

  /** Invalidates all entries of a directory. */
  public void invalidate(InodeId directory) {
    ifCached(directory, CachedDirectory::invalidateAll);
    countChange(directory);
  }

  void invalidateAll() {
    for (InodeId directory : directories.keySet()) {
      ifCached(
          directory,
          known -> {
            known.invalidateAll();
            evictIfUnused(known);
          });
      countChange(directory);
    }
  }

  /** Ends the lease on a directory's entries. */
  void recall(InodeId directory) {
    ifCached(directory, CachedDirectory::recall);
  }

  // ---- revalidation ----

  /**
   * Visits the selected directories that {@linkplain CachedDirectory#hasLostLease lost a lease}.
   */
  public void forEachLostLease(
      Predicate<InodeId> isSelected, int epoch, Consumer<InodeId> visitor) {
    for (CachedDirectory known : directories.values()) {
      if (isSelected.test(known.id)) {
        synchronized (known) {
          if (known.hasLostLease(epoch)) {
            visitor.accept(known.id);
          }
        }
      }
    }
  }

  /** See {@link CachedDirectory#revalidate}. */
  void revalidate(InodeId directory, long version, MetadataReadLeaseTracker.LeaseStamp leased) {
    ifCached(directory, known -> known.revalidate(version, leased));
  }

  // ---- eviction ----

  void evict(InodeId directory, ByteString name) {
    ifCached(
        directory,
        known -> {
          known.evict(name);
          evictIfUnused(known);
        });
  }

  private void evictIdle(long period) {
    for (CachedDirectory known : directories.values()) {
      if (!space.needsEviction()) {
        return;
      }
      synchronized (known) {
        known.evictIdle(period);
        if (space.clock() - known.lastRequest > period) {
          evictIfUnused(known);
        }
      }
    }
  }

  private void evictIfUnused(CachedDirectory known) {
    if (known.isUnused() && !known.isEvicted) {
      known.invalidateAll();
      known.isEvicted = true;
      directories.remove(known.id, known);
      space.charge(-DIRECTORY_BYTES);
    }
  }
}

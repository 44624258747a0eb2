package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.InodeDecoder;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.meta.cache.InodeCache.FirstChunks;
import io.curvefs.client.meta.lease.EntryName;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.id.InodeId;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.HostClock;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches directory entries, attributes and the first chunks of files until the mount's timeouts
 * expire, or for as long as a lease covers them. Results of a directory listing may also be used
 * once after their timeout, by stat calls that follow the listing without a pause, so {@code ls -l}
 * of a large directory sends no per-entry requests.
 *
 * <p>A file is two packed records within one size limit: its entry in the {@link
 * DirectoryListingCache}, and its inode in the {@link InodeCache}, which the kernel's requests
 * reach by inode number. This class has the operations that need both. Thread-safe.
 *
 * <p>The cache must hold a whole dataset, so a file takes less than 200 bytes, or about 210 plus
 * its version id if it is imported. A record stores the epoch of its lease. Recalls and this
 * mount's mutations clear the epoch of exactly the inodes that they name, so writing checkpoints
 * does not cost a cached dataset its leases.
 *
 * <p>An inode that is older than its cached copy is ignored, unless it was requested after that
 * copy arrived: the metadata was then restored from a backup. A full cache prefetches only the
 * first page of a directory in which lookups fail. A lookup then also fetches the file's first
 * chunks, so that a miss costs one request.
 */
public final class MetadataCache {
  /** The two records of a file with one extent and a name of about 30 bytes. */
  private static final int FILE_BYTES = 160;

  private final MetadataCachePolicy policy;
  private final long attributeNanos;
  private final long entryNanos;
  private final CacheSpace space;
  private final MetadataReadLeaseTracker leases;
  private final CacheExpiry expiry;
  private final InodeCache inodes;
  private final DirectoryListingCache directories;
  private final LeasedPageReader leasedPages;

  /**
   * @param leases if any are granted, they must report to {@link #endLease}
   * @param nanoTime the monotonic clock
   */
  public MetadataCache(
      MetaOptions options,
      MetadataReadLeaseTracker leases,
      LongSupplier nanoTime,
      HostClock clock) {
    this.policy = new MetadataCachePolicy(options);
    this.attributeNanos = options.attributeTimeout().toNanos();
    this.entryNanos = options.entryTimeout().toNanos();

    this.space = new CacheSpace(options.knownFiles(), FILE_BYTES);
    this.leases = leases;
    this.expiry = new CacheExpiry(leases, nanoTime);
    this.inodes = new InodeCache(options, policy, space, expiry, clock);
    this.directories = new DirectoryListingCache(options, policy, space, expiry);
    this.leasedPages = new LeasedPageReader(leases, expiry, inodes, directories);
  }

  public MetadataCachePolicy policy() {
    return policy;
  }

  public InodeCache inodes() {
    return inodes;
  }

  /** Returns the directory entries, which must be notified of this mount's changes. */
  public DirectoryListingCache directories() {
    return directories;
  }

  /** Whether prefetched metadata would stay cached. */
  public boolean hasRoom() {
    return space.hasRoom();
  }

  /** Returns the size of all records. */
  long bytes() {
    return space.bytes();
  }

  /** Returns the result that a path walk may use, or null if the leader must be asked. */
  public @Nullable LookupResult resolve(InodeId parent, ByteString name) {
    LookupResult known = directories.find(parent, name);
    return known != null && known.mayResolve() ? known : leasedName(parent, name);
  }

  /**
   * Returns the lookup result, or null unless a lease on the directory or on the child inode covers
   * it.
   */
  public @Nullable LookupResult leasedName(InodeId parent, ByteString name) {
    CachedDentry known = directories.peek(parent, name);
    return known != null && (expiry.isLeased(known) || isChildUnchanged(parent, name, known))
        ? new LookupResult(known.childId(), null, true, true)
        : null;
  }

  private boolean isChildUnchanged(InodeId parent, ByteString name, CachedDentry known) {
    if (known.childVersion == 0 || leases.isBeingRemoved(new EntryName(parent, name))) {
      return false;
    }
    CachedInode now = inodeOf(known);
    return now != null && expiry.isLeased(now) && now.version == known.childVersion;
  }

  private @Nullable CachedInode inodeOf(CachedDentry dentry) {
    InodeId child = dentry.childId();
    return child == null ? null : inodes.get(child);
  }

  /** Whether a name leads to an inode whose lease does not expire within the given time. */
  public boolean staysLeased(InodeId parent, ByteString name, InodeId child, long nanos) {
    if (leases.isBeingRemoved(new EntryName(parent, name))) {
      return false;
    }
    CachedInode inode = inodes.get(child);
    if (inode == null || !expiry.staysLeased(inode, nanos)) {
      return false;
    }
    CachedDentry known = directories.peek(parent, name);
    return known != null
        && known.child == child.value()
        && ((known.childVersion != 0 && known.childVersion == inode.version)
            || expiry.isLeased(known));
  }

  /** Whether a cached entry resolves to the inode. Does not count as a use of the entry. */
  public boolean resolvesTo(InodeId parent, ByteString name, InodeId child) {
    CachedDentry known = directories.peek(parent, name);
    return known != null && known.child == child.value() && expiry.canServe(known, entryNanos);
  }

  /**
   * Returns the listing that supplied an entry if the entry has expired without ever being looked
   * up and the listing was in use until recently; otherwise null. The kernel receives the
   * attributes with the listing, so it sends lookups only after they expire.
   */
  public @Nullable ListingState slowListingOf(InodeId parent, ByteString name) {
    CachedDentry known = directories.peek(parent, name);
    ListingState listing = known == null || known.isLookedUp ? null : expiry.listingOf(known);
    if (known == null || listing == null || !listing.allowsLateUse) {
      return null;
    }
    CachedInode inode = inodeOf(known);
    boolean isOld =
        !expiry.canServe(known, entryNanos)
            || (inode != null && inode.listing != 0 && !expiry.canServe(inode, attributeNanos));
    long handedOut = Math.min(entryNanos, attributeNanos);
    return isOld && expiry.now() - listing.lastUse <= 2 * handedOut ? listing : null;
  }

  /**
   * Returns a page of a complete listing, but only if the stat calls that follow it would also hit
   * the cache. Otherwise returns null, because refetching the page also fetches all its attributes.
   */
  public @Nullable DirectoryPage page(InodeId directory, ByteString after) {
    CachedInode last = inodes.get(directory);
    DirectoryPage page = directories.page(directory, after, last == null ? 0 : last.version);
    return page != null && page.entries().stream().allMatch(this::hasFreshInode) ? page : null;
  }

  /** Like {@link #page}, but only if leases cover the listing and the inodes of the page. */
  public @Nullable DirectoryPage leasedPage(InodeId directory, ByteString after) {
    return leasedPages.read(directory, after);
  }

  private boolean hasFreshInode(DirectoryEntry entry) {
    CachedInode inode = inodes.get(new InodeId(entry.getDentry().getChild()));
    return inode != null && expiry.isFresh(inode);
  }

  /**
   * Caches the response to a lookup.
   *
   * @param requestSequence see {@link InodeCache#currentSequence}
   * @param requestedAt the time of the request on the lease clock
   */
  public void putLookup(
      DirectoryRead read,
      ByteString name,
      ReadResponse response,
      long requestSequence,
      long requestedAt) {
    InodeId parent = read.directory();
    ReadReply reply = response.reply();
    read.directoryVersion = inodes.versionBefore(parent, requestSequence);
    if (!reply.hasDentry()) {
      int growth = read.put(name, null, 0, response.leased(parent));
      space.admit(growth, () -> directories.evict(parent, name));
      return;
    }
    InodeId child = new InodeId(reply.getDentry().getChild());
    Attributes attributes = reply.getInodesCount() == 0 ? null : Attributes.of(reply.getInodes(0));
    long version = versionAtLookup(child, attributes, response, requestSequence);
    int growth = read.put(name, reply.getDentry(), version, response.leased(parent));
    if (attributes != null) {
      FirstChunks chunks =
          reply.getChunksKnown() == 0
              ? null
              : new FirstChunks(InodeCache.chunksOf(reply), requestedAt);
      growth += inodes.store(attributes, chunks, null, response.leased(child), requestSequence);
      inodes.expireIfChanged(child, requestSequence);
    }
    admitEntry(growth, parent, name, child);
  }

  /**
   * Admits an entry with its inode. A file is also evicted as a whole: half of it saves nothing.
   */
  private void admitEntry(int growth, InodeId parent, ByteString name, InodeId child) {
    space.admit(
        growth,
        () -> {
          directories.evict(parent, name);
          inodes.evict(child);
        });
  }

  /**
   * Caches the entries and attributes of a page.
   *
   * @param listing the listing that requested it, or null for a tree walk
   * @param extendsRange whether the page stays valid long enough to become part of a cached listing
   * @param requestSequence see {@link InodeCache#currentSequence}
   * @return the inodes whose attributes the page lacks
   */
  public List<InodeId> putPage(
      DirectoryRead read,
      ReadResponse page,
      @Nullable ListingState listing,
      boolean extendsRange,
      long requestSequence) {
    page.reply()
        .getInodesList()
        .forEach(inode -> inodes.putFetched(page.fetched(inode), null, requestSequence));
    List<DirectoryEntry> entries = page.reply().getEntriesList();
    List<InodeId> elsewhere = new ArrayList<>();
    long[] versions = new long[entries.size()];
    @Nullable Attributes[] listed = new Attributes[entries.size()];
    for (int i = 0; i < versions.length; i++) {
      DirectoryEntry entry = entries.get(i);
      InodeId child = new InodeId(entry.getDentry().getChild());
      if (entry.getInode().isEmpty()) {
        elsewhere.add(child);
      } else {
        listed[i] = InodeDecoder.attributes(entry.getInode());
      }
      versions[i] = versionAtLookup(child, listed[i], page, requestSequence);
    }
    int[] growth = read.putPage(page, versions, listing, extendsRange);
    for (int i = 0; i < growth.length; i++) {
      DirectoryEntry entry = entries.get(i);
      InodeId child = new InodeId(entry.getDentry().getChild());
      Attributes attributes = listed[i];
      if (attributes != null) {
        growth[i] +=
            inodes.store(attributes, null, listing, page.leased(child), CachedInode.NOT_REQUESTED);
        inodes.expireIfChanged(child, requestSequence);
      }
      admitEntry(growth[i], read.directory(), entry.getName(), child);
    }
    return elsewhere;
  }

  /**
   * A version at which an inode had the name that a response shows, or 0. The metaserver reads the
   * name before the inode, and only a lease proves that no rename came in between. A version that
   * was cached before the request also qualifies.
   *
   * @param inResponse the inode, if the response has it
   */
  private long versionAtLookup(
      InodeId child, @Nullable Attributes inResponse, ReadResponse response, long requestSequence) {
    if (inResponse != null && response.leased(child) != null) {
      return inResponse.version();
    }
    return inodes.versionBefore(child, requestSequence);
  }

  public ListingState newListing() {
    return expiry.newListing(true);
  }

  /** Creates a listing for a prefetch, whose results cannot be used after their timeout. */
  public ListingState newPrefetchListing() {
    return expiry.newListing(false);
  }

  public void touch(ListingState listing) {
    expiry.touch(listing);
  }

  /** Puts what is cached of an inode's current version under a new lease. */
  public void revalidate(InodeId inode, long version, MetadataReadLeaseTracker.LeaseStamp leased) {
    inodes.revalidate(inode, version, leased);
    directories.revalidate(inode, version, leased);
  }

  /** See {@link MetadataReadLeaseTracker.LeaseListener}. */
  public void endLease(InodeId inode, boolean isRecall) {
    inodes.endLease(inode, isRecall);
    if (isRecall) {
      directories.recall(inode);
    }
  }

  public void invalidateAll() {
    inodes.invalidateAll();
    directories.invalidateAll();
  }
}

package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.InodeDecoder;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.cache.DirectoryListingCache.DirectoryRead;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.client.meta.session.MutationSender;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.InodeMap;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches directory entries, attributes and the first chunks of files until the mount's timeouts
 * expire, or for as long as a lease covers them. Results of a directory listing may also be used
 * once after their timeout, by stat calls that follow the listing without a pause, so {@code ls -l}
 * of a large directory sends no per-entry requests.
 *
 * <p>A file is two packed records within one size limit: its entry in the {@link
 * DirectoryListingCache}, and its {@link CachedInode}, which the kernel's requests reach by inode
 * number. Thread-safe.
 */
public final class MetadataCache {
  /** The two records of a file with one extent and a name of about 30 bytes. */
  private static final int FILE_BYTES = 160;

  /**
   * The number of hash buckets for this mount's changes. A collision at worst expires a response
   * that was in flight.
   */
  private static final int CHANGE_BUCKETS = 1 << 16;

  /** Exceeds the time after a change in which the leader grants no lease, plus clock skew. */
  private static final long RECENT_CHANGE_SECONDS = 10;

  private final MetadataCachePolicy policy;
  private final boolean usesLeases;
  private final HostClock clock;
  private volatile long recentAttributeNanos;
  private final long attributeNanos;
  private final long entryNanos;
  private final long openNanos;

  private final CacheSpace space;
  private final CacheExpiry expiry;
  private final InodeMap<CachedInode> inodes;
  private final FirstChunksCodec chunksCodec;
  private final DirectoryListingCache directories;

  /**
   * A sequence number, incremented when this mount changes an inode and when attributes are cached.
   */
  private final AtomicLong sequence = new AtomicLong();

  /** The sequence number of the last change, by hash of the changed inode. */
  private final AtomicLongArray lastChanges = new AtomicLongArray(CHANGE_BUCKETS);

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
    this.usesLeases = options.leases();
    this.clock = clock;
    this.attributeNanos = options.attributeTimeout().toNanos();
    this.recentAttributeNanos = attributeNanos;
    this.entryNanos = options.entryTimeout().toNanos();
    this.openNanos = options.openCache().toNanos();

    this.space = new CacheSpace(options.knownFiles(), FILE_BYTES);
    this.expiry = new CacheExpiry(leases, nanoTime);
    this.inodes = new InodeMap<>(space, CachedInode::encode, CachedInode::new, null);
    this.chunksCodec = new FirstChunksCodec(options.knownFiles());
    this.directories = new DirectoryListingCache(options, policy, space, expiry);
  }

  public MetadataCachePolicy policy() {
    return policy;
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

  // ---- directory entries ----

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
    return known != null && (expiry.isLeased(known) || isChildUnchanged(known))
        ? new LookupResult(known.childId(), null, true, true)
        : null;
  }

  private boolean isChildUnchanged(CachedDentry known) {
    CachedInode now = known.childVersion == 0 ? null : inodeOf(known);
    return now != null && expiry.isLeased(now) && now.version == known.childVersion;
  }

  private @Nullable CachedInode cached(InodeId inode) {
    CachedInode known = inodes.get(inode);
    if (known != null) {
      known.leasedInode = inode;
    }
    return known;
  }

  private @Nullable CachedInode inodeOf(CachedDentry dentry) {
    InodeId child = dentry.childId();
    return child == null ? null : cached(child);
  }

  /** Whether the lease on an inode does not expire within the given time. */
  public boolean staysLeased(InodeId inode, long nanos) {
    CachedInode known = cached(inode);
    return known != null && expiry.staysLeased(known, nanos);
  }

  /** Whether a name leads to an inode whose lease does not expire within the given time. */
  public boolean staysLeased(InodeId parent, ByteString name, InodeId child, long nanos) {
    CachedInode inode = cached(child);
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
    CachedInode last = cached(directory);
    DirectoryPage page = directories.page(directory, after, last == null ? 0 : last.version);
    return page != null && page.entries().stream().allMatch(this::hasFreshInode) ? page : null;
  }

  private boolean hasFreshInode(DirectoryEntry entry) {
    CachedInode inode = cached(new InodeId(entry.getDentry().getChild()));
    return inode != null && expiry.isFresh(inode);
  }

  /**
   * Caches the response to a lookup.
   *
   * @param requestSequence see {@link #currentSequence}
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
    read.directoryVersion = versionBefore(parent, requestSequence);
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
          reply.getChunksKnown() == 0 ? null : new FirstChunks(chunksOf(reply), requestedAt);
      growth += store(attributes, chunks, null, response.leased(child), requestSequence);
      expireIfChanged(child, requestSequence);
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
          inodes.remove(child);
        });
  }

  /**
   * Caches the entries and attributes of a page.
   *
   * @param listing the listing that requested it, or null for a tree walk
   * @param extendsRange whether the page stays valid long enough to become part of a cached listing
   * @param requestSequence see {@link #currentSequence}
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
        .forEach(inode -> putFetched(page.fetched(inode), null, requestSequence));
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
            store(attributes, null, listing, page.leased(child), CachedInode.NOT_REQUESTED);
        expireIfChanged(child, requestSequence);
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
    return versionBefore(child, requestSequence);
  }

  /** Returns a version that an inode had before a request was sent, or 0. */
  private long versionBefore(InodeId inode, long requestSequence) {
    CachedInode known = inodes.get(inode);
    return known != null && known.cachedSequence <= requestSequence ? known.version : 0;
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

  // ---- attributes ----

  /** Returns the cached attributes, or null on a cache miss. */
  public @Nullable Attributes attributes(InodeId inode) {
    CachedInode known = cached(inode);
    if (known == null) {
      return null;
    }
    if (!expiry.isFresh(known)) {
      if (!expiry.allowsLateUse(known, attributeNanos)) {
        return null;
      }
      modify(inode, same -> same.wasUsedLate |= same.cachedSequence == known.cachedSequence);
    }
    expiry.touch(expiry.listingOf(known));
    return known.attributes(inode);
  }

  /**
   * Like {@link #attributes}, but does not consume the single use of a listing result. Returns null
   * on a cache miss.
   */
  public @Nullable Attributes peekAttributes(InodeId inode) {
    CachedInode known = cached(inode);
    if (known == null || !expiry.canServe(known, attributeNanos)) {
      return null;
    }
    expiry.touch(expiry.listingOf(known));
    return known.attributes(inode);
  }

  /** Whether {@link #attributes} would hit now, possibly only once. */
  public boolean canServeAttributes(InodeId inode) {
    CachedInode known = cached(inode);
    return known != null && expiry.canServe(known, attributeNanos);
  }

  /** Returns the cached attributes, or null unless a lease guarantees that they are current. */
  public @Nullable Attributes leasedAttributes(InodeId inode) {
    CachedInode known = cached(inode);
    return known != null && expiry.isLeased(known) ? known.attributes(inode) : null;
  }

  /** Returns the last cached attributes, regardless of age. */
  public @Nullable Attributes lastAttributes(InodeId inode) {
    CachedInode known = cached(inode);
    return known == null ? null : known.attributes(inode);
  }

  /**
   * Returns the current sequence number. Call before sending a request, and pass the result when
   * caching the response.
   */
  public long currentSequence() {
    return sequence.get();
  }

  /**
   * Caches attributes. Ignores versions older than the cached one, because responses can arrive out
   * of order.
   */
  public void put(Attributes attributes) {
    put(attributes, null, CachedInode.NOT_REQUESTED);
  }

  /**
   * Caches attributes that were requested by id. Unlike a listing, such a response reflects every
   * previously acknowledged change.
   *
   * @param leased the lease stamp, or null if they are not leased
   * @param requestSequence see {@link #currentSequence}
   */
  public void put(
      Attributes attributes,
      MetadataReadLeaseTracker.@Nullable LeaseStamp leased,
      long requestSequence) {
    admit(store(attributes, null, null, leased, requestSequence), attributes.id());
  }

  /**
   * Caches attributes from a read request, and expires them if this mount has changed the inode
   * since the request.
   */
  public void putRead(
      Attributes attributes,
      MetadataReadLeaseTracker.@Nullable LeaseStamp leased,
      long requestSequence) {
    put(attributes, leased, requestSequence);
    expireIfChanged(attributes.id(), requestSequence);
  }

  /** Caches the inode from a mutation response, and its directory if the response includes it. */
  public Attributes putMutated(MutationSender.MutationResult changed) {
    putMutatedParent(changed);
    return putMutated(changed.reply().getInode(), changed);
  }

  public void putMutatedParent(MutationSender.MutationResult changed) {
    if (changed.reply().hasParent()) {
      putMutated(changed.reply().getParent(), changed);
    }
  }

  public Attributes putMutated(Inode inode, MutationSender.MutationResult changed) {
    Attributes attributes = Attributes.of(inode);
    put(attributes, changed.leased(attributes.id()), CachedInode.NOT_REQUESTED);
    return attributes;
  }

  /**
   * Caches attributes from a listing or batch read. Expires them if this mount has since made a
   * change to the inode whose result it does not know.
   *
   * @param fetched the attributes and their lease stamp
   * @param listing the listing that supplied them, or null if they were requested directly
   * @param requestSequence see {@link #currentSequence}
   */
  public void putFetched(
      FetchedAttributes fetched, @Nullable ListingState listing, long requestSequence) {
    InodeId inode = fetched.attributes().id();
    admit(
        store(fetched.attributes(), null, listing, fetched.leased(), CachedInode.NOT_REQUESTED),
        inode);
    expireIfChanged(inode, requestSequence);
  }

  private void admit(int growth, InodeId inode) {
    space.admit(growth, () -> inodes.remove(inode));
  }

  /** Stores an inode and returns the growth in bytes. */
  private int store(
      Attributes attributes,
      @Nullable FirstChunks chunks,
      @Nullable ListingState listing,
      MetadataReadLeaseTracker.@Nullable LeaseStamp leased,
      long requestSequence) {
    InodeId inode = attributes.id();
    CachedInode next = new CachedInode(attributes);
    boolean awaitsLease = leased == null && attributes.isRegular() && awaitsLease(attributes);
    long timeout = awaitsLease ? recentAttributeNanos : attributeNanos;
    next.freshUntil = expiry.now() + timeout;
    next.listing = listing == null || timeout < attributeNanos ? 0 : listing.id;
    next.requestSequence = requestSequence;
    next.cachedSequence = sequence.incrementAndGet();
    if (chunks != null && mayCacheChunks(leased) && !awaitsLease) {
      next.setChunks(
          chunksCodec, chunks.chunks, policy.cachesUnleasedOpens() ? chunks.requestedAt : 0);
    }
    return inodes.updateWithoutAdmission(
        inode,
        before -> {
          // Under the lock, so that either the stamp shows a recall or `endLease` finds the value.
          if (leased != null) {
            next.wasLeased = true;
            next.epoch = leased.epochFor(inode);
            next.chunksEpoch = next.epoch;
            next.isRecalled = leased.isInvalidated(inode);
          }
          return before == null ? next : before.merge(next);
        });
  }

  /** Changes an inode's value if it is cached. */
  private void modify(InodeId inode, Consumer<CachedInode> change) {
    inodes.updateWithoutAdmission(
        inode,
        known -> {
          if (known != null) {
            change.accept(known);
          }
          return known;
        });
  }

  // ---- first chunks ----

  /**
   * The first chunks of a file, read at the same moment as its attributes.
   *
   * @param requestedAt the time of the request on the lease clock
   */
  public record FirstChunks(FileChunks chunks, long requestedAt) {}

  /** Returns the chunks in the response to an open or a lookup. */
  public static FileChunks chunksOf(ReadReply reply) {
    return FileChunks.newBuilder()
        .addAllChunks(reply.getChunksList())
        .setChunksKnown(reply.getChunksKnown())
        .build();
  }

  /**
   * Whether a file without a lease has changed so recently that a later request will get one. Such
   * a file is likely to change again, and no recall would announce that, so long timeouts do not
   * apply to it. A wrong clock only causes more requests, or ESTALE in place of the new content.
   */
  public boolean awaitsLease(Attributes file) {
    return usesLeases
        && Math.abs(clock.now().getSeconds() - file.ctimeSeconds()) < RECENT_CHANGE_SECONDS;
  }

  /** Limits the attribute timeout of each file that {@linkplain #awaitsLease awaits a lease}. */
  public void limitTimeoutUntilLeased(long nanos) {
    recentAttributeNanos = Math.min(attributeNanos, nanos);
  }

  /** Whether a later open could use chunks that have this lease stamp. */
  public boolean mayCacheChunks(MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
    return leased != null || policy.cachesUnleasedOpens();
  }

  /**
   * Like {@link #put(Attributes, MetadataReadLeaseTracker.LeaseStamp, long)}, with the file's first
   * chunks.
   */
  public void putFile(
      Attributes attributes,
      FirstChunks chunks,
      MetadataReadLeaseTracker.@Nullable LeaseStamp leased,
      long requestSequence) {
    admit(store(attributes, chunks, null, leased, requestSequence), attributes.id());
  }

  /** Whether {@link #open} would hit now. */
  public boolean canOpen(InodeId file) {
    CachedInode known = cached(file);
    return known != null
        && known.hasChunks()
        && (expiry.isHeld(known.chunksEpoch, file) || areChunksFresh(known));
  }

  /**
   * Returns the files of at most one chunk in a file's range of inode numbers whose attributes are
   * leased, but not their chunks. Empty unless the given file is one of them.
   */
  public List<InodeId> leasedFilesWithoutChunks(InodeId file) {
    List<InodeId> files = new ArrayList<>();
    CachedInode missed = inodes.get(file);
    if (missed != null && lacksOnlyChunks(file, missed)) {
      inodes.scanRange(
          file.value() & -InodeRanges.SIZE,
          (inode, known) -> {
            if (lacksOnlyChunks(inode, known)) {
              files.add(inode);
            }
          });
    }
    return files;
  }

  private boolean lacksOnlyChunks(InodeId inode, CachedInode known) {
    if (!expiry.isHeld(known.epoch, inode)
        || (known.hasChunks() && expiry.isHeld(known.chunksEpoch, inode))) {
      return false;
    }
    Attributes attributes = known.attributes(inode);
    return attributes.isRegular() && attributes.length() <= ChunkLayout.CHUNK_BYTES;
  }

  /**
   * Like {@link #putMutated(MutationSender.MutationResult)}, with the file's first chunks after the
   * mutation. They are cached only if the response is leased.
   *
   * @param requestSequence see {@link #currentSequence}
   */
  public Attributes putMutated(
      MutationSender.MutationResult changed, FirstChunks chunks, long requestSequence) {
    Attributes attributes = Attributes.of(changed.reply().getInode());
    InodeId file = attributes.id();
    MetadataReadLeaseTracker.LeaseStamp leased = changed.leased(file);
    boolean isKept = leased != null && attributes.nlink() > 0 && !isChanged(file, requestSequence);
    admit(store(attributes, isKept ? chunks : null, null, leased, CachedInode.NOT_REQUESTED), file);
    if (isChanged(file, requestSequence)) {
      invalidateChunks(file); // this mount may have removed the file meanwhile
    }
    return attributes;
  }

  /**
   * Returns the latest known version of a file with its first chunks, or null unless they are
   * leased or younger than {@code open_cache}.
   */
  public @Nullable OpenedInode open(InodeId file) {
    long now = clock.bootNanos(); // first, so that it precedes any change that the lookup misses
    CachedInode known = cached(file);
    if (known == null || !known.hasChunks()) {
      return null;
    }
    boolean isLeased = expiry.isHeld(known.chunksEpoch, file);
    return isLeased || areChunksFresh(known)
        ? new OpenedInode(
            known.attributes(file),
            known.chunks(chunksCodec),
            isLeased ? now : known.chunksRequestedAt,
            isLeased)
        : null;
  }

  private boolean areChunksFresh(CachedInode known) {
    return policy.cachesUnleasedOpens() && clock.bootNanos() - known.chunksRequestedAt < openNanos;
  }

  /** Makes the next open of a file send a request. */
  public void invalidateChunks(InodeId file) {
    modify(file, CachedInode::clearChunks);
  }

  /**
   * Drops cached chunks whose extents differ from fetched ones. Compaction keeps a file's version,
   * so revalidation does not detect it.
   */
  public void invalidateChunksIfReplaced(InodeId file, List<IndexedChunk> fetched) {
    CachedInode known = inodes.get(file);
    if (known == null || !known.hasChunks()) {
      return;
    }
    for (IndexedChunk cached : known.chunks(chunksCodec).getChunksList()) {
      for (IndexedChunk current : fetched) {
        if (current.getIndex() == cached.getIndex()
            && !current.getChunk().getExtentsList().equals(cached.getChunk().getExtentsList())) {
          invalidateChunks(file);
          return;
        }
      }
    }
  }

  // ---- revalidation ----

  /** Visits the inodes of a range that were leased before this epoch and have not been recalled. */
  public void forEachLostLease(long first, int epoch, Consumer<InodeId> visitor) {
    inodes.scanRange(
        first,
        (inode, known) -> {
          if (known.hasLostLease(epoch)) {
            visitor.accept(inode);
          }
        });
  }

  /** Puts what is cached of an inode's current version under a new lease. */
  public void revalidate(InodeId inode, long version, MetadataReadLeaseTracker.LeaseStamp leased) {
    modify(inode, known -> known.revalidate(version, leased.epochFor(inode)));
    directories.revalidate(inode, version, leased);
  }

  // ---- invalidation ----

  /** See {@link MetadataReadLeaseTracker.LeaseListener}. */
  public void endLease(InodeId inode, boolean isRecall) {
    modify(
        inode,
        known -> {
          known.epoch = 0;
          known.chunksEpoch = 0;
          if (isRecall) {
            known.recall();
          }
        });
    if (isRecall) {
      directories.recall(inode);
    }
  }

  private static int bucket(InodeId inode) {
    return inode.hashCode() & (CHANGE_BUCKETS - 1);
  }

  private void changed(InodeId inode) {
    lastChanges.accumulateAndGet(bucket(inode), sequence.incrementAndGet(), Math::max);
  }

  private boolean isChanged(InodeId inode, long requestSequence) {
    return lastChanges.get(bucket(inode)) > requestSequence;
  }

  private void expireIfChanged(InodeId inode, long requestSequence) {
    if (isChanged(inode, requestSequence)) {
      markExpired(inode);
    }
  }

  /**
   * Expires the attributes. The cached version is kept so that older responses still in flight are
   * ignored.
   */
  public void expire(InodeId inode) {
    changed(inode);
    markExpired(inode);
  }

  private void markExpired(InodeId inode) {
    modify(
        inode,
        known -> {
          known.freshUntil = 0;
          known.listing = 0;
          known.epoch = 0;
        });
  }

  public void invalidate(InodeId inode) {
    changed(inode);
    inodes.remove(inode);
  }

  public void invalidateAll() {
    inodes.clear();
    directories.invalidateAll();
  }
}

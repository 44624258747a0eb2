package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.meta.lease.HeldLeases;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Inode;
import java.lang.ref.SoftReference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Caches directory entries and attributes until the mount's timeouts expire, or for as long as a
 * lease covers them. Results of a directory listing may also be used once after their timeout, by
 * stat calls that follow the listing without a pause, so {@code ls -l} of a large directory sends
 * no per-entry requests. Thread-safe.
 */
public final class MetadataCache {
  /**
   * The maximum number of listing results, for entries and attributes each. find(1) reads 100,000
   * names before it requests their attributes.
   */
  private static final int LISTED_MAX = 120_000;

  /**
   * The number of hash buckets, shared by entries and inodes. A collision at worst prevents a
   * response from being cached.
   */
  private static final int CHANGE_BUCKETS = 1 << 16;

  private final LongSupplier nanoTime;
  private final long attributeNanos;
  private final long entryNanos;
  private final long negativeNanos;

  /** About 260 bytes of heap each. */
  private final TwoSegmentCache<InodeId, CachedInode> inodes;

  /** Also about 260 bytes of heap each. */
  private final TwoSegmentCache<NameKey, CachedDentry> names;

  private static final long NOT_REQUESTED = -1;

  /**
   * A sequence number, incremented when this mount changes an entry or inode and when attributes
   * are cached.
   */
  private final AtomicLong sequence = new AtomicLong();

  /** The sequence number of the last change, by hash of the changed entry or inode. */
  private final AtomicLongArray lastChanges = new AtomicLongArray(CHANGE_BUCKETS);

  /**
   * The key of a directory entry. Implements equals and hashCode explicitly, as {@link InodeId}
   * does.
   */
  private record NameKey(InodeId parent, ByteString name) {
    @Override
    public int hashCode() {
      return 31 * parent.hashCode() + name.hashCode();
    }

    @Override
    public boolean equals(@Nullable Object other) {
      return other instanceof NameKey key && key.parent.equals(parent) && key.name.equals(name);
    }
  }

  /**
   * Creates an empty cache.
   *
   * @param filesMax the maximum number of cached entries and attributes, not counting listing
   *     results
   * @param nanoTime the monotonic clock
   */
  MetadataCache(
      Duration attributes,
      Duration entries,
      Duration negative,
      int filesMax,
      LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
    this.attributeNanos = attributes.toNanos();
    this.entryNanos = entries.toNanos();
    this.negativeNanos = negative.toNanos();
    this.inodes =
        new TwoSegmentCache<>(
            filesMax,
            LISTED_MAX,
            MetadataCache::newest,
            known -> known.isExpired(nanoTime.getAsLong(), attributeNanos));
    this.names =
        new TwoSegmentCache<>(
            filesMax,
            LISTED_MAX,
            (before, later) -> later,
            known -> known.isExpired(nanoTime.getAsLong(), entryNanos));
  }

  /** A directory listing whose entries are being accessed in order. */
  public static final class ListingState {
    private static final int PAGES_MAX = 1024;

    /** Whether each result may be used once after its timeout. */
    private final boolean allowsLateUse;

    private volatile long lastUse;

    /**
     * For each page, the inodes stored in other Raft groups, kept until the attributes of one are
     * needed. Softly referenced, because they can also be fetched individually.
     */
    @GuardedBy("this")
    private final List<SoftReference<List<InodeId>>> remoteInodes = new ArrayList<>();

    ListingState(boolean allowsLateUse) {
      this.allowsLateUse = allowsLateUse;
    }

    /** Records the inodes whose attributes a page did not include. */
    synchronized void addMissing(List<InodeId> page) {
      remoteInodes.add(0, new SoftReference<>(page));
      if (remoteInodes.size() > PAGES_MAX) {
        remoteInodes.remove(PAGES_MAX);
      }
    }

    /**
     * Removes and returns the inodes to fetch in one batch with the given inode. Empty if there are
     * none.
     */
    synchronized List<InodeId> takeBatchWith(InodeId wanted) {
      for (SoftReference<List<InodeId>> each : remoteInodes) {
        List<InodeId> page = each.get();
        if (page != null && page.contains(wanted)) {
          remoteInodes.remove(each);
          return page;
        }
      }
      return List.of();
    }
  }

  /** A cached value with its expiry. */
  private abstract static class CachedValue {
    private final long freshUntil;
    final @Nullable ListingState listing;

    /** The lease stamp that validates the value, or null if it is not leased. */
    final HeldLeases.@Nullable LeaseStamp leased;

    private volatile boolean used;

    CachedValue(
        long freshUntil, @Nullable ListingState listing, HeldLeases.@Nullable LeaseStamp leased) {
      this.freshUntil = freshUntil;
      this.listing = listing;
      this.leased = leased;
    }

    boolean isUsable(long now, long pauseNanosMax) {
      if (!canServe(now, pauseNanosMax)) {
        return false;
      }
      used |= !isFresh(now);
      touch(now);
      return true;
    }

    void touch(long now) {
      ListingState from = listing;
      if (from != null) {
        from.lastUse = now;
      }
    }

    boolean isFresh(long now) {
      return (freshUntil - now > 0 && !isRecalled()) || isLeased();
    }

    abstract boolean isLeased();

    /** Whether the value was leased and has since been recalled. */
    abstract boolean isRecalled();

    /**
     * Whether the value may be used now. A listing result may be used once after its timeout,
     * unless it was leased, in which case the lease decides.
     */
    boolean canServe(long now, long pauseNanosMax) {
      return isFresh(now) || (leased == null && !isExpired(now, pauseNanosMax));
    }

    /** Whether the value has expired, disregarding any lease. */
    boolean isExpired(long now, long pauseNanosMax) {
      ListingState from = listing;
      return freshUntil - now <= 0
          && (from == null || !from.allowsLateUse || used || now - from.lastUse > pauseNanosMax);
    }
  }

  private static final class CachedInode extends CachedValue {
    final Attributes attributes;

    /**
     * The sequence number from {@link #currentSequence} when the attributes were requested;
     * negative if they were not requested explicitly.
     */
    final long requestSequence;

    /** The sequence number when the attributes were cached. */
    final long cachedSequence;

    CachedInode(
        Attributes attributes,
        long freshUntil,
        @Nullable ListingState listing,
        HeldLeases.@Nullable LeaseStamp leased,
        long requestSequence,
        long cachedSequence) {
      super(freshUntil, listing, leased);
      this.attributes = attributes;
      this.requestSequence = requestSequence;
      this.cachedSequence = cachedSequence;
    }

    @Override
    boolean isLeased() {
      return leased != null && leased.isValidFor(attributes.id());
    }

    @Override
    boolean isRecalled() {
      return leased != null && leased.isInvalidated(attributes.id());
    }
  }

  private static final class CachedDentry extends CachedValue {
    private final InodeId parent;

    /** Null for a negative entry. */
    final @Nullable InodeId child;

    /** A version of the child at which it had this name; 0 if none is known. */
    final long childVersion;

    volatile boolean isLookedUp;

    CachedDentry(
        InodeId parent,
        @Nullable InodeId child,
        long childVersion,
        long freshUntil,
        @Nullable ListingState listing,
        HeldLeases.@Nullable LeaseStamp leased) {
      super(freshUntil, listing, leased);
      this.parent = parent;
      this.child = child;
      this.childVersion = childVersion;
    }

    @Override
    boolean isLeased() {
      return leased != null && leased.isValidForEntries(parent);
    }

    @Override
    boolean isRecalled() {
      return leased != null && leased.isInvalidated(parent);
    }
  }

  /**
   * A cached lookup result.
   *
   * @param isLeased whether a lease guarantees that it is current
   */
  record LookupResult(@Nullable InodeId child, @Nullable ListingState listing, boolean isLeased) {}

  /** Looks up a name. Returns null on a cache miss. */
  @Nullable LookupResult name(InodeId parent, ByteString name) {
    CachedDentry known = names.get(new NameKey(parent, name));
    if (known == null || !known.isUsable(nanoTime.getAsLong(), entryNanos)) {
      return null;
    }
    known.isLookedUp = true;
    return new LookupResult(known.child, known.listing, known.isLeased());
  }

  /** Returns the cached attributes, or null on a cache miss. */
  @Nullable Attributes attributes(InodeId inode) {
    CachedInode known = inodes.get(inode);
    return known != null && known.isUsable(nanoTime.getAsLong(), attributeNanos)
        ? known.attributes
        : null;
  }

  /**
   * Returns the lookup result, or null unless a lease on the directory or on the child inode covers
   * it.
   */
  @Nullable LookupResult leasedName(InodeId parent, ByteString name) {
    CachedDentry known = names.peek(new NameKey(parent, name));
    return known != null && (known.isLeased() || isChildUnchanged(known))
        ? new LookupResult(known.child, null, true)
        : null;
  }

  private boolean isChildUnchanged(CachedDentry known) {
    Attributes now =
        known.child == null || known.childVersion == 0 ? null : leasedAttributes(known.child);
    return now != null && now.version() == known.childVersion;
  }

  /** Returns the cached attributes, or null unless a lease guarantees that they are current. */
  @Nullable Attributes leasedAttributes(InodeId inode) {
    CachedInode known = inodes.peek(inode);
    return known != null && known.isLeased() ? known.attributes : null;
  }

  /** See {@link NamespaceClient#versionWithName}. */
  long versionWithName(InodeId parent, ByteString name, InodeId child) {
    CachedDentry known = names.peek(new NameKey(parent, name));
    return known != null && child.equals(known.child) ? known.childVersion : 0;
  }

  /**
   * The cached version of an inode if it was cached before {@link #currentSequence} returned, else
   * 0.
   */
  long versionBefore(InodeId inode, long requestSequence) {
    CachedInode known = inodes.peek(inode);
    return known != null && known.cachedSequence <= requestSequence
        ? known.attributes.version()
        : 0;
  }

  /** Whether a cached entry resolves to the inode. Does not count as a use of the entry. */
  boolean resolvesTo(InodeId parent, ByteString name, InodeId child) {
    CachedDentry known = names.peek(new NameKey(parent, name));
    return known != null
        && child.equals(known.child)
        && known.canServe(nanoTime.getAsLong(), entryNanos);
  }

  /**
   * Like {@link #attributes}, but does not consume the single use of a listing result. Returns null
   * on a cache miss.
   */
  @Nullable Attributes peekAttributes(InodeId inode) {
    CachedInode known = inodes.peek(inode);
    long now = nanoTime.getAsLong();
    if (known == null || !known.canServe(now, attributeNanos)) {
      return null;
    }
    known.touch(now);
    return known.attributes;
  }

  /**
   * Returns the listing that supplied an entry if the entry has expired without ever being looked
   * up and the listing was in use until recently; otherwise null. The kernel receives the
   * attributes with the listing, so it sends lookups only after they expire.
   */
  @Nullable ListingState slowListingOf(InodeId parent, ByteString name) {
    CachedDentry known = names.peek(new NameKey(parent, name));
    if (known == null || known.child == null || known.isLookedUp) {
      return null;
    }
    ListingState listing = known.listing;
    if (listing == null || !listing.allowsLateUse) {
      return null;
    }
    long now = nanoTime.getAsLong();
    CachedInode inode = inodes.peek(known.child);
    boolean isOld =
        !known.canServe(now, entryNanos)
            || (inode != null && inode.listing != null && !inode.canServe(now, attributeNanos));
    long handedOut = Math.min(entryNanos, attributeNanos);
    return isOld && now - listing.lastUse <= 2 * handedOut ? listing : null;
  }

  /** Whether {@link #attributes} would hit now, possibly only once. */
  boolean canServeAttributes(InodeId inode) {
    CachedInode known = inodes.peek(inode);
    return known != null && known.canServe(nanoTime.getAsLong(), attributeNanos);
  }

  /** Whether both an entry and its attributes will be served from the cache. */
  boolean isCached(InodeId parent, ByteString name, InodeId child) {
    CachedDentry itsName = names.peek(new NameKey(parent, name));
    CachedInode inode = inodes.peek(child);
    long now = nanoTime.getAsLong();
    return itsName != null && itsName.isFresh(now) && inode != null && inode.isFresh(now);
  }

  /** Returns the last cached attributes, regardless of age. */
  @Nullable Attributes lastAttributes(InodeId inode) {
    CachedInode known = inodes.get(inode);
    return known == null ? null : known.attributes;
  }

  /**
   * Selects the more recent of two values. A value requested after the other was cached wins, even
   * if its version is lower, as after a restore from a backup. Otherwise the higher version wins,
   * and the second argument wins a tie.
   */
  private static CachedInode newest(CachedInode one, CachedInode other) {
    if (one.requestSequence >= other.cachedSequence
        || other.requestSequence >= one.cachedSequence) {
      return one.requestSequence >= other.cachedSequence ? one : other;
    }
    return one.attributes.version() > other.attributes.version() ? one : other;
  }

  /**
   * Caches attributes. Ignores versions older than the cached one, because responses can arrive out
   * of order.
   */
  void put(Attributes attributes) {
    put(attributes, null);
  }

  /**
   * Caches attributes that were requested by id or name. Unlike a listing, such a response reflects
   * every previously acknowledged change.
   *
   * @param requestSequence see {@link #currentSequence}
   */
  void put(Attributes attributes, long requestSequence) {
    put(attributes, null, requestSequence);
  }

  /**
   * Caches attributes that were requested by id or name, with their lease.
   *
   * @param leased the lease stamp, or null if they are not leased
   */
  void put(Attributes attributes, HeldLeases.@Nullable LeaseStamp leased, long requestSequence) {
    put(attributes, null, leased, requestSequence);
  }

  /**
   * Caches attributes from a read request, and expires them if this mount has changed the inode
   * since the request.
   */
  void putRead(
      Attributes attributes, HeldLeases.@Nullable LeaseStamp leased, long requestSequence) {
    put(attributes, leased, requestSequence);
    expireIfChanged(attributes.id(), requestSequence);
  }

  /** Caches the inode from a mutation response, and its directory if the response includes it. */
  Attributes putMutated(MutationSender.MutationResult changed) {
    if (changed.reply().hasParent()) {
      putMutated(changed.reply().getParent(), changed);
    }
    return putMutated(changed.reply().getInode(), changed);
  }

  Attributes putMutated(Inode inode, MutationSender.MutationResult changed) {
    Attributes attributes = Attributes.of(inode);
    put(attributes, null, changed.leased(attributes.id()), NOT_REQUESTED);
    return attributes;
  }

  void put(Attributes attributes, @Nullable ListingState listing) {
    put(attributes, listing, null, NOT_REQUESTED);
  }

  /**
   * Caches attributes from a listing or batch read. Expires them if this mount has since made a
   * change to the inode whose result it does not know.
   *
   * @param fetched the attributes and their lease stamp
   * @param listing the listing that supplied them, or null if they were requested directly
   * @param requestSequence see {@link #currentSequence}
   */
  void putFetched(
      MetaClient.FetchedAttributes fetched, @Nullable ListingState listing, long requestSequence) {
    put(fetched.attributes(), listing, fetched.leased(), NOT_REQUESTED);
    expireIfChanged(fetched.attributes().id(), requestSequence);
  }

  private void expireIfChanged(InodeId inode, long requestSequence) {
    if (lastChanges.get(bucket(inode)) > requestSequence) {
      markExpired(inode);
    }
  }

  private void put(
      Attributes attributes,
      @Nullable ListingState listing,
      HeldLeases.@Nullable LeaseStamp leased,
      long requestSequence) {
    long fresh = nanoTime.getAsLong() + attributeNanos;
    long cachedSequence = sequence.incrementAndGet();
    CachedInode next =
        new CachedInode(attributes, fresh, listing, leased, requestSequence, cachedSequence);
    inodes.put(attributes.id(), next, listing != null);
  }

  /**
   * Returns the current sequence number. Call before sending a request, and pass the result when
   * caching the response.
   */
  long currentSequence() {
    return sequence.get();
  }

  /**
   * Records that this mount has changed a directory entry, so that responses to earlier requests
   * are discarded.
   */
  void changed(InodeId parent, ByteString name) {
    NameKey key = new NameKey(parent, name);
    changed(key);
    names.invalidate(key);
  }

  private static int bucket(Object nameOrInode) {
    return (nameOrInode.hashCode() * 0x9E3779B9) >>> 16; // Fibonacci hashing, Knuth 6.4
  }

  private void changed(Object nameOrInode) {
    lastChanges.accumulateAndGet(bucket(nameOrInode), sequence.incrementAndGet(), Math::max);
  }

  /**
   * Caches a lookup result from a metaserver.
   *
   * @param child the inode, or null if the name does not exist
   * @param listing the listing that supplied it, or null if it was requested directly
   * @param leased the lease stamp, or null if it is not leased
   * @param requestSequence see {@link #currentSequence}
   */
  void putFetched(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      @Nullable ListingState listing,
      HeldLeases.@Nullable LeaseStamp leased,
      long requestSequence) {
    putFetched(parent, name, child, 0, listing, leased, requestSequence);
  }

  /**
   * Caches a lookup result with the child's version.
   *
   * @param childVersion see {@link #versionWithName}
   */
  void putFetched(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      long childVersion,
      @Nullable ListingState listing,
      HeldLeases.@Nullable LeaseStamp leased,
      long requestSequence) {
    NameKey key = new NameKey(parent, name);
    if (lastChanges.get(bucket(key)) > requestSequence) {
      return;
    }
    put(key, child, childVersion, listing, leased);
    if (lastChanges.get(bucket(key)) > requestSequence) {
      names.invalidate(key); // changed concurrently, so the put may have restored a stale entry
    }
  }

  /**
   * Caches an entry as this mount has changed it. Call {@link #changed} first.
   *
   * @param leased the lease stamp, or null if it is not leased
   */
  void putMutated(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      HeldLeases.@Nullable LeaseStamp leased) {
    put(new NameKey(parent, name), child, 0, null, leased);
  }

  private void put(
      NameKey key,
      @Nullable InodeId child,
      long childVersion,
      @Nullable ListingState listing,
      HeldLeases.@Nullable LeaseStamp leased) {
    long fresh = child == null ? negativeNanos : entryNanos;
    if (child == null && fresh == 0 && leased == null) {
      names.invalidate(key);
      return;
    }
    CachedDentry next =
        new CachedDentry(
            key.parent, child, childVersion, nanoTime.getAsLong() + fresh, listing, leased);
    names.put(key, next, listing != null);
  }

  ListingState newListing() {
    return newListing(true);
  }

  /** Creates a listing for a prefetch, whose results cannot be used after their timeout. */
  ListingState newPrefetchListing() {
    return newListing(false);
  }

  private ListingState newListing(boolean allowsLateUse) {
    ListingState listing = new ListingState(allowsLateUse);
    listing.lastUse = nanoTime.getAsLong();
    return listing;
  }

  void touch(ListingState listing) {
    listing.lastUse = nanoTime.getAsLong();
  }

  /**
   * Expires the attributes. The cached version is kept so that older responses still in flight are
   * ignored.
   */
  void expire(InodeId inode) {
    changed(inode);
    markExpired(inode);
  }

  private void markExpired(InodeId inode) {
    long now = nanoTime.getAsLong();
    inodes.replace(
        inode,
        known ->
            new CachedInode(
                known.attributes, now, null, null, known.requestSequence, known.cachedSequence));
  }

  void invalidate(InodeId inode) {
    changed(inode);
    inodes.invalidate(inode);
  }

  void invalidateName(InodeId parent, ByteString name) {
    names.invalidate(new NameKey(parent, name));
  }

  void invalidateAll() {
    inodes.invalidateAll();
    names.invalidateAll();
  }
}

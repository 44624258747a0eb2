package io.curvefs.client.meta;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import io.curvefs.client.lease.HeldLeases;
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
  private static final int CHANGES = 1 << 16;

  private final LongSupplier nanoTime;
  private final long attributeNanos;
  private final long entryNanos;
  private final long negativeNanos;

  /** About 260 bytes of heap each. */
  private final Remembered<InodeId, KnownInode> inodes;

  /** Also about 260 bytes of heap each. */
  private final Remembered<NameKey, KnownName> names;

  private static final long NOT_ASKED = -1;

  /**
   * A sequence number, incremented when this mount changes an entry or inode and when attributes
   * are cached.
   */
  private final AtomicLong changes = new AtomicLong();

  /** The sequence number of the last change, by hash of the changed entry or inode. */
  private final AtomicLongArray lastChanges = new AtomicLongArray(CHANGES);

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
        new Remembered<>(
            filesMax,
            LISTED_MAX,
            MetadataCache::newest,
            known -> known.isSpent(nanoTime.getAsLong(), attributeNanos));
    this.names =
        new Remembered<>(
            filesMax,
            LISTED_MAX,
            (before, later) -> later,
            known -> known.isSpent(nanoTime.getAsLong(), entryNanos));
  }

  /** A directory listing whose entries are being accessed in order. */
  public static final class Listing {
    private static final int PAGES_MAX = 1024;

    /** Whether each result may be used once after its timeout. */
    private final boolean isFollowed;

    private volatile long lastUse;

    /**
     * For each page, the inodes stored in other Raft groups, kept until the attributes of one are
     * needed. Softly referenced, because they can also be fetched individually.
     */
    @GuardedBy("this")
    private final List<SoftReference<List<InodeId>>> elsewhere = new ArrayList<>();

    Listing(boolean isFollowed) {
      this.isFollowed = isFollowed;
    }

    /** Records the inodes whose attributes a page did not include. */
    synchronized void lacks(List<InodeId> page) {
      elsewhere.add(0, new SoftReference<>(page));
      if (elsewhere.size() > PAGES_MAX) {
        elsewhere.remove(PAGES_MAX);
      }
    }

    /**
     * Removes and returns the inodes to fetch in one batch with the given inode. Empty if there are
     * none.
     */
    synchronized List<InodeId> lackedWith(InodeId wanted) {
      for (SoftReference<List<InodeId>> each : elsewhere) {
        List<InodeId> page = each.get();
        if (page != null && page.contains(wanted)) {
          elsewhere.remove(each);
          return page;
        }
      }
      return List.of();
    }
  }

  /** A cached value with its expiry. */
  private abstract static class Known {
    private final long freshUntil;
    final @Nullable Listing listing;

    /** The lease stamp that validates the value, or null if it is not leased. */
    final HeldLeases.@Nullable Question leased;

    private volatile boolean used;

    Known(long freshUntil, @Nullable Listing listing, HeldLeases.@Nullable Question leased) {
      this.freshUntil = freshUntil;
      this.listing = listing;
      this.leased = leased;
    }

    boolean isUsable(long now, long pauseNanosMax) {
      if (!answers(now, pauseNanosMax)) {
        return false;
      }
      used |= !isFresh(now);
      touch(now);
      return true;
    }

    void touch(long now) {
      Listing from = listing;
      if (from != null) {
        from.lastUse = now;
      }
    }

    boolean isFresh(long now) {
      return (freshUntil - now > 0 && !isForgotten()) || isLeased();
    }

    abstract boolean isLeased();

    /** Whether the value was leased and has since been recalled. */
    abstract boolean isForgotten();

    /**
     * Whether the value may be used now. A listing result may be used once after its timeout,
     * unless it was leased, in which case the lease decides.
     */
    boolean answers(long now, long pauseNanosMax) {
      return isFresh(now) || (leased == null && !isSpent(now, pauseNanosMax));
    }

    /** Whether the value has expired, disregarding any lease. */
    boolean isSpent(long now, long pauseNanosMax) {
      Listing from = listing;
      return freshUntil - now <= 0
          && (from == null || !from.isFollowed || used || now - from.lastUse > pauseNanosMax);
    }
  }

  private static final class KnownInode extends Known {
    final Attributes attributes;

    /**
     * The sequence number from {@link #asking} when the attributes were requested; negative if they
     * were not requested explicitly.
     */
    final long asked;

    /** The sequence number when the attributes were cached. */
    final long learnt;

    KnownInode(
        Attributes attributes,
        long freshUntil,
        @Nullable Listing listing,
        HeldLeases.@Nullable Question leased,
        long asked,
        long learnt) {
      super(freshUntil, listing, leased);
      this.attributes = attributes;
      this.asked = asked;
      this.learnt = learnt;
    }

    @Override
    boolean isLeased() {
      return leased != null && leased.holds(attributes.id());
    }

    @Override
    boolean isForgotten() {
      return leased != null && leased.isForgotten(attributes.id());
    }
  }

  private static final class KnownName extends Known {
    private final InodeId parent;

    /** Null for a negative entry. */
    final @Nullable InodeId child;

    /** A version of the child at which it had this name; 0 if none is known. */
    final long childVersion;

    volatile boolean isLookedUp;

    KnownName(
        InodeId parent,
        @Nullable InodeId child,
        long childVersion,
        long freshUntil,
        @Nullable Listing listing,
        HeldLeases.@Nullable Question leased) {
      super(freshUntil, listing, leased);
      this.parent = parent;
      this.child = child;
      this.childVersion = childVersion;
    }

    @Override
    boolean isLeased() {
      return leased != null && leased.holdsNames(parent);
    }

    @Override
    boolean isForgotten() {
      return leased != null && leased.isForgotten(parent);
    }
  }

  /**
   * A cached lookup result.
   *
   * @param isLeased whether a lease guarantees that it is current
   */
  record Found(@Nullable InodeId child, @Nullable Listing listing, boolean isLeased) {}

  /** Looks up a name. Returns null on a cache miss. */
  @Nullable Found name(InodeId parent, ByteString name) {
    KnownName known = names.use(new NameKey(parent, name));
    if (known == null || !known.isUsable(nanoTime.getAsLong(), entryNanos)) {
      return null;
    }
    known.isLookedUp = true;
    return new Found(known.child, known.listing, known.isLeased());
  }

  /** Returns the cached attributes, or null on a cache miss. */
  @Nullable Attributes attributes(InodeId inode) {
    KnownInode known = inodes.use(inode);
    return known != null && known.isUsable(nanoTime.getAsLong(), attributeNanos)
        ? known.attributes
        : null;
  }

  /**
   * Returns the lookup result, or null unless a lease on the directory or on the child inode covers
   * it.
   */
  @Nullable Found leasedName(InodeId parent, ByteString name) {
    KnownName known = names.look(new NameKey(parent, name));
    return known != null && (known.isLeased() || isChildUnchanged(known))
        ? new Found(known.child, null, true)
        : null;
  }

  private boolean isChildUnchanged(KnownName known) {
    Attributes now =
        known.child == null || known.childVersion == 0 ? null : leasedAttributes(known.child);
    return now != null && now.version() == known.childVersion;
  }

  /** Returns the cached attributes, or null unless a lease guarantees that they are current. */
  @Nullable Attributes leasedAttributes(InodeId inode) {
    KnownInode known = inodes.look(inode);
    return known != null && known.isLeased() ? known.attributes : null;
  }

  /** See {@link NamespaceClient#versionWithName}. */
  long versionWithName(InodeId parent, ByteString name, InodeId child) {
    KnownName known = names.look(new NameKey(parent, name));
    return known != null && child.equals(known.child) ? known.childVersion : 0;
  }

  /** The cached version of an inode if it was cached before {@link #asking} returned, else 0. */
  long versionBefore(InodeId inode, long asked) {
    KnownInode known = inodes.look(inode);
    return known != null && known.learnt <= asked ? known.attributes.version() : 0;
  }

  /** Whether a cached entry resolves to the inode. Does not count as a use of the entry. */
  boolean leadsTo(InodeId parent, ByteString name, InodeId child) {
    KnownName known = names.look(new NameKey(parent, name));
    return known != null
        && child.equals(known.child)
        && known.answers(nanoTime.getAsLong(), entryNanos);
  }

  /**
   * Like {@link #attributes}, but does not consume the single use of a listing result. Returns null
   * on a cache miss.
   */
  @Nullable Attributes listed(InodeId inode) {
    KnownInode known = inodes.look(inode);
    long now = nanoTime.getAsLong();
    if (known == null || !known.answers(now, attributeNanos)) {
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
  @Nullable Listing slowlyFollowed(InodeId parent, ByteString name) {
    KnownName known = names.look(new NameKey(parent, name));
    if (known == null || known.child == null || known.isLookedUp) {
      return null;
    }
    Listing listing = known.listing;
    if (listing == null || !listing.isFollowed) {
      return null;
    }
    long now = nanoTime.getAsLong();
    KnownInode inode = inodes.look(known.child);
    boolean isOld =
        !known.answers(now, entryNanos)
            || (inode != null && inode.listing != null && !inode.answers(now, attributeNanos));
    long handedOut = Math.min(entryNanos, attributeNanos);
    return isOld && now - listing.lastUse <= 2 * handedOut ? listing : null;
  }

  /** Whether {@link #attributes} would hit now, possibly only once. */
  boolean mayAnswer(InodeId inode) {
    KnownInode known = inodes.look(inode);
    return known != null && known.answers(nanoTime.getAsLong(), attributeNanos);
  }

  /** Whether both an entry and its attributes will be served from the cache. */
  boolean knows(InodeId parent, ByteString name, InodeId child) {
    KnownName itsName = names.look(new NameKey(parent, name));
    KnownInode inode = inodes.look(child);
    long now = nanoTime.getAsLong();
    return itsName != null && itsName.isFresh(now) && inode != null && inode.isFresh(now);
  }

  /** Returns the last cached attributes, regardless of age. */
  @Nullable Attributes lastAttributes(InodeId inode) {
    KnownInode known = inodes.use(inode);
    return known == null ? null : known.attributes;
  }

  /**
   * Selects the more recent of two values. A value requested after the other was cached wins, even
   * if its version is lower, as after a restore from a backup. Otherwise the higher version wins,
   * and the second argument wins a tie.
   */
  private static KnownInode newest(KnownInode one, KnownInode other) {
    if (one.asked >= other.learnt || other.asked >= one.learnt) {
      return one.asked >= other.learnt ? one : other;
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
   * @param asked see {@link #asking}
   */
  void put(Attributes attributes, long asked) {
    put(attributes, null, asked);
  }

  /**
   * Caches attributes that were requested by id or name, with their lease.
   *
   * @param leased the lease stamp, or null if they are not leased
   */
  void put(Attributes attributes, HeldLeases.@Nullable Question leased, long asked) {
    put(attributes, null, leased, asked);
  }

  /**
   * Caches attributes from a read request, and expires them if this mount has changed the inode
   * since the request.
   */
  void answered(Attributes attributes, HeldLeases.@Nullable Question leased, long asked) {
    put(attributes, leased, asked);
    outdateIfChanged(attributes.id(), asked);
  }

  /** Caches the inode from a mutation response, and its directory if the response includes it. */
  Attributes made(MetaChanges.Changed changed) {
    if (changed.reply().hasParent()) {
      made(changed.reply().getParent(), changed);
    }
    return made(changed.reply().getInode(), changed);
  }

  Attributes made(Inode inode, MetaChanges.Changed changed) {
    Attributes attributes = Attributes.of(inode);
    put(attributes, null, changed.leased(attributes.id()), NOT_ASKED);
    return attributes;
  }

  void put(Attributes attributes, @Nullable Listing listing) {
    put(attributes, listing, null, NOT_ASKED);
  }

  /**
   * Caches attributes from a listing or batch read. Expires them if this mount has since made a
   * change to the inode whose result it does not know.
   *
   * @param heard the attributes and their lease stamp
   * @param listing the listing that supplied them, or null if they were requested directly
   * @param asked see {@link #asking}
   */
  void heard(MetaClient.Heard heard, @Nullable Listing listing, long asked) {
    put(heard.attributes(), listing, heard.leased(), NOT_ASKED);
    outdateIfChanged(heard.attributes().id(), asked);
  }

  private void outdateIfChanged(InodeId inode, long asked) {
    if (lastChanges.get(place(inode)) > asked) {
      outdate(inode);
    }
  }

  private void put(
      Attributes attributes,
      @Nullable Listing listing,
      HeldLeases.@Nullable Question leased,
      long asked) {
    long fresh = nanoTime.getAsLong() + attributeNanos;
    long learnt = changes.incrementAndGet();
    KnownInode next = new KnownInode(attributes, fresh, listing, leased, asked, learnt);
    inodes.put(attributes.id(), next, listing != null);
  }

  /**
   * Returns the current sequence number. Call before sending a request, and pass the result when
   * caching the response.
   */
  long asking() {
    return changes.get();
  }

  /**
   * Records that this mount has changed a directory entry, so that responses to earlier requests
   * are discarded.
   */
  void changed(InodeId parent, ByteString name) {
    NameKey key = new NameKey(parent, name);
    changed(key);
    names.forget(key);
  }

  private static int place(Object nameOrInode) {
    return (nameOrInode.hashCode() * 0x9E3779B9) >>> 16; // Fibonacci hashing, Knuth 6.4
  }

  private void changed(Object nameOrInode) {
    lastChanges.accumulateAndGet(place(nameOrInode), changes.incrementAndGet(), Math::max);
  }

  /**
   * Caches a lookup result from a metaserver.
   *
   * @param child the inode, or null if the name does not exist
   * @param listing the listing that supplied it, or null if it was requested directly
   * @param leased the lease stamp, or null if it is not leased
   * @param asked see {@link #asking}
   */
  void heard(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      @Nullable Listing listing,
      HeldLeases.@Nullable Question leased,
      long asked) {
    heard(parent, name, child, 0, listing, leased, asked);
  }

  /**
   * Caches a lookup result with the child's version.
   *
   * @param childVersion see {@link #versionWithName}
   */
  void heard(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      long childVersion,
      @Nullable Listing listing,
      HeldLeases.@Nullable Question leased,
      long asked) {
    NameKey key = new NameKey(parent, name);
    if (lastChanges.get(place(key)) > asked) {
      return;
    }
    put(key, child, childVersion, listing, leased);
    if (lastChanges.get(place(key)) > asked) {
      names.forget(key); // changed concurrently, so the put may have restored a stale entry
    }
  }

  /**
   * Caches an entry as this mount has changed it. Call {@link #changed} first.
   *
   * @param leased the lease stamp, or null if it is not leased
   */
  void made(
      InodeId parent,
      ByteString name,
      @Nullable InodeId child,
      HeldLeases.@Nullable Question leased) {
    put(new NameKey(parent, name), child, 0, null, leased);
  }

  private void put(
      NameKey key,
      @Nullable InodeId child,
      long childVersion,
      @Nullable Listing listing,
      HeldLeases.@Nullable Question leased) {
    long fresh = child == null ? negativeNanos : entryNanos;
    if (child == null && fresh == 0 && leased == null) {
      names.forget(key);
      return;
    }
    KnownName next =
        new KnownName(
            key.parent, child, childVersion, nanoTime.getAsLong() + fresh, listing, leased);
    names.put(key, next, listing != null);
  }

  Listing newListing() {
    return newListing(true);
  }

  /** Creates a listing for a prefetch, whose results cannot be used after their timeout. */
  Listing newListingAhead() {
    return newListing(false);
  }

  private Listing newListing(boolean isFollowed) {
    Listing listing = new Listing(isFollowed);
    listing.lastUse = nanoTime.getAsLong();
    return listing;
  }

  void touch(Listing listing) {
    listing.lastUse = nanoTime.getAsLong();
  }

  /**
   * Expires the attributes. The cached version is kept so that older responses still in flight are
   * ignored.
   */
  void expire(InodeId inode) {
    changed(inode);
    outdate(inode);
  }

  private void outdate(InodeId inode) {
    long now = nanoTime.getAsLong();
    inodes.replace(
        inode,
        known -> new KnownInode(known.attributes, now, null, null, known.asked, known.learnt));
  }

  void forget(InodeId inode) {
    changed(inode);
    inodes.forget(inode);
  }

  void forgetName(InodeId parent, ByteString name) {
    names.forget(new NameKey(parent, name));
  }

  void forgetAll() {
    inodes.forgetAll();
    names.forgetAll();
  }
}

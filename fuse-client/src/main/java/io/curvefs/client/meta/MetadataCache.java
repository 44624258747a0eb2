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
 * Names and attributes that may be answered without asking, for as long as the mount's timeouts
 * allow, or as the metaservers let the mount rely on them. What a directory listing brought may,
 * beyond that, be used once by the stats that follow the listing without a pause: {@code ls -l} of
 * a large directory asks nothing per entry. Thread-safe.
 */
public final class MetadataCache {
  /** Of both; find(1) reads 100,000 names before it asks for their attributes. */
  private static final int LISTED_MAX = 120_000;

  /** Names and inodes share them: at worst an answer is not remembered. */
  private static final int CHANGES = 1 << 16;

  private final LongSupplier nanoTime;
  private final long attributeNanos;
  private final long entryNanos;
  private final long negativeNanos;

  /** About 260 bytes of heap each. */
  private final Remembered<InodeId, KnownInode> inodes;

  /** The same. */
  private final Remembered<NameKey, KnownName> names;

  private static final long NOT_ASKED = -1;

  /** Counts changes that this mount has made to names and inodes, and what it has heard. */
  private final AtomicLong changes = new AtomicLong();

  /** The number of the last one, by hash of what was changed. */
  private final AtomicLongArray lastChanges = new AtomicLongArray(CHANGES);

  /** Compares by hand, as {@link InodeId} does. */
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
   * @param filesMax names and attributes that are kept, besides those of listings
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

  /** A listing whose entries are being looked at one after the other. */
  public static final class Listing {
    private static final int PAGES_MAX = 1024;

    /** Whether each may be used once beyond its time. */
    private final boolean isFollowed;

    private volatile long lastUse;

    /**
     * Of each page the inodes that live in other raft groups, until somebody wants the attributes
     * of one. Held softly: they can be asked for alone.
     */
    @GuardedBy("this")
    private final List<SoftReference<List<InodeId>>> elsewhere = new ArrayList<>();

    Listing(boolean isFollowed) {
      this.isFollowed = isFollowed;
    }

    /** Takes the inodes of a page whose attributes it has not brought. */
    synchronized void lacks(List<InodeId> page) {
      elsewhere.add(0, new SoftReference<>(page));
      if (elsewhere.size() > PAGES_MAX) {
        elsewhere.remove(PAGES_MAX);
      }
    }

    /** Those to be asked for together with one, which are handed out once; empty: none. */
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

  /** Something known, and until when. */
  private abstract static class Known {
    private final long freshUntil;
    final @Nullable Listing listing;

    /** Tells whether it is still true; null: nobody does. */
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

    /** Whether it was leased, and has changed since. */
    abstract boolean isForgotten();

    /**
     * Whether it may be used now; that may be once, unless it was leased: then its end is known.
     */
    boolean answers(long now, long pauseNanosMax) {
      return isFresh(now) || (leased == null && !isSpent(now, pauseNanosMax));
    }

    /** Whether its time is over, unless it is leased. */
    boolean isSpent(long now, long pauseNanosMax) {
      Listing from = listing;
      return freshUntil - now <= 0
          && (from == null || !from.isFollowed || used || now - from.lastUse > pauseNanosMax);
    }
  }

  private static final class KnownInode extends Known {
    final Attributes attributes;

    /** When it was asked for, by {@link #asking}; negative: it was not. */
    final long asked;

    /** When it was known, by the same count. */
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

    /** Null: there is no such name. */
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
   * What a name stands for, as far as it is known.
   *
   * @param isLeased whether it does for certain
   */
  record Found(@Nullable InodeId child, @Nullable Listing listing, boolean isLeased) {}

  /** Null: not known, ask. */
  @Nullable Found name(InodeId parent, ByteString name) {
    KnownName known = names.use(new NameKey(parent, name));
    if (known == null || !known.isUsable(nanoTime.getAsLong(), entryNanos)) {
      return null;
    }
    known.isLookedUp = true;
    return new Found(known.child, known.listing, known.isLeased());
  }

  /** Null: not known, ask. */
  @Nullable Attributes attributes(InodeId inode) {
    KnownInode known = inodes.use(inode);
    return known != null && known.isUsable(nanoTime.getAsLong(), attributeNanos)
        ? known.attributes
        : null;
  }

  /** What a name leads to, or null unless a lease on its directory or on its inode covers it. */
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

  /** Null unless a lease guarantees that they are current. */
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

  /** Whether a name is known to lead to an inode; does not use it. */
  boolean leadsTo(InodeId parent, ByteString name, InodeId child) {
    KnownName known = names.look(new NameKey(parent, name));
    return known != null
        && child.equals(known.child)
        && known.answers(nanoTime.getAsLong(), entryNanos);
  }

  /** {@link #attributes} that stay to be used; null: not known, ask. */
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
   * The listing that has brought a name which nobody has looked up since, if it is too old to
   * answer but was followed until a moment ago. What it brings is handed out with the names, so
   * that nobody looks them up until that is old.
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

  /** Whether {@link #attributes} would answer now; that it does may be once. */
  boolean mayAnswer(InodeId inode) {
    KnownInode known = inodes.look(inode);
    return known != null && known.answers(nanoTime.getAsLong(), attributeNanos);
  }

  /** Whether a name and its attributes will be answered without asking. */
  boolean knows(InodeId parent, ByteString name, InodeId child) {
    KnownName itsName = names.look(new NameKey(parent, name));
    KnownInode inode = inodes.look(child);
    long now = nanoTime.getAsLong();
    return itsName != null && itsName.isFresh(now) && inode != null && inode.isFresh(now);
  }

  /** The attributes last heard of, however old. */
  @Nullable Attributes lastAttributes(InodeId inode) {
    KnownInode known = inodes.use(inode);
    return known == null ? null : known.attributes;
  }

  /**
   * The one that was asked for when the other was known, if any; that may be of an older version
   * when the metadata was put back from a copy. Else the newer one, the second of the same version.
   */
  private static KnownInode newest(KnownInode one, KnownInode other) {
    if (one.asked >= other.learnt || other.asked >= one.learnt) {
      return one.asked >= other.learnt ? one : other;
    }
    return one.attributes.version() > other.attributes.version() ? one : other;
  }

  /** Takes news; older ones than known are passed over, since answers may overtake each other. */
  void put(Attributes attributes) {
    put(attributes, null);
  }

  /**
   * The same for an inode that was asked for by its id or name: the answer shows every change that
   * was acknowledged before. A listing may not.
   *
   * @param asked see {@link #asking}
   */
  void put(Attributes attributes, long asked) {
    put(attributes, null, asked);
  }

  /**
   * @param leased tells whether they are still true; null: nobody does
   */
  void put(Attributes attributes, HeldLeases.@Nullable Question leased, long asked) {
    put(attributes, null, leased, asked);
  }

  /** The same for what was asked without changing anything. */
  void answered(Attributes attributes, HeldLeases.@Nullable Question leased, long asked) {
    put(attributes, leased, asked);
    outdateIfChanged(attributes.id(), asked);
  }

  /** Takes what this mount has made of an inode, and of its directory if that came with it. */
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
   * The same for what a metaserver has said without being told of a change. If this mount has
   * changed the inode since, and does not know what came of it, it is to be asked for again.
   *
   * @param heard the attributes, and what tells whether they are still true
   * @param listing that has brought it; null: it was asked for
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

  /** To be taken before names are asked for, and handed over with the answers. */
  long asking() {
    return changes.get();
  }

  /** This mount has changed what a name stands for: answers that were asked for before are old. */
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
   * Takes what a metaserver has said of a name.
   *
   * @param child null: there is no such name
   * @param listing that has brought it; null: it was asked for
   * @param leased tells whether it is still true; null: nobody does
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
      names.forget(key); // it was changed in between, and may have come back
    }
  }

  /**
   * Takes what this mount has made of a name; {@link #changed} comes first.
   *
   * @param leased tells whether it is still true; null: nobody does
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

  /** One that nobody has asked for: what it brings has its time, and no more. */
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
   * The attributes are to be asked for again. The version that is known stays, so that answers
   * which are on their way, and older, are passed over.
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

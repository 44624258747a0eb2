package io.curvefs.client.meta.cache;

import io.curvefs.client.meta.Attributes;
import io.curvefs.client.meta.MetaOptions;
import io.curvefs.client.meta.MetadataCachePolicy;
import io.curvefs.client.meta.OpenedInode;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.FetchedAttributes;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.InodeMap;
import io.curvefs.id.InodeId;
import io.curvefs.id.InodeRanges;
import io.curvefs.posix.AccessTimes;
import io.curvefs.proto.FileChunks;
import io.curvefs.proto.IndexedChunk;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import io.curvefs.proto.RecordedReads;
import io.curvefs.proto.Timestamp;
import io.curvefs.runtime.time.HostClock;
import io.curvefs.slice.ChunkLayout;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The inodes of the {@link MetadataCache}: the attributes of each, and the first chunks of the same
 * version, in one {@link CachedInode}. Knows no names. Thread-safe.
 */
public final class InodeCache {
  /** Exceeds the time after a change in which the leader grants no lease, plus clock skew. */
  private static final long RECENT_CHANGE_SECONDS = 10;

  private final MetadataCachePolicy policy;
  private final boolean usesLeases;
  private final HostClock clock;
  private final long attributeNanos;
  private volatile long recentAttributeNanos;
  private final long openNanos;

  private final CacheSpace space;
  private final CacheExpiry expiry;
  private final InodeMap<CachedInode> inodes;
  private final FirstChunksCodec chunksCodec;
  private final CacheSequence sequence = new CacheSequence();

  InodeCache(
      MetaOptions options,
      MetadataCachePolicy policy,
      CacheSpace space,
      CacheExpiry expiry,
      HostClock clock) {
    this.policy = policy;
    this.usesLeases = options.leases();
    this.clock = clock;
    this.attributeNanos = options.attributeTimeout().toNanos();
    this.recentAttributeNanos = attributeNanos;
    this.openNanos = options.openCache().toNanos();
    this.space = space;
    this.expiry = expiry;
    this.inodes = new InodeMap<>(space, CachedInode::encode, CachedInode::new, null);
    this.chunksCodec = new FirstChunksCodec(options.knownFiles());
  }

  /** Returns the record of an inode regardless of age, or null if there is none. */
  @Nullable CachedInode get(InodeId inode) {
    CachedInode known = inodes.get(inode);
    if (known != null) {
      known.leasedInode = inode;
    }
    return known;
  }

  /** See {@link InodeMap#changeCount}. */
  long changeCount(InodeId inode) {
    return inodes.changeCount(inode);
  }

  /** Returns a version that an inode had before a request was sent, or 0. */
  public long versionBefore(InodeId inode, long requestSequence) {
    CachedInode known = inodes.get(inode);
    return known != null && known.cachedSequence <= requestSequence ? known.version : 0;
  }

  /** Whether the lease on an inode does not expire within the given time. */
  public boolean staysLeased(InodeId inode, long nanos) {
    CachedInode known = get(inode);
    return known != null && expiry.staysLeased(known, nanos);
  }

  /** Like {@link #staysLeased(InodeId, long)}, for the version of these attributes. */
  public boolean staysLeased(Attributes inode, long nanos) {
    CachedInode known = get(inode.id());
    return known != null && known.version == inode.version() && expiry.staysLeased(known, nanos);
  }

  // ---- attributes ----

  /** Returns the cached attributes, or null on a cache miss. */
  public @Nullable Attributes attributes(InodeId inode) {
    CachedInode known = get(inode);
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
    CachedInode known = get(inode);
    if (known == null || !expiry.canServe(known, attributeNanos)) {
      return null;
    }
    expiry.touch(expiry.listingOf(known));
    return known.attributes(inode);
  }

  /** Whether {@link #attributes} would hit now, possibly only once. */
  public boolean canServeAttributes(InodeId inode) {
    CachedInode known = get(inode);
    return known != null && expiry.canServe(known, attributeNanos);
  }

  /** Returns the cached attributes, or null unless a lease guarantees that they are current. */
  public @Nullable Attributes leasedAttributes(InodeId inode) {
    CachedInode known = get(inode);
    return known != null && expiry.isLeased(known) ? known.attributes(inode) : null;
  }

  /** Whether the cached attributes are leased, or were requested since a {@link #nextSequence}. */
  public boolean isCurrent(InodeId inode, long since) {
    CachedInode known = get(inode);
    return known != null && (known.requestSequence >= since || expiry.isLeased(known));
  }

  /** Whether the cached attributes are not leased, and arrived before a {@link #nextSequence}. */
  public boolean mayPredate(InodeId inode, long sequenceNumber) {
    CachedInode known = get(inode);
    return known != null && known.cachedSequence < sequenceNumber && !expiry.isLeased(known);
  }

  /** Returns a sequence number above those of all requests that have been sent. */
  public long nextSequence() {
    return sequence.next();
  }

  /** Returns the last cached attributes, regardless of age. */
  public @Nullable Attributes lastAttributes(InodeId inode) {
    CachedInode known = get(inode);
    return known == null ? null : known.attributes(inode);
  }

  /**
   * Returns the current sequence number. Call before sending a request, and pass the result when
   * caching the response.
   */
  public long currentSequence() {
    return sequence.current();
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
  public Attributes putMutated(MutationResult changed) {
    putMutatedParent(changed);
    return putMutated(Attributes.of(changed.reply()), changed);
  }

  public void putMutatedParent(MutationResult changed) {
    if (changed.reply().hasParent()) {
      putMutated(changed.reply().getParent(), changed);
    }
  }

  public Attributes putMutated(Inode inode, MutationResult changed) {
    return putMutated(Attributes.of(inode), changed);
  }

  private Attributes putMutated(Attributes attributes, MutationResult changed) {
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
    space.admit(growth, () -> evict(inode));
  }

  /** Stores an inode and returns the growth in bytes, which the caller must admit. */
  int store(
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
    next.cachedSequence = sequence.next();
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
    CachedInode known = get(file);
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
   * Like {@link #putMutated(MutationResult)}, with the file's first chunks after the mutation. They
   * are cached only if the response is leased.
   *
   * @param requestSequence see {@link #currentSequence}
   */
  public Attributes putMutated(MutationResult changed, FirstChunks chunks, long requestSequence) {
    Attributes attributes = Attributes.of(changed.reply());
    InodeId file = attributes.id();
    MetadataReadLeaseTracker.LeaseStamp leased = changed.leased(file);
    boolean isKept =
        leased != null && attributes.nlink() > 0 && !sequence.isChangedSince(file, requestSequence);
    admit(store(attributes, isKept ? chunks : null, null, leased, CachedInode.NOT_REQUESTED), file);
    if (sequence.isChangedSince(file, requestSequence)) {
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
    CachedInode known = get(file);
    if (known == null || !known.hasChunks()) {
      return null;
    }
    boolean isLeased = expiry.isHeld(known.chunksEpoch, file);
    return isLeased || areChunksFresh(known)
        ? new OpenedInode(
            known.attributes(file),
            () -> known.chunks(chunksCodec),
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

  // ---- access times ----

  /** Updates the access times of the files that are cached, and keeps their leases. */
  public void applyReads(RecordedReads reads) {
    AccessTimes.forEachInode(reads, inode -> applyRead(inode, reads.getTime()));
  }

  public void applyRead(InodeId inode, Timestamp time) {
    inodes.updateWithoutAdmission(
        inode, known -> known != null && known.tryApplyRead(inode, time) ? known : null);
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

  void revalidate(InodeId inode, long version, MetadataReadLeaseTracker.LeaseStamp leased) {
    modify(inode, known -> known.revalidate(version, leased.epochFor(inode)));
  }

  // ---- invalidation ----

  void endLease(InodeId inode, boolean isRecall) {
    modify(
        inode,
        known -> {
          known.epoch = 0;
          known.chunksEpoch = 0;
          if (isRecall) {
            known.recall();
          }
        });
  }

  /** Expires the attributes if this mount may have changed the inode since a request was sent. */
  void expireIfChanged(InodeId inode, long requestSequence) {
    if (sequence.isChangedSince(inode, requestSequence)) {
      markExpired(inode);
    }
  }

  /**
   * Expires the attributes. The cached version is kept so that older responses still in flight are
   * ignored.
   */
  public void expire(InodeId inode) {
    sequence.markChanged(inode);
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
    sequence.markChanged(inode);
    inodes.remove(inode);
  }

  /** Removes an inode to make room. Responses that are in flight stay valid. */
  void evict(InodeId inode) {
    inodes.remove(inode);
  }

  void invalidateAll() {
    inodes.clear();
  }
}

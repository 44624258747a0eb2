package io.curvefs.client.meta.cache;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.curvefs.client.meta.DirectoryPage;
import io.curvefs.client.meta.lease.MetadataReadLeaseTracker;
import io.curvefs.client.meta.session.MetadataReader;
import io.curvefs.client.meta.session.MutationResult;
import io.curvefs.client.meta.session.ReadResponse;
import io.curvefs.client.meta.table.CacheSpace;
import io.curvefs.client.meta.table.PackedMap;
import io.curvefs.id.InodeId;
import io.curvefs.proto.Dentry;
import io.curvefs.proto.DirectoryEntry;
import io.curvefs.proto.Inode;
import io.curvefs.proto.ReadReply;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The cached entries of one directory, from lookups, listings and this mount's changes alike.
 *
 * <p>Invariant: in the <i>listed range</i>, which starts at the first name and grows page by page,
 * the positive entries are exactly those that the pages had, plus this mount's changes since.
 * Anything that would break this resets the range to empty.
 *
 * <p>Not thread-safe: {@link DirectoryListingCache} synchronizes on the instance.
 */
final class CachedDirectory {
  final InodeId id;

  /** The lookups since the last prefetch. */
  int lookups;

  /** Whether a prefetch triggered by lookups is in flight. */
  boolean isPrefetching;

  boolean wasPrefetched;

  /** Whether this mount has created the directory, and has not prefetched it yet. */
  boolean isNew;

  /** Whether this instance has left the cache, and so misses changes and recalls. */
  boolean isEvicted;

  /** The time of the last request; see {@link CacheSpace#clock}. */
  long lastRequest;

  private final CacheExpiry expiry;
  private final PackedMap entries;
  private final List<PendingRead> reads = new ArrayList<>();

  /** The number of recalls. An entry that was stored at a lower number is no longer leased. */
  private long recalls;

  /** The epoch of the last leased entry or of the last revalidation; 0 after a recall. */
  private int lastEpoch;

  /** The directory's version at the last revalidation, and the epoch of that lease, or 0. */
  private long revalidatedVersion;

  private int revalidatedEpoch;

  /** The last name of the listed range. */
  private ByteString end = ByteString.EMPTY;

  /** Whether the listed range covers all names. */
  private boolean isComplete;

  /** The lease and timeout of the listed range, which are those of its first page. */
  private ListedRange range = new ListedRange();

  /** Replaced by every reset, so that the pages requested before it do not extend the new range. */
  private static final class ListedRange extends CachedValue {
    /** Whether the listing was started by a prefetching tree walk. */
    boolean isWalked;

    /** The directory's version in the first page. */
    long version;

    /** If the directory has this version, the range is current. 0 if none is known. */
    long exactVersion;
  }

  /** A request in flight. Its response must not overwrite what this mount has changed meanwhile. */
  static final class PendingRead {
    private final ListedRange range;
    private final Set<ByteString> changed = new HashSet<>();
    private boolean isDiscarded;

    private PendingRead(ListedRange range) {
      this.range = range;
    }

    boolean mayStore(ByteString name) {
      return !isDiscarded && (changed.isEmpty() || !changed.contains(name));
    }
  }

  CachedDirectory(InodeId id, CacheSpace space, CacheExpiry expiry) {
    this.id = id;
    range.leasedInode = id;
    this.expiry = expiry;
    this.entries = new PackedMap(space);
  }

  PendingRead beginRead() {
    PendingRead read = new PendingRead(range);
    reads.add(read);
    return read;
  }

  void endRead(PendingRead read) {
    reads.remove(read);
  }

  boolean isUnused() {
    return entries.isEmpty() && reads.isEmpty();
  }

  // ---- entries ----

  /** Returns an entry regardless of its age. In a leased range, a missing name is negative. */
  @Nullable CachedDentry get(ByteString name) {
    byte[] record = entries.get(name.toByteArray());
    CachedDentry dentry = record == null ? null : CachedDentry.decode(record, recalls);
    if (isLeasedInRange(name)) {
      dentry = dentry == null ? new CachedDentry() : dentry;
      dentry.epoch = range.epoch;
      dentry.wasLeased = true;
      dentry.isRecalled = false;
    } else if (dentry != null
        && dentry.epoch != 0
        && dentry.directoryVersion == revalidatedVersion) {
      dentry.epoch = Math.max(dentry.epoch, revalidatedEpoch);
    }
    if (dentry != null) {
      dentry.leasedInode = id;
    }
    return dentry;
  }

  /** Stores new flags of an entry that {@link #get} has just returned. */
  void update(ByteString name, CachedDentry dentry) {
    entries.put(name.toByteArray(), dentry.encode(recalls));
  }

  /**
   * Stores an entry from a read response.
   *
   * @return the growth in bytes
   */
  int putFetched(
      ByteString name, CachedDentry dentry, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
    if (isInRange(name) && childOf(entries.get(name.toByteArray())) != dentry.child) {
      resetRange(); // either this response or the range is outdated
    }
    return put(name, dentry, leased);
  }

  /**
   * Stores an entry as this mount has changed it.
   *
   * @return the growth in bytes
   */
  int putChanged(ByteString name, CachedDentry dentry, MutationResult changed) {
    MetadataReadLeaseTracker.LeaseStamp stamp = changed.stamp();
    if (stamp != null && stamp.isInvalidated(id)) {
      resetRange(); // it may have been listed after a later change by another mount
    }
    reads.forEach(read -> read.changed.add(name));
    Inode parent = changed.reply().getParent();
    boolean isOnlyChange =
        changed.leasedEntries(id) != null
            && parent.getId() == id.value()
            && parent.getVersion() == range.exactVersion + 1;
    range.exactVersion = isOnlyChange ? parent.getVersion() : 0;
    return put(name, dentry, changed.leasedEntries(id));
  }

  /**
   * Stores the listing of a directory that this mount has just created. Returns false if it is not
   * leased, or if any mount, this one included, may have changed it since.
   */
  boolean putEmptyListing(MutationResult created) {
    MetadataReadLeaseTracker.LeaseStamp leased = created.leased(id);
    if (leased == null || !entries.isEmpty()) {
      return false;
    }
    resetRange();
    setLease(range, leased);
    range.version = created.reply().getInode().getVersion();
    range.exactVersion = range.version;
    isComplete = true;
    return true;
  }

  private int put(
      ByteString name, CachedDentry dentry, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
    setLease(dentry, leased);
    dentry.leasedInode = id;
    if (dentry.child == 0 && (isLeasedInRange(name) || !expiry.isFresh(dentry))) {
      entries.remove(name.toByteArray());
      return 0;
    }
    return entries.put(name.toByteArray(), dentry.encode(recalls));
  }

  private void setLease(CachedValue value, MetadataReadLeaseTracker.@Nullable LeaseStamp leased) {
    value.wasLeased = leased != null;
    value.isRecalled = leased != null && leased.isInvalidated(id);
    value.epoch = leased == null ? 0 : leased.epochForEntries(id);
    lastEpoch = value.epoch == 0 ? lastEpoch : value.epoch;
  }

  private long childOf(byte @Nullable [] record) {
    return record == null ? 0 : CachedDentry.decode(record, recalls).child;
  }

  /** Removes an entry that may have changed. */
  void invalidate(ByteString name) {
    entries.remove(name.toByteArray());
    reads.forEach(read -> read.changed.add(name));
    resetRange();
  }

  /** Removes all entries, and discards the responses that are in flight. */
  void invalidateAll() {
    entries.clear(null);
    reads.forEach(read -> read.isDiscarded = true);
    resetRange();
  }

  void recall() {
    recalls++;
    range.recall();
    lastEpoch = 0;
    revalidatedEpoch = 0;
  }

  /** Whether entries were leased in an epoch before this one, and have not been recalled. */
  boolean hasLostLease(int epoch) {
    return CachedValue.isEarlier(lastEpoch, epoch) || CachedValue.isEarlier(range.epoch, epoch);
  }

  /** Puts the entries that were read at the directory's current version under a new lease. */
  void revalidate(long version, MetadataReadLeaseTracker.LeaseStamp leased) {
    int epoch = leased.epochForEntries(id);
    if (epoch <= revalidatedEpoch) {
      return;
    }
    revalidatedVersion = version;
    revalidatedEpoch = epoch;
    lastEpoch = epoch;
    if (range.exactVersion == version && CachedValue.isEarlier(range.epoch, epoch)) {
      range.epoch = epoch;
    }
  }

  void evict(ByteString name) {
    if (childOf(entries.remove(name.toByteArray())) != 0
        && (isInRange(name) || reads.stream().anyMatch(read -> !read.mayStore(name)))) {
      resetRange();
    }
  }

  /** See {@link PackedMap#evictIdle}. */
  void evictIdle(long period) {
    if (entries.evictIdle(period, null)) {
      resetRange();
    }
  }

  // ---- the listed range ----

  ByteString end() {
    return end;
  }

  boolean isComplete() {
    return isComplete;
  }

  private boolean isInRange(ByteString name) {
    return isComplete
        || (!end.isEmpty()
            && ByteString.unsignedLexicographicalComparator().compare(name, end) <= 0);
  }

  private boolean isLeasedInRange(ByteString name) {
    return range.epoch != 0 && isInRange(name) && expiry.isLeased(range);
  }

  /**
   * Lets a directory that can now be leased be prefetched again. A listing without a lease answers
   * no lookup of a missing name, but that of a tree walk still serves listings.
   */
  void dropUnleasedListing() {
    if (isComplete && !range.wasLeased && !range.isWalked) {
      resetRange();
    }
  }

  private void resetRange() {
    end = ByteString.EMPTY;
    isComplete = false;
    range = new ListedRange();
    range.leasedInode = id;
  }

  /**
   * Prepares for a page request. A request for the first page starts a new range, unless the
   * current one is complete and still of use.
   *
   * @param ttlNanos how long an unleased range stays valid
   */
  void beginPage(ByteString after, boolean isWalk, long ttlNanos) {
    boolean isValid = range.wasLeased ? expiry.isLeased(range) : expiry.isFresh(range);
    if (!isValid || (after.isEmpty() && (!isComplete || (isWalk && !range.wasLeased)))) {
      resetRange();
      range.freshUntil = expiry.now() + ttlNanos;
      range.isWalked = isWalk;
    }
  }

  /**
   * Extends the listed range by a page whose entries have just been stored, if the page continues
   * it. Removes the entries in between that no longer exist.
   */
  void extendRange(PendingRead read, ByteString after, ReadResponse response) {
    if (read.range != range || isComplete || !end.equals(after)) {
      return;
    }
    ReadReply page = response.reply();
    if (after.isEmpty()) {
      setLease(range, response.leased(id));
      range.version = page.getInodesCount() == 0 ? 0 : page.getInodes(0).getVersion();
      range.exactVersion = read.changed.isEmpty() ? range.version : 0;
    }
    int count = page.getEntriesCount();
    end = count == 0 ? after : page.getEntries(count - 1).getName();
    isComplete = page.getEnd() || count == 0;
    List<byte[]> gone = new ArrayList<>();
    int[] next = {0};
    byte[] last = end.toByteArray();
    entries.scan(
        after.toByteArray(),
        (key, record) -> {
          if (!isComplete && Arrays.compareUnsigned(key, last) > 0) {
            return false;
          }
          ByteString name = UnsafeByteOperations.unsafeWrap(key);
          while (next[0] < count && isBefore(page.getEntries(next[0]), name)) {
            next[0]++;
          }
          boolean isInPage = next[0] < count && page.getEntries(next[0]).getName().equals(name);
          if (!isInPage && read.mayStore(name)) {
            gone.add(key);
          }
          return true;
        });
    gone.forEach(entries::remove);
  }

  private static boolean isBefore(DirectoryEntry entry, ByteString name) {
    return !entry.getName().equals(name)
        && ByteString.unsignedLexicographicalComparator().compare(entry.getName(), name) < 0;
  }

  /**
   * Returns the entries after a name. Returns null unless the listing is complete, and either
   * leased or recently prefetched by a walk.
   *
   * @param version the directory's last cached version, or 0
   */
  @Nullable DirectoryPage page(ByteString after, long version) {
    boolean isCurrent =
        expiry.isLeased(range)
            || (range.isWalked && expiry.isFresh(range) && version <= range.version);
    if (!isComplete || !isCurrent) {
      return null;
    }
    List<DirectoryEntry> page = new ArrayList<>();
    entries.scan(
        after.toByteArray(),
        (key, record) -> {
          CachedDentry dentry = CachedDentry.decode(record, recalls);
          if (dentry.child != 0) {
            page.add(
                DirectoryEntry.newBuilder()
                    .setName(UnsafeByteOperations.unsafeWrap(key))
                    .setDentry(Dentry.newBuilder().setChild(dentry.child).setTypeValue(dentry.type))
                    .build());
          }
          return page.size() <= MetadataReader.LIST_PAGE;
        });
    boolean isLast = page.size() <= MetadataReader.LIST_PAGE;
    return new DirectoryPage(isLast ? page : page.subList(0, MetadataReader.LIST_PAGE), isLast);
  }
}

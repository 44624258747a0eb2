package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.HeldSpace;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.WarmupHold;
import io.curvefs.cache.disk.AccessBuffer.Access;
import io.curvefs.cache.disk.AccessBuffer.Outcome;
import java.io.InterruptedIOException;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * In-memory index of the blocks in one cache directory, with their eviction order. Whole-file
 * copies ({@link WholeFileCopy}) count as blocks here. The index may be stale, because other
 * processes add and remove files, so only eviction and accounting rely on it. Thread-safe.
 * Operations take constant time (amortized for holds), except for {@link #release}, {@link
 * #releaseHold}, {@link #removeUnseen} and those on lists.
 *
 * <p>Evictable blocks are queued in the {@link DiskEvictionPolicy}; held and pinned blocks are not.
 *
 * <p>Readers do not take the lock: they look entries up in concurrent maps, and append to an {@link
 * AccessBuffer}. Every method whose outcome depends on accesses applies the buffer first, so it
 * decides as if each had been applied at once.
 *
 * <p>Only one thread at a time writes or deletes a block's file: from {@link #claim} to {@link
 * #recordWritten} or {@link #unclaim}, and from {@link #takeVictim} or {@link #beginDeletion} to
 * {@link #deletionEnded}. Meanwhile other writers and deleters of that block wait, and the block
 * cannot be held. A thread waits only while it is not modifying any block, so deadlock is
 * impossible.
 */
final class DiskCacheIndex {
  private static final int DISK_BLOCK_BYTES = 4096;

  /** Bulk operations release the lock after this many entries. */
  static final int BATCH_ENTRIES = 256;

  /** The outcome of a request for space to write a block. */
  enum SpaceClaimResult {
    /** The space is reserved; the caller must call {@link #recordWritten} or {@link #unclaim}. */
    GRANTED,
    /** The block is already cached. */
    KNOWN,
    /** The caller must evict the block returned by {@link #takeVictim} and retry. */
    EVICT_FIRST,
    /** Rejected: the cached blocks are more valuable, or held. */
    REFUSED
  }

  /** Entries by subdirectory, so that a scan can process one at a time. Modified under the lock. */
  private final List<Map<DiskCacheEntryId, DiskIndexEntry>> shards = new ArrayList<>();

  private final AccessBuffer accesses;

  /** Blocks with a buffered {@link Outcome#PLAIN_HIT}, which may have no entry yet. */
  private final Set<DiskCacheEntryId> bufferedPlain =
      ConcurrentHashMap.newKeySet(AccessBuffer.BATCH);

  /** Number of entries in all subdirectories. */
  @GuardedBy("this")
  private int blocks;

  /** Number of entries, with whole-file copies weighted by their heap usage. */
  @GuardedBy("this")
  private int files;

  @GuardedBy("this")
  private final Map<Integer, WarmupHeldBlockList> heldByJob = new HashMap<>();

  /** Blocks whose files are being written or deleted. */
  @GuardedBy("this")
  private final Set<DiskCacheEntryId> inFlight = new HashSet<>();

  @GuardedBy("this")
  private final DiskEvictionPolicy policy;

  /** Called without the lock, because it waits for the metaservers. */
  private final RemovedBlockFinder removedBlocks;

  private final AtomicBoolean isSearchQueued = new AtomicBoolean();
  private final Executor background;
  private final InstantSource clock;

  /** The time of the latest hit or write; 0 before the first. */
  @GuardedBy("this")
  private int lastUseMinute;

  private final AtomicInteger scanNumber = new AtomicInteger();

  @GuardedBy("this")
  private long bytes;

  @GuardedBy("this")
  private long heldBytes;

  @GuardedBy("this")
  private long pinnedBytes;

  @GuardedBy("this")
  private int heldFiles;

  @GuardedBy("this")
  private long claimedBytes;

  @GuardedBy("this")
  private int claimedFiles;

  /**
   * Creates an empty index.
   *
   * @param filesMax approximate maximum number of blocks
   * @param background applies batches of buffered accesses, and searches for removed files
   */
  DiskCacheIndex(
      int filesMax, Executor background, InstantSource clock, RemovedFiles removedFiles) {
    this.background = background;
    this.clock = clock;
    this.accesses = new AccessBuffer(() -> background.execute(this::applyAccesses));
    this.policy = new DiskEvictionPolicy(filesMax);
    for (int shard = 0; shard <= CacheDirectory.COPIES_SHARD; shard++) {
      shards.add(new ConcurrentHashMap<>());
    }
    this.removedBlocks = new RemovedBlockFinder(shards, removedFiles, this::markRemoved, clock);
  }

  private int minute() {
    return minuteOf(clock.millis());
  }

  private static int minuteOf(long millis) {
    return (int) TimeUnit.MILLISECONDS.toMinutes(millis);
  }

  /** Returns how many files the unit counts as against the directory's file limit. */
  static int weight(DiskCacheEntryId id) {
    return id instanceof FileContentVersionId file
        ? (int) FileContentVersionId.blocksOf(file.length())
        : 1;
  }

  private Map<DiskCacheEntryId, DiskIndexEntry> shardOf(DiskCacheEntryId id) {
    return shards.get(CacheDirectory.shardOf(id));
  }

  private @Nullable DiskIndexEntry find(DiskCacheEntryId id) {
    return shardOf(id).get(id);
  }

  /** Returns the disk space that the unit occupies. */
  static long chargedBytes(DiskCacheEntryId id) {
    long bytes =
        id instanceof SliceBlockId block
            ? CachedBlockFileFormat.fileBytes(block)
            : WholeFileCopy.diskBytes((FileContentVersionId) id);
    return (bytes + DISK_BLOCK_BYTES - 1) / DISK_BLOCK_BYTES * DISK_BLOCK_BYTES;
  }

  // ---- accesses ----

  void recordHit(DiskCacheEntryId id) {
    accesses.add(id, Outcome.HIT, minute());
  }

  /** Records a hit that also has the effect of {@link #markPlain}. */
  void recordPlainHit(SliceBlockId id) {
    DiskIndexEntry known = find(id);
    if (known != null) {
      known.plain = true;
      recordHit(id);
      return;
    }
    bufferedPlain.add(id);
    if (!accesses.add(id, Outcome.PLAIN_HIT, minute())) {
      bufferedPlain.remove(id);
    }
  }

  /** Records that a reader found no file. Takes the lock only to correct a stale entry. */
  void recordAbsent(SliceBlockId id) {
    if (contains(id)) {
      remove(id);
    } else {
      accesses.add(id, Outcome.ABSENT, minute()); // cancels a buffered hit
    }
  }

  /** Records a miss. The block may nevertheless be in the index. */
  void recordMiss(DiskCacheEntryId id) {
    accesses.add(id, Outcome.MISS, minute());
  }

  private synchronized void applyAccesses() {
    accesses.drainTo(this::apply);
  }

  private synchronized void apply(Access access) {
    DiskCacheEntryId id = access.id();
    switch (access.outcome()) {
      case HIT -> applyHit(id, access.minute());
      case PLAIN_HIT -> {
        applyHit(id, access.minute());
        markPlain(id);
        bufferedPlain.remove(id);
      }
      case ABSENT -> removeEntry(id);
      case MISS -> policy.recordAccess(id, blocks, access.minute());
    }
  }

  @GuardedBy("this")
  private void applyHit(DiskCacheEntryId id, int minute) {
    lastUseMinute = minute;
    DiskIndexEntry known = find(id);
    if (known == null) {
      policy.recordAccess(id, blocks, minute);
      add(id, minute);
    } else {
      known.rememberFileOf(id);
      policy.recordHit(known, blocks, minute);
    }
  }

  // ---- plain files ----

  /**
   * Marks the block's file as plain (content only) and as written or verified by this process, so
   * that it is safe to read without checksum verification.
   */
  void markPlain(DiskCacheEntryId id) {
    DiskIndexEntry known = find(id);
    if (known != null) {
      known.plain = true;
    }
  }

  /** Returns whether the block is still indexed and was marked by {@link #markPlain}. */
  boolean isPlain(SliceBlockId id) {
    if (bufferedPlain.contains(id)) {
      return true;
    }
    DiskIndexEntry known = find(id);
    return known != null && known.plain;
  }

  // ---- insertion and removal ----

  /** Adds an entry as the most recently used. */
  @GuardedBy("this")
  private DiskIndexEntry add(DiskCacheEntryId id, int minute) {
    DiskIndexEntry entry = new DiskIndexEntry(id.asKey());
    entry.rememberFileOf(id);
    entry.lastSeenScan = scanNumber.get();
    policy.add(entry, id, minute);
    shardOf(id).put(entry.id(), entry);
    blocks++;
    files += weight(id);
    bytes += chargedBytes(id);
    return entry;
  }

  /**
   * Requests space for a block that is about to be written. Waits while another thread writes or
   * deletes the block. Searches for the blocks of removed files before it refuses.
   *
   * @param force whether to bypass the admission policy and evict anything that is not held; if
   *     nothing is evictable yet, also waits for in-flight writes and deletes
   */
  SpaceClaimResult claim(DiskCacheEntryId id, long bytesMax, int filesMax, boolean force)
      throws InterruptedIOException {
    SpaceClaimResult claim = awaitClaim(id, bytesMax, filesMax, force);
    boolean maySearch = !force;
    while (claim == SpaceClaimResult.REFUSED && maySearch && canFit(id, bytesMax, filesMax)) {
      maySearch = removedBlocks.search();
      claim = awaitClaim(id, bytesMax, filesMax, force);
    }
    return claim;
  }

  private synchronized boolean markRemoved(DiskIndexEntry entry) {
    return !entry.removed && policy.markRemoved(entry);
  }

  /**
   * Returns whether the block is cached, fits, or could replace an unused one. If not, searches for
   * the blocks of removed files in the background. Ignores access counts, which differ by chance
   * among blocks that are read in many samples.
   */
  boolean wouldAdmit(DiskCacheEntryId id, long bytesMax, int filesMax) {
    if (contains(id) || hasFreeOrUnusedSpace(id, bytesMax, filesMax)) {
      return true;
    }
    if (isSearchQueued.compareAndSet(false, true)) {
      background.execute(
          () -> {
            try {
              removedBlocks.search();
            } finally {
              isSearchQueued.set(false);
            }
          });
    }
    return false;
  }

  private synchronized boolean hasFreeOrUnusedSpace(
      DiskCacheEntryId id, long bytesMax, int filesMax) {
    applyAccesses();
    int minute = minute();
    DiskIndexEntry victim = policy.victim(blocks, minute);
    return hasFreeSpace(id, bytesMax, filesMax)
        || (victim != null
            && canFit(id, bytesMax, filesMax)
            && policy.isUnused(victim, blocks, minute));
  }

  @GuardedBy("this")
  private boolean hasFreeSpace(DiskCacheEntryId id, long bytesMax, int filesMax) {
    return bytes + claimedBytes + chargedBytes(id) <= bytesMax
        && files + claimedFiles + weight(id) <= filesMax;
  }

  private synchronized SpaceClaimResult awaitClaim(
      DiskCacheEntryId id, long bytesMax, int filesMax, boolean force)
      throws InterruptedIOException {
    try {
      SpaceClaimResult claim = claimNow(id, bytesMax, filesMax, force);
      while (claim == null) {
        wait();
        claim = claimNow(id, bytesMax, filesMax, force);
      }
      return claim;
    } catch (InterruptedException e) {
      throw interrupted(id);
    }
  }

  private static InterruptedIOException interrupted(DiskCacheEntryId id) {
    Thread.currentThread().interrupt();
    return new InterruptedIOException("interrupted while waiting for cached block " + id);
  }

  /** Returns null if the caller must wait for an in-flight write or delete and retry. */
  @GuardedBy("this")
  private @Nullable SpaceClaimResult claimNow(
      DiskCacheEntryId id, long bytesMax, int filesMax, boolean force) {
    applyAccesses();
    if (inFlight.contains(id)) {
      return null;
    }
    if (find(id) != null) {
      return SpaceClaimResult.KNOWN;
    }
    int minute = minute();
    policy.recordOffer(id, blocks, minute);
    DiskIndexEntry victim = policy.victim(blocks, minute);
    if (hasFreeSpace(id, bytesMax, filesMax)) {
      claimedBytes += chargedBytes(id);
      claimedFiles += weight(id);
      inFlight.add(id);
      return SpaceClaimResult.GRANTED;
    } else if (!canFit(id, bytesMax, filesMax)) {
      return SpaceClaimResult.REFUSED;
    } else if (victim == null) {
      return force && !inFlight.isEmpty() ? null : SpaceClaimResult.REFUSED;
    } else if (force || policy.mayReplace(id, victim, blocks, minute)) {
      return SpaceClaimResult.EVICT_FIRST;
    } else {
      return SpaceClaimResult.REFUSED;
    }
  }

  /** Returns whether the unit would fit if everything that is not held were evicted. */
  synchronized boolean canFit(DiskCacheEntryId id, long bytesMax, int filesMax) {
    return heldBytes + chargedBytes(id) <= bytesMax && heldFiles + weight(id) <= filesMax;
  }

  /** Releases claimed space. */
  synchronized void unclaim(DiskCacheEntryId id) {
    claimedBytes -= chargedBytes(id);
    claimedFiles -= weight(id);
    endModification(id);
  }

  @GuardedBy("this")
  private void endModification(DiskCacheEntryId id) {
    inFlight.remove(id);
    notifyAll();
  }

  /** Records that the claimed block has been written. */
  synchronized void recordWritten(DiskCacheEntryId id, @Nullable WarmupHold hold) {
    applyAccesses();
    unclaim(id);
    lastUseMinute = minute();
    if (find(id) == null) {
      add(id, minute());
    }
    if (hold != null) {
      hold(id, hold.job());
      if (hold.pinned()) {
        markPinned(id);
      }
    }
  }

  /** Returns the next victim, which the caller must delete, or null if all blocks are held. */
  synchronized @Nullable DiskCacheEntryId takeVictim() {
    applyAccesses();
    DiskIndexEntry victim = policy.victim(blocks, minute());
    if (victim == null) {
      return null;
    }
    markDeleting(victim);
    return victim.id();
  }

  /**
   * Grants the caller the exclusive right to delete the block, even if it is unindexed or held.
   * Waits while another thread writes or deletes it.
   */
  synchronized void beginDeletion(DiskCacheEntryId id) throws InterruptedIOException {
    applyAccesses();
    try {
      while (inFlight.contains(id)) {
        wait();
      }
    } catch (InterruptedException e) {
      throw interrupted(id);
    }
    DiskIndexEntry known = find(id);
    if (known == null) {
      inFlight.add(id);
    } else {
      markDeleting(known);
    }
  }

  @GuardedBy("this")
  private void markDeleting(DiskIndexEntry entry) {
    entry.deleting = true;
    entry.unlink();
    inFlight.add(entry.id());
  }

  /**
   * Records the outcome of a delete. A block that remains is requeued as the most recently used.
   */
  synchronized void deletionEnded(DiskCacheEntryId id, boolean stays) {
    applyAccesses();
    DiskIndexEntry known = find(id);
    if (known != null) {
      known.deleting = false;
      if (!stays) {
        removeEntry(id);
      } else if (!known.isHeld() && !known.isInQueue()) {
        policy.makeNewest(known, minute());
      }
    }
    endModification(id);
  }

  /**
   * Removes a block that was found missing. Ignored during a delete, whose thread records the
   * outcome.
   */
  synchronized void remove(DiskCacheEntryId id) {
    applyAccesses();
    removeEntry(id);
  }

  @GuardedBy("this")
  private void removeEntry(DiskCacheEntryId id) {
    DiskIndexEntry was = find(id);
    if (was != null && !was.deleting) {
      shardOf(id).remove(id);
      blocks--;
      files -= weight(id);
      was.removed = true;
      was.unlink();
      bytes -= chargedBytes(id);
      if (was.pinned) {
        pinnedBytes -= chargedBytes(id);
      }
      if (was.isHeld()) {
        addHeld(id, -1);
      }
    }
  }

  @GuardedBy("this")
  private void addHeld(DiskCacheEntryId id, int files) {
    heldBytes += files * chargedBytes(id);
    heldFiles += files * weight(id);
  }

  synchronized void clear() {
    applyAccesses();
    for (Map<DiskCacheEntryId, DiskIndexEntry> shard : shards) {
      shard.values().forEach(entry -> entry.removed = true);
      shard.clear();
    }
    blocks = 0;
    files = 0;
    heldByJob.clear();
    policy.clear();
    bytes = 0;
    heldBytes = 0;
    pinnedBytes = 0;
    heldFiles = 0;
  }

  // ---- holds ----

  /**
   * Records that the block exists and protects it from eviction until the job is released.
   *
   * @return false, with nothing recorded, if another thread is writing or deleting the block
   */
  synchronized boolean hold(DiskCacheEntryId id, int job) {
    applyAccesses();
    if (inFlight.contains(id)) {
      return false;
    }
    DiskIndexEntry known = find(id);
    DiskIndexEntry entry = known == null ? add(id, minute()) : known;
    entry.rememberFileOf(id);
    takeFromQueue(entry);
    entry.holds++;
    heldByJob.computeIfAbsent(job, key -> new WarmupHeldBlockList()).add(entry);
    return true;
  }

  synchronized void markPinned(DiskCacheEntryId id) {
    applyAccesses();
    DiskIndexEntry known = find(id);
    if (known != null && !known.pinned) {
      takeFromQueue(known);
      known.pinned = true;
      pinnedBytes += chargedBytes(id);
    }
  }

  /**
   * Marks the block as unpinned. Unless a job holds it, it becomes the next victim.
   *
   * @return whether it was marked as pinned
   */
  synchronized boolean markUnpinned(DiskCacheEntryId id) {
    applyAccesses();
    DiskIndexEntry known = find(id);
    if (known == null || !known.pinned) {
      return false;
    }
    known.pinned = false;
    pinnedBytes -= chargedBytes(id);
    if (!known.isHeld()) {
      addHeld(id, -1);
      if (!known.deleting) {
        policy.makeOldest(known);
      }
    }
    return true;
  }

  @GuardedBy("this")
  private void takeFromQueue(DiskIndexEntry entry) {
    if (!entry.isHeld()) {
      entry.unlink();
      addHeld(entry.id(), 1);
    }
  }

  /**
   * Releases all holds of a job, but not its pins. Linear in the number of blocks that the job
   * holds.
   */
  void release(int job) {
    WarmupHeldBlockList held;
    synchronized (this) {
      held = heldByJob.remove(job);
    }
    if (held != null) {
      inBatches(held.entries, this::endHolds);
    }
  }

  private synchronized void endHolds(List<DiskIndexEntry> entries) {
    applyAccesses();
    entries.forEach(this::endHold);
  }

  static <T> void inBatches(List<T> all, Consumer<List<T>> action) {
    for (int from = 0; from < all.size(); from += BATCH_ENTRIES) {
      action.accept(all.subList(from, Math.min(all.size(), from + BATCH_ENTRIES)));
    }
  }

  /**
   * Releases one of the job's holds on a block, if any. Linear in the number of blocks that the job
   * holds.
   */
  synchronized void releaseHold(DiskCacheEntryId id, int job) {
    applyAccesses();
    WarmupHeldBlockList held = heldByJob.get(job);
    DiskIndexEntry entry = find(id);
    if (held != null && entry != null && held.remove(entry)) {
      endHold(entry);
      if (held.entries.isEmpty()) {
        heldByJob.remove(job);
      }
    }
  }

  /**
   * Releases all of the job's holds on a block. Linear in the number of blocks that the job holds.
   */
  synchronized void releaseAllHolds(DiskCacheEntryId id, int job) {
    while (holds(id, job)) {
      releaseHold(id, job);
    }
  }

  @GuardedBy("this")
  private boolean holds(DiskCacheEntryId id, int job) {
    WarmupHeldBlockList held = heldByJob.get(job);
    DiskIndexEntry entry = find(id);
    return held != null && entry != null && entry.holds > 0 && held.entries.contains(entry);
  }

  @GuardedBy("this")
  private void endHold(DiskIndexEntry entry) {
    entry.holds--;
    if (!entry.isHeld() && !entry.removed) {
      addHeld(entry.id(), -1);
      if (!entry.deleting) {
        policy.makeNewest(entry, minute());
      }
    }
  }

  // ---- directory scans ----

  /**
   * Starts a scan. Entries that are neither added nor passed to {@link #markSeen} from now on count
   * as unseen.
   */
  void beginScan() {
    applyAccesses();
    scanNumber.incrementAndGet();
  }

  /** Marks a block whose file exists as seen by the current scan; returns whether it is indexed. */
  boolean markSeen(DiskCacheEntryId id) {
    DiskIndexEntry known = find(id);
    if (known != null) {
      known.lastSeenScan = scanNumber.get();
    }
    return known != null;
  }

  /** Adds files left by an earlier process as the least recently used; returns their entries. */
  synchronized List<DiskIndexEntry> addPreexisting(List<DiskCacheEntryId> ids, long lastUseMillis) {
    int minute = minuteOf(lastUseMillis);
    List<DiskIndexEntry> entries = new ArrayList<>(ids.size());
    for (DiskCacheEntryId id : ids) {
      DiskIndexEntry entry = find(id);
      if (entry == null) {
        int age = blocks;
        entry = add(id, minute);
        policy.makeOldest(entry, -age);
      }
      entries.add(entry);
    }
    return entries;
  }

  /**
   * Moves such files to the end of the queue in turn, unless they have been used or removed since.
   *
   * @param firstAge how many such files are more recent than the first
   */
  synchronized void reorderPreexisting(List<DiskIndexEntry> entries, int firstAge) {
    for (int i = 0; i < entries.size(); i++) {
      DiskIndexEntry entry = entries.get(i);
      if (!entry.removed && entry.lastUse <= 0 && entry.isInQueue()) {
        policy.makeOldest(entry, -(firstAge + i));
      }
    }
  }

  /** Assumes that the files found at startup are a dataset that is read repeatedly. */
  synchronized void assumeReuseOf(int found) {
    applyAccesses();
    policy.assumeReuseOf(found, blocks);
  }

  /** Adds a file that another process has written since the last scan. */
  synchronized void addWrittenByOthers(DiskCacheEntryId id) {
    applyAccesses();
    if (find(id) == null) {
      add(id, minute());
    }
  }

  /** Removes the entries of a scanned subdirectory that the latest scan did not see. */
  void removeUnseen(int shard) {
    for (DiskIndexEntry entry : shards.get(shard).values()) {
      if (entry.lastSeenScan != scanNumber.get()) {
        synchronized (this) {
          if (!entry.removed) { // otherwise the block may have a new entry
            removeEntry(entry.id());
          }
        }
      }
    }
  }

  // ---- statistics ----

  /** Returns whether the block is indexed. A hit on an unindexed block adds it with a delay. */
  boolean contains(DiskCacheEntryId id) {
    return find(id) != null;
  }

  /** Returns whether the block is indexed and either held or pinned. */
  synchronized boolean isHeld(DiskCacheEntryId id) {
    DiskIndexEntry known = find(id);
    return known != null && known.isHeld();
  }

  /** Returns the number of blocks and whole-file copies. */
  synchronized int blocks() {
    applyAccesses();
    return blocks;
  }

  /** Returns the weighted count that applies to the file limit. */
  synchronized int files() {
    applyAccesses();
    return files;
  }

  synchronized long bytes() {
    applyAccesses();
    return bytes;
  }

  /** Returns the time of the latest hit or write, to the minute; 0 before the first. */
  synchronized long lastUseMillis() {
    applyAccesses();
    return TimeUnit.MINUTES.toMillis(lastUseMinute);
  }

  synchronized long pinnedBytes() {
    return pinnedBytes;
  }

  synchronized long heldBytes() {
    return heldBytes;
  }

  /** Tests a job's blocks outside the lock. Returns false if some are no longer known. */
  boolean allHeldMatch(int job, Predicate<DiskCacheEntryId> test) {
    List<DiskIndexEntry> blocks;
    synchronized (this) {
      WarmupHeldBlockList held = heldByJob.get(job);
      if (held != null && held.hasPurged) {
        return false;
      }
      blocks = held == null ? List.of() : List.copyOf(held.entries);
    }
    return blocks.stream().map(DiskIndexEntry::id).allMatch(test);
  }

  synchronized HeldSpace heldBy(int job) {
    WarmupHeldBlockList held = heldByJob.get(job);
    return held == null ? HeldSpace.NONE : held.space();
  }

  /** Returns the number of recorded holds, including those on removed blocks. For tests. */
  synchronized int recordedHolds() {
    return heldByJob.values().stream().mapToInt(held -> held.entries.size()).sum();
  }

  synchronized int heldFiles() {
    return heldFiles;
  }
}

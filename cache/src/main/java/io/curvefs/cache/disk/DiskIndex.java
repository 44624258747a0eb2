package io.curvefs.cache.disk;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.Hold;
import io.curvefs.cache.WholeFile;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Which blocks are believed to be in one directory, and which of them is to go next. Files that are
 * kept whole ({@link FileCopy}) count as blocks here. A belief, because other processes add and
 * remove files: nothing but eviction and accounting rely on it. Thread-safe; everything takes
 * constant time (holding: on average) but for {@link #release}, {@link #letGo} and what {@link
 * DirectoryScan} calls.
 *
 * <p>The queue has the blocks that may be evicted, least recently used last. The last one makes
 * room for a newcomer only if it is overdue or used less ({@link BlockUses}); else the newcomer
 * stays out. What is held or pinned is not in the queue.
 *
 * <p>A block's file is written or deleted by one thread at a time, from {@link #claim} to {@link
 * #written} or {@link #unclaim}, and from {@link #takeVictim} or {@link #takeOut} to {@link
 * #deletionEnded}. Another one that wants to do the same waits; nobody can hold the block
 * meanwhile. A thread waits only when it changes no block itself, so two never wait for each other.
 */
final class DiskIndex {
  private static final int DISK_BLOCK_BYTES = 4096;

  /** May a block be written? */
  enum Claim {
    /** Yes; its room is taken until {@link #written} or {@link #unclaim}, which follows. */
    GRANTED,
    /** It is there. */
    KNOWN,
    /** When {@link #takeVictim} has made room. Ask again. */
    EVICT_FIRST,
    /** No: what is there is worth more, or held. */
    REFUSED
  }

  /** By sub-directory: a look goes through some of them, and holds up nobody for long. */
  @GuardedBy("this")
  private final List<Map<CacheUnit, IndexEntry>> shards = new ArrayList<>();

  /** Of all sub-directories. */
  @GuardedBy("this")
  private int blocks;

  /** The same, with files that are kept whole by the memory that they take here. */
  @GuardedBy("this")
  private int files;

  /** Both ends of the queue: the newest block is its older neighbour, the oldest its newer one. */
  @GuardedBy("this")
  private final IndexEntry ends = new IndexEntry(null);

  @GuardedBy("this")
  private final Map<Integer, JobHolds> heldByJob = new HashMap<>();

  /** Blocks whose files are being written or deleted. */
  @GuardedBy("this")
  private final Set<CacheUnit> changing = new HashSet<>();

  @GuardedBy("this")
  private final BlockUses uses;

  /** The block that was asked for last: pieces of it read one after the other are one use. */
  @GuardedBy("this")
  private @Nullable CacheUnit latest;

  @GuardedBy("this")
  private int looks;

  @GuardedBy("this")
  private long bytes;

  @GuardedBy("this")
  private long heldBytes;

  @GuardedBy("this")
  private int heldFiles;

  @GuardedBy("this")
  private long claimedBytes;

  @GuardedBy("this")
  private int claimedFiles;

  /**
   * @param filesMax about how many blocks there will be at most
   */
  DiskIndex(int filesMax) {
    this.uses = new BlockUses(filesMax);
    for (int shard = 0; shard <= CacheDirectory.COPIES; shard++) {
      shards.add(new HashMap<>());
    }
  }

  /** How many of the files that a directory may have it counts for. */
  static int weight(CacheUnit id) {
    return id instanceof WholeFile file ? (int) WholeFile.blocksOf(file.length()) : 1;
  }

  @GuardedBy("this")
  private Map<CacheUnit, IndexEntry> shardOf(CacheUnit id) {
    return shards.get(CacheDirectory.shardOf(id));
  }

  @GuardedBy("this")
  private @Nullable IndexEntry find(CacheUnit id) {
    return shardOf(id).get(id);
  }

  /** Room that it takes on disk. */
  static long chargedBytes(CacheUnit id) {
    long bytes =
        id instanceof BlockId block
            ? BlockFormat.fileBytes(block)
            : FileCopy.diskBytes((WholeFile) id);
    return (bytes + DISK_BLOCK_BYTES - 1) / DISK_BLOCK_BYTES * DISK_BLOCK_BYTES;
  }

  // ---- uses ----

  /** Notes a use of the block, which is there. */
  synchronized void used(CacheUnit id) {
    IndexEntry known = find(id);
    if (known == null) {
      countUse(id);
      add(id);
    } else if (countUse(id)) {
      uses.returned(uses.now() - known.lastUse, blocks);
      known.lastUse = uses.now();
      if (known.isInQueue()) {
        known.unlink();
        known.linkBehind(ends);
      }
    }
  }

  /** Notes that the block was asked for and could not be had: it may be there all the same. */
  synchronized void missed(CacheUnit id) {
    countUse(id);
  }

  /** False if this only continues the last use. */
  @GuardedBy("this")
  private boolean countUse(CacheUnit id) {
    if (id.equals(latest)) {
      return false;
    }
    latest = id;
    uses.count(id, blocks);
    return true;
  }

  // ---- plain files ----

  /**
   * Notes that the block's file is its content alone, and that this process has written it or found
   * it whole: whoever reads it without checks reads what is right.
   */
  synchronized void plain(BlockId id) {
    IndexEntry known = find(id);
    if (known != null) {
      known.plain = true;
    }
  }

  /** Whether {@link #plain} was said of the block, and it is there still. */
  synchronized boolean isPlain(BlockId id) {
    IndexEntry known = find(id);
    return known != null && known.plain;
  }

  // ---- coming and going ----

  /** A new entry, the newest of the queue. */
  @GuardedBy("this")
  private IndexEntry add(CacheUnit id) {
    IndexEntry entry = new IndexEntry(id);
    entry.lastUse = uses.now();
    entry.seen = looks;
    entry.linkBehind(ends);
    shardOf(id).put(id, entry);
    blocks++;
    files += weight(id);
    bytes += chargedBytes(id);
    return entry;
  }

  /**
   * Asks for the room of a block that is to be written. Waits while another thread writes or
   * deletes it.
   *
   * @param must whether all that is not held has to make room for it; then it also waits for what
   *     others are writing or deleting, when that is all that could
   */
  synchronized Claim claim(CacheUnit id, long bytesMax, int filesMax, boolean must)
      throws InterruptedIOException {
    try {
      Claim claim = claimNow(id, bytesMax, filesMax, must);
      while (claim == null) {
        wait();
        claim = claimNow(id, bytesMax, filesMax, must);
      }
      return claim;
    } catch (InterruptedException e) {
      throw interrupted(id);
    }
  }

  private static InterruptedIOException interrupted(CacheUnit id) {
    Thread.currentThread().interrupt();
    return new InterruptedIOException("interrupted while waiting for cached block " + id);
  }

  /** Null: when one of those that are changing has changed. */
  @GuardedBy("this")
  private @Nullable Claim claimNow(CacheUnit id, long bytesMax, int filesMax, boolean must) {
    long charge = chargedBytes(id);
    IndexEntry oldest = ends.newer;
    if (changing.contains(id)) {
      return null;
    }
    if (find(id) != null) {
      return Claim.KNOWN;
    }
    if (!uses.isKnown(id)) { // just made, and so not asked for yet
      countUse(id);
    }
    if (bytes + claimedBytes + charge <= bytesMax
        && files + claimedFiles + weight(id) <= filesMax) {
      claimedBytes += charge;
      claimedFiles += weight(id);
      changing.add(id);
      return Claim.GRANTED;
    } else if (!canHaveRoom(id, bytesMax, filesMax)) {
      return Claim.REFUSED;
    } else if (oldest == ends) {
      return must && !changing.isEmpty() ? null : Claim.REFUSED;
    } else if (must || uses.isOverdue(oldest.lastUse) || uses.isUsedMore(id, oldest.id())) {
      return Claim.EVICT_FIRST;
    } else {
      return Claim.REFUSED;
    }
  }

  /** Whether there would be room for it if all that is not held were gone. */
  synchronized boolean canHaveRoom(CacheUnit id, long bytesMax, int filesMax) {
    return heldBytes + chargedBytes(id) <= bytesMax && heldFiles + weight(id) <= filesMax;
  }

  /** Gives a claimed room back. */
  synchronized void unclaim(CacheUnit id) {
    claimedBytes -= chargedBytes(id);
    claimedFiles -= weight(id);
    changed(id);
  }

  @GuardedBy("this")
  private void changed(CacheUnit id) {
    changing.remove(id);
    notifyAll();
  }

  /** Notes that the claimed block is there now. */
  synchronized void written(CacheUnit id, @Nullable Hold hold) {
    unclaim(id);
    if (find(id) == null) {
      add(id);
    }
    if (hold != null) {
      hold(id, hold.job());
    }
    if (hold != null && hold.pinned()) {
      pinned(id);
    }
  }

  /** The block that is to go next, which the caller deletes; null if all are held. */
  synchronized @Nullable CacheUnit takeVictim() {
    IndexEntry oldest = ends.newer;
    if (oldest == ends) {
      return null;
    }
    leave(oldest);
    return oldest.id();
  }

  /**
   * Lets the caller delete the block, known or not, held or not. Waits while another thread writes
   * or deletes it.
   */
  synchronized void takeOut(CacheUnit id) throws InterruptedIOException {
    try {
      while (changing.contains(id)) {
        wait();
      }
    } catch (InterruptedException e) {
      throw interrupted(id);
    }
    IndexEntry known = find(id);
    if (known == null) {
      changing.add(id);
    } else {
      leave(known);
    }
  }

  @GuardedBy("this")
  private void leave(IndexEntry entry) {
    entry.leaving = true;
    entry.unlink();
    changing.add(entry.id());
  }

  /** Notes what became of a block that was to be deleted; if it stays, others go first now. */
  synchronized void deletionEnded(CacheUnit id, boolean stays) {
    IndexEntry known = find(id);
    if (known != null) {
      known.leaving = false;
      if (!stays) {
        gone(id);
      } else if (!known.isHeld() && !known.isInQueue()) {
        known.linkBehind(ends);
      }
    }
    changed(id);
  }

  /** Notes that the block is not there. Who is just deleting it notes that alone. */
  synchronized void gone(CacheUnit id) {
    IndexEntry was = find(id);
    if (was != null && !was.leaving) {
      shardOf(id).remove(id);
      blocks--;
      files -= weight(id);
      was.gone = true;
      was.unlink();
      bytes -= chargedBytes(id);
      if (was.isHeld()) {
        addHeld(id, -1);
      }
    }
  }

  @GuardedBy("this")
  private void addHeld(CacheUnit id, int files) {
    heldBytes += files * chargedBytes(id);
    heldFiles += files * weight(id);
  }

  synchronized void clear() {
    for (Map<CacheUnit, IndexEntry> shard : shards) {
      shard.values().forEach(entry -> entry.gone = true);
      shard.clear();
    }
    blocks = 0;
    files = 0;
    heldByJob.clear();
    ends.unlink();
    bytes = 0;
    heldBytes = 0;
    heldFiles = 0;
  }

  // ---- holds ----

  /**
   * Notes that the block is there and must not make room until the job is released.
   *
   * @return false: another thread is just writing or deleting it, and nothing was noted
   */
  synchronized boolean hold(CacheUnit id, int job) {
    if (changing.contains(id)) {
      return false;
    }
    IndexEntry known = find(id);
    IndexEntry entry = known == null ? add(id) : known;
    takeFromQueue(entry);
    entry.holds++;
    heldByJob.computeIfAbsent(job, key -> new JobHolds()).add(entry);
    return true;
  }

  /** Notes that the block is pinned. */
  synchronized void pinned(CacheUnit id) {
    IndexEntry known = find(id);
    if (known != null) {
      takeFromQueue(known);
      known.pinned = true;
    }
  }

  /**
   * Notes that the block is not pinned any more: unless a job holds it, it is the next to go.
   *
   * @return whether it was noted as pinned
   */
  synchronized boolean unpinned(CacheUnit id) {
    IndexEntry known = find(id);
    if (known == null || !known.pinned) {
      return false;
    }
    known.pinned = false;
    if (!known.isHeld()) {
      addHeld(id, -1);
      if (!known.leaving) {
        known.lastUse = Math.min(known.lastUse, ends.newer.lastUse);
        known.linkBehind(ends.newer);
      }
    }
    return true;
  }

  @GuardedBy("this")
  private void takeFromQueue(IndexEntry entry) {
    if (!entry.isHeld()) {
      entry.unlink();
      addHeld(entry.id(), 1);
    }
  }

  /** Ends the holds of a job, but not its pins. In time of the number of blocks it holds. */
  synchronized void release(int job) {
    JobHolds held = heldByJob.remove(job);
    if (held != null) {
      held.entries.forEach(this::endHold);
    }
  }

  /** Ends one of the job's holds of a block, if it has any. In time of the number it holds. */
  synchronized void letGo(CacheUnit id, int job) {
    JobHolds held = heldByJob.get(job);
    IndexEntry entry = find(id);
    if (held != null && entry != null && held.entries.remove(entry)) {
      endHold(entry);
      if (held.entries.isEmpty()) {
        heldByJob.remove(job);
      }
    }
  }

  /** Ends all of the job's holds of a block. In time of the number it holds. */
  synchronized void letGoWholly(CacheUnit id, int job) {
    while (holds(id, job)) {
      letGo(id, job);
    }
  }

  @GuardedBy("this")
  private boolean holds(CacheUnit id, int job) {
    JobHolds held = heldByJob.get(job);
    IndexEntry entry = find(id);
    return held != null && entry != null && entry.holds > 0 && held.entries.contains(entry);
  }

  @GuardedBy("this")
  private void endHold(IndexEntry entry) {
    entry.holds--;
    if (!entry.isHeld() && !entry.gone) {
      addHeld(entry.id(), -1);
      if (!entry.leaving) {
        entry.linkBehind(ends);
      }
    }
  }

  // ---- looking at the directory ----

  /** A file that a scan found. */
  record Found(CacheUnit id, boolean pinned, long modifiedMillis) {}

  /** From now on, what is neither added nor {@link #isSeen} counts as unseen. */
  synchronized void beginLook() {
    looks++;
  }

  /** Whether the block, whose file is there, is known. */
  synchronized boolean isSeen(CacheUnit id) {
    IndexEntry known = find(id);
    if (known != null) {
      known.seen = looks;
    }
    return known != null;
  }

  /**
   * Adds what earlier processes left behind, as used before everything that is known.
   *
   * @param newestFirst by time of writing, which stands in for the unknown time of use
   */
  synchronized void addLeftBehind(List<Found> newestFirst) {
    long age = 0;
    for (Found found : newestFirst) {
      if (find(found.id()) == null) {
        IndexEntry entry = add(found.id());
        entry.lastUse = -age++;
        entry.unlink();
        entry.linkBehind(ends.newer);
        if (found.pinned()) {
          pinned(found.id());
        }
      }
    }
    uses.returned(age, blocks); // as if the set were read over and over
  }

  /** Adds what another process has written meanwhile. */
  synchronized void addWrittenByOthers(List<Found> found) {
    for (Found file : found) {
      if (find(file.id()) == null) {
        add(file.id());
      }
      if (file.pinned()) {
        pinned(file.id());
      }
    }
  }

  /** Forgets what the look that began last did not see in a sub-directory that it went through. */
  synchronized void forgetUnseen(int shard) {
    for (IndexEntry entry : List.copyOf(shards.get(shard).values())) {
      if (entry.seen != looks) {
        gone(entry.id());
      }
    }
  }

  // ---- figures ----

  synchronized boolean contains(CacheUnit id) {
    return find(id) != null;
  }

  /** Whether the block is there and makes no room. */
  synchronized boolean isHeld(CacheUnit id) {
    IndexEntry known = find(id);
    return known != null && known.isHeld();
  }

  /** Blocks, and files that are kept whole. */
  synchronized int blocks() {
    return blocks;
  }

  /** As they count for the limit of files. */
  synchronized int files() {
    return files;
  }

  synchronized long bytes() {
    return bytes;
  }

  synchronized long heldBytes() {
    return heldBytes;
  }

  /** Holds that are remembered, be they of blocks that are gone, for tests. */
  synchronized int holdsRemembered() {
    return heldByJob.values().stream().mapToInt(held -> held.entries.size()).sum();
  }

  synchronized int heldFiles() {
    return heldFiles;
  }
}

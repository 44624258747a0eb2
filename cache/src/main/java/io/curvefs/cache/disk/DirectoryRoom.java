package io.curvefs.cache.disk;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.TierRoom;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/**
 * How much this process may have in one directory, which others fill as well, on a disk that may be
 * full. Thread-safe.
 */
final class DirectoryRoom {
  /**
   * Of each limit, the part that each other process may fill before this one sees it: every process
   * looks again after writing as much.
   */
  private static final int UNSEEN_PARTS = 64;

  /** Processes that are left such a part each. */
  private static final int OTHERS_MAX = 16;

  private final CacheDirectory directory;
  private final DiskIndex index;
  private final HangWatch hangs;
  private final SpareRoom freeSpace;
  private final long ownBytesMax;
  private final int ownFilesMax;

  private final AtomicLong unlookedBytes = new AtomicLong();
  private final AtomicInteger unlookedFiles = new AtomicInteger();
  private volatile int others;

  /**
   * The largest of all processes that are there, or were a while ago: none evicts what another has
   * room for.
   */
  private volatile long bytesMax;

  /** The same without those that have left: what they had room for is not promised to anybody. */
  private volatile long bytesMaxNow;

  DirectoryRoom(
      DiskTierOptions options,
      CacheDirectory directory,
      DiskIndex index,
      HangWatch hangs,
      SpareRoom freeSpace) {
    this.directory = directory;
    this.index = index;
    this.hangs = hangs;
    this.freeSpace = freeSpace;
    this.ownBytesMax = options.bytesMaxEach();
    this.bytesMax = ownBytesMax;
    this.bytesMaxNow = ownBytesMax;
    this.ownFilesMax = options.filesMaxEach();
  }

  /** What this process alone would allow. */
  long ownBytesMax() {
    return ownBytesMax;
  }

  /** Notes which other processes write into the directory. */
  void setOthers(Presence.Others now) {
    others = Math.min(now.count(), OTHERS_MAX);
    bytesMaxNow = Math.max(ownBytesMax, now.bytesMax());
    bytesMax = Math.max(ownBytesMax, now.bytesMaxLately());
  }

  /** Whether so much was written that it is time to look what others wrote. */
  boolean isLookDue() {
    boolean due =
        unlookedBytes.get() > bytesMax / UNSEEN_PARTS
            || unlookedFiles.get() > ownFilesMax / UNSEEN_PARTS;
    if (!due || unlookedFiles.getAndSet(0) == 0) { // another thread looks
      return false;
    }
    unlookedBytes.set(0);
    return true;
  }

  /** To be seen by {@link #isLookDue}. */
  void noteWritten(CacheUnit unit) {
    unlookedBytes.addAndGet(DiskIndex.chargedBytes(unit));
    unlookedFiles.addAndGet(DiskIndex.weight(unit));
  }

  /** Most bytes that may be here now; those that are set aside but not taken yet count as here. */
  long limit() throws IOException {
    long taken = index.bytes() - directory.copies().missingBytes();
    return Math.min(share(), taken + spareBytes());
  }

  private long spareBytes() throws IOException {
    return hangs.call(freeSpace::spareBytes);
  }

  /** Of the limit, what this process may count on: the rest others may have filled unseen. */
  private long share() {
    return shareOf(bytesMax);
  }

  private long shareOf(long most) {
    return most - most / UNSEEN_PARTS * others;
  }

  /** What can be taken now. */
  TierRoom room() throws IOException {
    return new TierRoom(
        Math.max(0, Math.min(limit(), shareOf(bytesMaxNow))), index.bytes(), index.heldBytes());
  }

  /** Most files that may be here now. */
  int filesMax() {
    return Math.max(1, ownFilesMax - (ownFilesMax / UNSEEN_PARTS + 1) * others);
  }

  /** Whether the disk has no space for the block, which is no fault. */
  boolean isFull(CacheUnit id) {
    try {
      return spareBytes() < DiskIndex.chargedBytes(id);
    } catch (IOException e) {
      return false;
    }
  }

  /** Why there is no room for a block. */
  String whyFull(BlockId id) {
    String giveUp = ", or release some with 'curvefs warmup evict' or 'curvefs warmup unpin'";
    int filesMax = filesMax();
    if (index.heldFiles() >= filesMax) {
      return "%s is full: all of its %s files are pinned or being warmed; mount with a larger cache_files%s"
          .formatted(directory.root(), filesMax, giveUp);
    }
    if (index.heldBytes() + DiskIndex.chargedBytes(id) > share()) {
      return "%s is full: of its %s bytes, %s are pinned or being warmed; mount with a larger cache_size%s"
          .formatted(directory.root(), share(), index.heldBytes(), giveUp);
    }
    return diskIsFull();
  }

  /** What to throw for a write that has failed: a disk that is full is no fault. */
  IOException explain(BlockId id, IOException failure) {
    return isFull(id) ? new CacheFullException(diskIsFull()) : failure;
  }

  private String diskIsFull() {
    return "the disk of "
        + directory.root()
        + " is full up to its cache_free limit: free some space, or mount with a smaller cache_free";
  }
}

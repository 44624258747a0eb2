package io.curvefs.cache.disk;

import io.curvefs.cache.BlockId;
import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.TierRoom;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Computes this process's space and file limits for a cache directory, which other processes may
 * share and whose disk may be full. Thread-safe.
 */
final class DirectoryRoom {
  /**
   * Each process rescans after writing one part in this many of a limit, which bounds how much
   * another process can write unnoticed.
   */
  private static final int UNSEEN_PARTS = 64;

  /** Maximum number of other processes for which such a part is set aside. */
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
   * The largest size limit among current and recent processes, so that no process evicts data that
   * fits another's limit.
   */
  private volatile long bytesMax;

  /**
   * The largest size limit among current processes only; warmups cannot count on the limit of a
   * process that has exited.
   */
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

  /** Returns this process's configured size limit. */
  long ownBytesMax() {
    return ownBytesMax;
  }

  /** Updates the limits from the other processes that write to the directory. */
  void setOthers(Presence.Others now) {
    others = Math.min(now.count(), OTHERS_MAX);
    bytesMaxNow = Math.max(ownBytesMax, now.bytesMax());
    bytesMax = Math.max(ownBytesMax, now.bytesMaxLately());
  }

  /** Returns whether enough has been written to warrant a rescan for other processes' writes. */
  boolean isLookDue() {
    boolean due =
        unlookedBytes.get() > bytesMax / UNSEEN_PARTS
            || unlookedFiles.get() > ownFilesMax / UNSEEN_PARTS;
    if (!due || unlookedFiles.getAndSet(0) == 0) { // another thread will scan
      return false;
    }
    unlookedBytes.set(0);
    return true;
  }

  /** Records a write for {@link #isLookDue}. */
  void noteWritten(CacheUnit unit) {
    unlookedBytes.addAndGet(DiskIndex.chargedBytes(unit));
    unlookedFiles.addAndGet(DiskIndex.weight(unit));
  }

  /** Returns the current size limit. Space that is reserved but not yet written counts as used. */
  long limit() throws IOException {
    long taken = index.bytes() - directory.copies().missingBytes();
    return Math.min(share(), taken + spareBytes());
  }

  private long spareBytes() throws IOException {
    return hangs.call(freeSpace::spareBytes);
  }

  /** Returns the size limit minus the margin for other processes' unnoticed writes. */
  private long share() {
    return shareOf(bytesMax);
  }

  private long shareOf(long most) {
    return most - most / UNSEEN_PARTS * others;
  }

  /** Returns the current capacity and usage. */
  TierRoom room() throws IOException {
    return new TierRoom(
        Math.max(0, Math.min(limit(), shareOf(bytesMaxNow))), index.bytes(), index.heldBytes());
  }

  /** Returns the current limit on the number of files. */
  int filesMax() {
    return Math.max(1, ownFilesMax - (ownFilesMax / UNSEEN_PARTS + 1) * others);
  }

  /** Returns whether the disk lacks space for the unit, which does not count as a disk fault. */
  boolean isFull(CacheUnit id) {
    try {
      return spareBytes() < DiskIndex.chargedBytes(id);
    } catch (IOException e) {
      return false;
    }
  }

  /** Returns a message that explains why a block does not fit. */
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

  /**
   * Returns the exception to throw for a failed write; a full disk is not reported as a disk fault.
   */
  IOException explain(BlockId id, IOException failure) {
    return isFull(id) ? new CacheFullException(diskIsFull()) : failure;
  }

  private String diskIsFull() {
    return "the disk of "
        + directory.root()
        + " is full up to its cache_free limit: free some space, or mount with a smaller cache_free";
  }
}

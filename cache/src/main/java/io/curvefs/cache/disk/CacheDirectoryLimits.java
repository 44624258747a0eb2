package io.curvefs.cache.disk;

import io.curvefs.cache.CacheFullException;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.TierSpace;
import io.curvefs.cache.TierSpace.ShortDisk;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Computes this process's space and file limits for a cache directory, which other processes may
 * share and whose disk may be full. Thread-safe.
 */
final class CacheDirectoryLimits {
  /**
   * Each process rescans after writing one part in this many of a limit, which bounds how much
   * another process can write unnoticed.
   */
  private static final int RESCAN_DIVISOR = 64;

  /** Maximum number of other processes for which such a part is set aside. */
  private static final int OTHERS_MAX = 16;

  /** The most that {@code bin/mount.curvefs} adds to the heap limit for a block. */
  private static final int HEAP_BYTES_PER_BLOCK = 220;

  /** The least free space that a growing cache asks of {@link UnmountedCacheEvictor}. */
  private static final long GROWTH_BYTES_MIN = 1L << 30;

  private static final Logger log = LoggerFactory.getLogger(CacheDirectoryLimits.class);

  private final DiskTierOptions options;
  private final CacheDirectory directory;
  private final DiskCacheIndex index;
  private final DiskHangDetector hangDetector;
  private final DiskHeadroom freeSpace;
  private final long ownBytesMax;
  private final int ownFilesMax;

  private final AtomicLong bytesSinceScan = new AtomicLong();
  private final AtomicInteger filesSinceScan = new AtomicInteger();
  private volatile int otherProcesses;
  private volatile long lastRoomBytes = Long.MAX_VALUE;
  private volatile long lastRoomFiles = Long.MAX_VALUE;
  private volatile boolean warnedOfFileLimit;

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

  CacheDirectoryLimits(
      DiskTierOptions options,
      CacheDirectory directory,
      DiskCacheIndex index,
      DiskHangDetector hangDetector,
      DiskHeadroom freeSpace) {
    this.options = options;
    this.directory = directory;
    this.index = index;
    this.hangDetector = hangDetector;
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
  void setOthers(MountHeartbeatFile.PeerMounts now) {
    otherProcesses = Math.min(now.count(), OTHERS_MAX);
    bytesMaxNow = Math.max(ownBytesMax, now.bytesMax());
    bytesMax = Math.max(ownBytesMax, now.recentBytesMax());
  }

  /** Returns whether enough has been written to warrant a rescan for other processes' writes. */
  boolean isScanDue() {
    boolean due =
        bytesSinceScan.get() > bytesMax / RESCAN_DIVISOR
            || filesSinceScan.get() > ownFilesMax / RESCAN_DIVISOR;
    if (!due || filesSinceScan.getAndSet(0) == 0) { // another thread will scan
      return false;
    }
    bytesSinceScan.set(0);
    return true;
  }

  /** Records a write for {@link #isScanDue}. */
  void recordWrite(DiskCacheEntryId unit) {
    bytesSinceScan.addAndGet(DiskCacheIndex.chargedBytes(unit));
    filesSinceScan.addAndGet(DiskCacheIndex.weight(unit));
  }

  /** Returns the current size limit. Space that is reserved but not yet written counts as used. */
  long limit() throws IOException {
    long taken = index.bytes() - directory.copies().missingBytes();
    long room = taken + spareBytes();
    lastRoomBytes = room;
    return Math.min(share(), room);
  }

  /** Like {@link #limit}, with the free space that its last call found. */
  long lastKnownLimit() {
    return Math.max(0, Math.min(share(), lastRoomBytes));
  }

  /** Returns the size that the free space allowed at the last {@link #limit}; 0 before that. */
  long lastKnownRoom() {
    long room = lastRoomBytes;
    return room == Long.MAX_VALUE ? 0 : Math.max(0, room);
  }

  /** Returns the free space that is missing for the cache to grow during two rescan intervals. */
  long bytesLacking() throws IOException {
    long step = Math.max(GROWTH_BYTES_MIN, bytesMax / RESCAN_DIVISOR * 2);
    long growth = Math.max(0, Math.min(step, share() - index.bytes()));
    return growth + directory.copies().missingBytes() - spareBytes();
  }

  /** Like {@link #bytesLacking}, for inodes. */
  long inodesLacking() throws IOException {
    long step = (ownFilesMax / RESCAN_DIVISOR + 1) * 2L;
    return Math.max(0, Math.min(step, (long) filesMax() - index.files())) - spareInodes();
  }

  private long spareBytes() throws IOException {
    return hangDetector.call(freeSpace::spareBytes);
  }

  /** Returns the size limit minus the margin for other processes' unnoticed writes. */
  private long share() {
    return shareOf(bytesMax);
  }

  private long shareOf(long most) {
    return most - most / RESCAN_DIVISOR * otherProcesses;
  }

  TierSpace capacity() throws IOException {
    long limit = limit();
    long configured = shareOf(bytesMaxNow);
    List<ShortDisk> shortDisks =
        limit < configured
            ? List.of(new ShortDisk(directory.root().toString(), Math.max(0, spareBytes())))
            : List.of();
    return new TierSpace(
        Math.max(0, Math.min(limit, configured)), index.bytes(), index.heldBytes(), shortDisks);
  }

  /** Returns the current limit on the number of files, given the disk's free inodes. */
  int fileLimit() throws IOException {
    lastRoomFiles = (long) index.files() + spareInodes();
    return lastKnownFileLimit();
  }

  /** Like {@link #fileLimit}, with the free inodes that its last call found. */
  int lastKnownFileLimit() {
    return (int) Math.min(filesMax(), lastRoomFiles);
  }

  private int spareInodes() throws IOException {
    return hangDetector.call(freeSpace::spareInodes);
  }

  /** Returns the configured number of files minus the margin for other processes. */
  int filesMax() {
    return Math.max(1, ownFilesMax - (ownFilesMax / RESCAN_DIVISOR + 1) * otherProcesses);
  }

  /**
   * Warns, once, if the file limit is all but reached while over a quarter of the size is unused.
   */
  void warnIfFileLimitWastesSpace() {
    int files = index.files();
    long bytes = index.bytes();
    if (!warnedOfFileLimit
        && files >= filesMax() - filesMax() / 100
        && bytes < shareOf(ownBytesMax) / 4 * 3) {
      warnedOfFileLimit = true;
      log.warn("{} {}", directory.root(), fileLimitAdvice(options, bytes, files));
    }
  }

  /** Explains how to fill the cache with blocks like those of one of its directories. */
  static String fileLimitAdvice(DiskTierOptions options, long bytes, int files) {
    long needed =
        (int) Math.ceil((double) options.bytesMax() / (double) bytes * files); // saturates
    return ("has reached cache_files=%s at %s%% of cache_size: to use the rest, mount with"
            + " cache_files=%s, which takes up to %s MiB of memory")
        .formatted(
            options.filesMax(),
            100 * bytes / options.bytesMaxEach(),
            needed,
            ((needed * HEAP_BYTES_PER_BLOCK) >> 20) + 1);
  }

  /** Returns whether the disk lacks space for the unit, which does not count as a disk fault. */
  boolean isFull(DiskCacheEntryId id) {
    try {
      return spareBytes() < DiskCacheIndex.chargedBytes(id) || spareInodes() < 1;
    } catch (IOException e) {
      return false;
    }
  }

  /** Returns a message that explains why a block does not fit. */
  String fullMessage(SliceBlockId id) {
    String giveUp =
        ", wait for running warmups, or release some with 'curvefs warmup evict' or 'curvefs warmup unpin'";
    int filesMax = filesMax();
    if (index.heldFiles() >= filesMax) {
      return "%s is full: all of its %s files are pinned or being warmed; mount with a larger cache_files%s"
          .formatted(directory.root(), filesMax, giveUp);
    }
    if (index.heldBytes() + DiskCacheIndex.chargedBytes(id) > share()) {
      return "%s is full: of its %s bytes, %s are pinned or being warmed; mount with a larger cache_size%s"
          .formatted(directory.root(), share(), index.heldBytes(), giveUp);
    }
    return diskFullMessage();
  }

  /**
   * Returns the exception to throw for a failed write; a full disk is not reported as a disk fault.
   */
  IOException translateWriteFailure(SliceBlockId id, IOException failure) {
    return isFull(id) ? new CacheFullException(diskFullMessage()) : failure;
  }

  private String diskFullMessage() {
    return "the disk of "
        + directory.root()
        + " is full up to its cache_free limit: free some space or inodes, or mount with a smaller cache_free";
  }
}

package io.curvefs.cache.tier;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.ReadPattern;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * Decides whether a read fetches a range or the whole block, from the reader's pattern, the state
 * of the tiers and the block's recent misses. Does no I/O of its own. Thread-safe.
 *
 * <p>Readers also fetch a whole block that a warmup is about to fetch, or it would be downloaded
 * twice. Small reads are exempt, and so are warmups with a bandwidth limit, because readers are not
 * throttled.
 */
final class ReadPolicy {
  /** Blocks up to this size are always fetched whole. */
  private static final int SMALL_BLOCK_BYTES = 256 << 10;

  /** Reading a block from disk in ranges of this size costs no more than reading it whole. */
  private static final int LARGE_BYTES = 64 << 10;

  private static final int COUNTED_MAX = 4096;

  private static final int STREAMED_MAX = 16_384;

  /** Entries expire, because a warmup may never reach a block that it announced. */
  private static final Duration EXPIRY = Duration.ofMinutes(1);

  private static final Duration DISK_RETRY = Duration.ofSeconds(10);

  /** The state of the tiers, queried only when a decision depends on it. Thread-safe. */
  interface TierState {
    boolean hasDisk();

    /** Costs a system call. */
    boolean isOnDisk(SliceBlockId id);

    /** Costs no system call, but does not see the recent changes of other processes. */
    boolean wasOnDisk(SliceBlockId id);

    /** Whether the block has space in the read-ahead buffer. */
    boolean isReserved(SliceBlockId id);

    /** Reserves space in the read-ahead buffer, unless the buffer or the page pool is full. */
    boolean tryReserve(SliceBlockId id);

    /** Whether a load without a reservation would leave pages for cache hits. */
    boolean hasPlentyOfPages(SliceBlockId id);
  }

  /** What to fetch after a miss in memory. */
  enum Fetch {
    /** The whole block, into memory. */
    BLOCK,

    /** The range if the block is on disk; otherwise the whole block, into the disk cache only. */
    BLOCK_TO_DISK,

    /** The range, from the fastest tier that has it. */
    RANGE
  }

  private final TierState tiers;
  private final LongSupplier nanoTime;
  private final Cache<SliceBlockId, Integer> missedBytes;

  /** Blocks that a stream began to read in ranges. Loading one would fetch those bytes twice. */
  private final Cache<SliceBlockId, Boolean> streamedInRanges;

  /** After the disk cache has rejected a block, streams load none into it until this time. */
  private volatile long diskRejectsUntil;

  ReadPolicy(TierState tiers, LongSupplier nanoTime) {
    this.tiers = tiers;
    this.nanoTime = nanoTime;
    this.diskRejectsUntil = nanoTime.getAsLong();
    this.missedBytes =
        Caffeine.newBuilder()
            .maximumSize(COUNTED_MAX)
            .expireAfterWrite(EXPIRY)
            .ticker(nanoTime::getAsLong)
            .executor(Runnable::run)
            .build();
    this.streamedInRanges =
        Caffeine.newBuilder()
            .maximumSize(STREAMED_MAX)
            .expireAfterAccess(EXPIRY)
            .ticker(nanoTime::getAsLong)
            .executor(Runnable::run)
            .build();
  }

  ReadMode modeFor(SliceBlockId id, ReadPattern pattern) {
    if (id.length() <= SMALL_BLOCK_BYTES) {
      return ReadMode.WHOLE;
    }
    if (isWorthStreaming(id, pattern)) {
      return ReadMode.STREAM;
    }
    return pattern == ReadPattern.SHORT_RUN && isShort(id) ? ReadMode.WHOLE : ReadMode.RANGE;
  }

  /** A run through a short block on disk reads all of it at once, to open its file only once. */
  private static boolean isShort(SliceBlockId id) {
    return id.length() < FileContentVersionId.BYTES_MIN;
  }

  /** A short run may be a single record, and a block on disk is as cheap to read in ranges. */
  boolean isWorthStreaming(SliceBlockId id, ReadPattern pattern) {
    return switch (pattern) {
      case RANDOM -> false;
      case SHORT_RUN -> !(isShort(id) && tiers.wasOnDisk(id)) && !tiers.isOnDisk(id);
      case LONG_RUN -> true;
    };
  }

  boolean mayLoadForStream(SliceBlockId id) {
    return streamedInRanges.getIfPresent(id) == null;
  }

  /**
   * Whether the range is read from disk if possible, and counts as a miss only otherwise. A block
   * that one read takes whole need not stay in memory, because the kernel's page cache keeps it.
   */
  boolean triesDiskFirst(ReadMode mode, SliceBlockId id, int length) {
    return length >= LARGE_BYTES
        && switch (mode) {
          case RANGE -> true;
          case WHOLE -> length == id.length() && tiers.wasOnDisk(id) && !tiers.isReserved(id);
          case STREAM -> false;
        };
  }

  /**
   * Records a read of a block that is neither in memory nor being loaded, and decides what to
   * fetch.
   */
  Fetch onMiss(ReadMode mode, SliceBlockId id, int length) {
    return switch (mode) {
      case WHOLE -> Fetch.BLOCK;
      case STREAM -> onStreamMiss(id);
      case RANGE -> onRangeMiss(id, length);
    };
  }

  private Fetch onStreamMiss(SliceBlockId id) {
    boolean mayLoad = mayLoadForStream(id);
    if (tiers.isReserved(id) || (mayLoad && tiers.tryReserve(id))) {
      return Fetch.BLOCK;
    }
    streamedInRanges.put(id, true);
    boolean diskAccepts = tiers.hasDisk() && nanoTime.getAsLong() - diskRejectsUntil >= 0;
    return mayLoad && diskAccepts && tiers.hasPlentyOfPages(id) ? Fetch.BLOCK_TO_DISK : Fetch.RANGE;
  }

  /** Loads a block once its misses amount to more than half of it. */
  private Fetch onRangeMiss(SliceBlockId id, int length) {
    // A block that the disk cache will keep is loaded at its 33rd miss at the latest.
    boolean countsAsLarge =
        length < LARGE_BYTES
            && tiers.hasDisk()
            && !tiers.isOnDisk(id)
            && id.length() == SliceBlockId.BYTES_MAX;
    int missed = countMissed(id, countsAsLarge ? LARGE_BYTES : length);
    return missed > id.length() / 2 && tiers.hasPlentyOfPages(id) ? Fetch.BLOCK : Fetch.RANGE;
  }

  /** Counts bytes towards loading a block, and returns the total. */
  @CanIgnoreReturnValue
  int countMissed(SliceBlockId id, int length) {
    return missedBytes
        .asMap()
        .merge(id, length, (before, more) -> Math.min(before + more, id.length()));
  }

  /** A warmup will load the block, so a single large range makes it worth loading now. */
  void expect(SliceBlockId id) {
    int almostHalf = id.length() / 2 - LARGE_BYTES + 1;
    if (almostHalf > 0) {
      missedBytes.put(id, almostHalf);
    }
  }

  void resetMisses(SliceBlockId id) {
    missedBytes.invalidate(id);
  }

  void clear() {
    missedBytes.invalidateAll();
    streamedInRanges.invalidateAll();
  }

  void onDiskRejected() {
    diskRejectsUntil = nanoTime.getAsLong() + DISK_RETRY.toNanos();
  }
}

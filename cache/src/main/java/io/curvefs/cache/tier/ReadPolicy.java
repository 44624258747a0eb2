package io.curvefs.cache.tier;

import com.github.benmanes.caffeine.cache.Cache;
import com.github.benmanes.caffeine.cache.Caffeine;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.readahead.ReadPattern;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Decides whether a read fetches a range or the whole block, from the reader's pattern, the state
 * of the tiers and the block's misses. Does no I/O of its own and has no clock. Thread-safe.
 *
 * <p>Random reads load a block once its ranges have cost more than half of it, if a tier would keep
 * it. An epoch of any duration thus fills the disk cache, and transfers at most 1.5 times its data.
 * Memory admits every block, so its misses are counted only for about as many blocks as it holds.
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

  /** Requests have a cost too, so this many misses count as half a block for the disk cache. */
  private static final int RANGES_MAX = 32;

  private static final int STREAMED_MAX = 16_384;
  private static final int ANNOUNCED_MAX = 4096;

  /** The state of the tiers, queried only when a decision depends on it. Thread-safe. */
  interface TierState {
    /** The capacity of the memory cache. */
    long memoryBytes();

    /** How many blocks the disk cache may hold; 0 if there is none. */
    long diskBlocks();

    /** Whether the disk cache would keep the block if it were loaded now. */
    boolean wouldAdmitToDisk(SliceBlockId id);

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
  private final MissCounts memoryMisses;
  private final MissCounts diskMisses;

  /**
   * Blocks that a stream is reading in ranges, until it releases them. Loading one would fetch
   * those bytes twice.
   */
  private final Cache<SliceBlockId, Boolean> streamedInRanges =
      Caffeine.newBuilder().maximumSize(STREAMED_MAX).executor(Runnable::run).build();

  /** The next blocks of warmups, which bypass admission. A stale entry costs one load. */
  private final Map<SliceBlockId, Boolean> announced =
      Collections.synchronizedMap(
          new LinkedHashMap<>() {
            @Override
            protected boolean removeEldestEntry(Map.Entry<SliceBlockId, Boolean> eldest) {
              return size() > ANNOUNCED_MAX;
            }
          });

  ReadPolicy(TierState tiers) {
    this.tiers = tiers;
    this.memoryMisses = new MissCounts(() -> tiers.memoryBytes() / SliceBlockId.BYTES_MAX);
    this.diskMisses = new MissCounts(tiers::diskBlocks);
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
    return mayLoad && tiers.hasPlentyOfPages(id) && tiers.wouldAdmitToDisk(id)
        ? Fetch.BLOCK_TO_DISK
        : Fetch.RANGE;
  }

  private Fetch onRangeMiss(SliceBlockId id, int length) {
    int half = id.length() / 2;
    boolean isWorthLoading =
        memoryMisses.add(id, length) > half || (length >= LARGE_BYTES && announced.containsKey(id));
    if (!tiers.wasOnDisk(id) && diskMisses.add(id, Math.max(length, half / RANGES_MAX)) > half) {
      if (tiers.wouldAdmitToDisk(id) && !tiers.isOnDisk(id)) {
        isWorthLoading = true;
      } else {
        diskMisses.remove(id); // so that a full disk is not asked at every miss
      }
    }
    return isWorthLoading && tiers.hasPlentyOfPages(id) ? Fetch.BLOCK : Fetch.RANGE;
  }

  /**
   * Whether a range that memcached lacks is the one that loads its block for all hosts.
   *
   * <p>Where many hosts divide an epoch, none of them misses a block often, but exactly one reads
   * any given byte. The hash chooses that byte, so sparse reads of any stride download twice their
   * size on average. It is in the middle half of the block, away from headers and footers.
   */
  static boolean loadsForAllHosts(SliceBlockId id, int offset, int length) {
    int chosen = id.length() / 4 + Math.floorMod(id.mixedHash(), (id.length() + 1) / 2);
    return offset <= chosen && chosen < offset + length;
  }

  /** An extended range takes pages while it waits for the store, and must leave some for hits. */
  boolean mayExtendRange(SliceBlockId id) {
    return tiers.hasPlentyOfPages(id);
  }

  /** Counts bytes that were transferred in addition to a missed range. */
  void countMissed(SliceBlockId id, int length) {
    memoryMisses.add(id, length);
    diskMisses.add(id, length);
  }

  /** A warmup will load the block, so a single large range makes it worth loading now. */
  void expect(SliceBlockId id) {
    if (id.length() > SMALL_BLOCK_BYTES) {
      announced.put(id, true);
    }
  }

  void resetMisses(SliceBlockId id) {
    announced.remove(id);
    memoryMisses.remove(id);
    diskMisses.remove(id);
  }

  void clear() {
    announced.clear();
    memoryMisses.clear();
    diskMisses.clear();
    streamedInRanges.invalidateAll();
  }

  /** The block's stream has passed it or ended. */
  void onReleased(SliceBlockId id) {
    streamedInRanges.invalidate(id);
  }
}

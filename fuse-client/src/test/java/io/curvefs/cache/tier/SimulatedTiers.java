package io.curvefs.cache.tier;

import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SimulatedTraffic;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.disk.SimulatedDisk;
import io.curvefs.cache.memcached.SimulatedMemcachedTier;
import io.curvefs.cache.readahead.ReadPattern;
import io.curvefs.client.mount.options.MemoryBudget;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * One host's tiers without data. Moves blocks as {@link TieredBlockCache} and {@link
 * LocalCacheMissLoader} do, and leaves each decision to the real {@link ReadPolicy}. Transfers take
 * no time here; {@link SimulatedBlockCache} adds it.
 */
public final class SimulatedTiers implements ReadPolicy.TierState {
  final MemoryBudget budget;
  final SimulatedMemory memory;
  final ReadPolicy policy;
  final SimulatedTraffic traffic;
  private final @Nullable SimulatedDisk disk;
  private final @Nullable SimulatedMemcachedTier memcached;

  /** The latest range that was longer than its read. One is enough for a single reader. */
  private @Nullable KeptRange kept;

  private record KeptRange(SliceBlockId id, int start, int end) {
    boolean has(SliceBlockId block, int offset, int length) {
      return id.equals(block) && start <= offset && offset + length <= end;
    }
  }

  public SimulatedTiers(
      MemoryBudget budget,
      @Nullable SimulatedDisk disk,
      @Nullable SimulatedMemcachedTier memcached,
      SimulatedTraffic traffic) {
    this.budget = budget;
    this.memory = new SimulatedMemory(budget);
    this.disk = disk;
    this.memcached = memcached;
    this.traffic = traffic;
    this.policy = new ReadPolicy(this);
  }

  public SimulatedDisk disk() {
    return Objects.requireNonNull(disk, "this host has no disk cache");
  }

  public void read(ReadPattern pattern, SliceBlockId id, int offset, int length)
      throws IOException {
    read(policy.modeFor(id, pattern), id, offset, length, 0);
  }

  void read(ReadMode mode, SliceBlockId id, int offset, int length, int extraBytes)
      throws IOException {
    long requests = traffic.storeRequests;
    boolean isKept = mode == ReadMode.RANGE && kept != null && kept.has(id, offset, length);
    if (!isKept && memory.arrivalNanos(id) == null) {
      readLowerTiers(mode, id, offset, length, extraBytes);
    }
    memory.recordConsumed(id, length);
    traffic.reads++;
    traffic.readBytes += length;
    traffic.misses += traffic.storeRequests - requests;
  }

  private void readLowerTiers(
      ReadMode mode, SliceBlockId id, int offset, int length, int extraBytes) throws IOException {
    boolean diskFirst = policy.triesDiskFirst(mode, id, length);
    if (diskFirst && readDisk(id)) {
      return;
    }
    switch (policy.onMiss(mode, id, length)) {
      case BLOCK -> load(id);
      case BLOCK_TO_DISK -> loadThroughDisk(id);
      case RANGE -> {
        if (diskFirst || !readDisk(id)) {
          loadRange(id, offset, length, extraBytes);
        }
      }
    }
  }

  void load(SliceBlockId id) throws IOException {
    loadThroughDisk(id);
    policy.resetMisses(id);
    memory.put(id, 0);
  }

  private void loadThroughDisk(SliceBlockId id) throws IOException {
    if (readDisk(id)) {
      return;
    }
    if (readMemcached(id, 0, id.length()) == 0) {
      traffic.countDownload(id.length());
      if (memcached != null) {
        memcached.offer(id);
      }
    }
    if (disk != null) {
      disk.offer(id);
    }
  }

  private void loadRange(SliceBlockId id, int offset, int length, int extraBytes)
      throws IOException {
    int extended = Math.min(length + extraBytes, id.length() - offset);
    int transferred = readMemcached(id, offset, length);
    if (transferred > 0) {
      policy.countMissed(id, transferred - length);
      int start = SimulatedMemcachedTier.partStart(offset);
      kept = new KeptRange(id, start, start + transferred);
    } else if (memcached != null
        && ReadPolicy.loadsForAllHosts(id, offset, extended)
        && memcached.wouldStore(id)) {
      load(id);
    } else {
      traffic.countDownload(extended);
      if (extended > length) {
        policy.countMissed(id, extended - length);
        kept = new KeptRange(id, offset, offset + extended);
      }
    }
  }

  private boolean readDisk(SliceBlockId id) {
    return disk != null && disk.read(id);
  }

  private int readMemcached(SliceBlockId id, int offset, int length) throws IOException {
    int transferred = memcached == null ? 0 : memcached.read(id, offset, length);
    traffic.memcachedBytes += transferred;
    return transferred;
  }

  @Override
  public long memoryBytes() {
    return budget.cacheBytes();
  }

  @Override
  public long diskBlocks() {
    return disk == null ? 0 : disk.filesMax();
  }

  @Override
  public boolean wouldAdmitToDisk(SliceBlockId id) {
    return disk != null && disk.wouldAdmit(id);
  }

  @Override
  public boolean isOnDisk(SliceBlockId id) {
    return disk != null && disk.contains(id);
  }

  @Override
  public boolean wasOnDisk(SliceBlockId id) {
    return isOnDisk(id);
  }

  @Override
  public boolean isReserved(SliceBlockId id) {
    return memory.isReserved(id);
  }

  @Override
  public boolean tryReserve(SliceBlockId id) {
    return memory.tryReserve(id);
  }

  @Override
  public boolean hasPlentyOfPages(SliceBlockId id) {
    return true;
  }
}

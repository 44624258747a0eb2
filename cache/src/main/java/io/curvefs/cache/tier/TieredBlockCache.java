package io.curvefs.cache.tier;

import static java.util.stream.Collectors.toSet;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.BlockCache;
import io.curvefs.cache.BlockId;
import io.curvefs.cache.BlockSource;
import io.curvefs.cache.CacheStatistics;
import io.curvefs.cache.CacheTier;
import io.curvefs.cache.CacheUnit;
import io.curvefs.cache.Hold;
import io.curvefs.cache.LastingTiers;
import io.curvefs.cache.LocalCopy;
import io.curvefs.cache.TierRoom;
import io.curvefs.cache.TierStatistics;
import io.curvefs.cache.WholeFile;
import io.curvefs.cache.disk.DiskTier;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.memory.MemoryTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/** Memory, then disk and memcached as far as they exist, then the source. */
public final class TieredBlockCache implements BlockCache, LastingTiers {
  private static final Duration DISK_RETRY = Duration.ofSeconds(10);

  private final PagePool pool;
  private final MemoryTier memory;
  private final @Nullable DiskTier disk;
  private final @Nullable MemcachedTier memcached;
  private final BlockSource source;
  private final TieredOptions options;
  private final SingleFlight flights;
  private final LoadScheduler scheduler;
  private final Prefetcher prefetcher;
  private final PartialReads partialReads = new PartialReads();

  /** Until then streams do not load blocks for the disk cache, which has rejected one. */
  private volatile long diskRejectsUntil = System.nanoTime();

  /** What warmups have loaded and not yet stored; who has put it here holds the reference. */
  private final ConcurrentMap<BlockId, PagedBytes> beingStored = new ConcurrentHashMap<>();

  private final LongAdder sourceLoads = new LongAdder();
  private final LongAdder sourceBytes = new LongAdder();
  private final LongAdder prefetchesIssued = new LongAdder();

  /**
   * @param pool where the pages of what is loaded come from
   * @param memory closed with this cache
   * @param disk closed with this cache; null for none
   * @param memcached closed with this cache; null for none
   */
  public TieredBlockCache(
      PagePool pool,
      MemoryTier memory,
      @Nullable DiskTier disk,
      @Nullable MemcachedTier memcached,
      BlockSource source,
      TieredOptions options) {
    this.pool = pool;
    this.memory = memory;
    this.disk = disk;
    this.memcached = memcached;
    this.source = source;
    this.options = options;
    this.flights = new SingleFlight(thread -> disk != null && disk.isStuck(thread));
    this.scheduler = new LoadScheduler(options.prefetchThreads());
    this.prefetcher =
        new Prefetcher(
            scheduler,
            options.prefetchThreads() + options.prefetchQueueMax(),
            this::fetchAhead,
            Prefetcher.STOP_MAX);
  }

  @Override
  public PagedBytes read(BlockId id, int bytesWanted) throws IOException {
    PagedBytes content = memory.read(id, bytesWanted);
    return content != null ? content : loadOrJoin(id, bytesWanted);
  }

  @Override
  public boolean isOnDisk(BlockId id) {
    return disk != null && disk.contains(id);
  }

  @Override
  public void readRange(BlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    if (copy(memory.read(id, length), offset, dst) || copy(findInFlight(id, length), offset, dst)) {
      return;
    }
    // Many large pieces cost a disk no more than the block as a whole.
    boolean large = length >= PartialReads.LARGE_BYTES;
    if (large && readRangeFromDisk(id, offset, dst)) {
      return;
    }
    boolean fillsDisk = disk != null && (large || !disk.contains(id));
    if (partialReads.isWorthLoading(id, length, fillsDisk) && hasPlentyOfPages(id)) {
      copy(loadOrJoin(id, length), offset, dst);
    } else if (large || !readRangeFromDisk(id, offset, dst)) {
      loadRange(id, offset, dst);
    }
  }

  @Override
  public @Nullable PagedRange borrow(BlockId id, int offset, int length) {
    PagedBytes content = memory.contains(id) ? memory.read(id, length) : null;
    return content == null ? null : new PagedRange(content, offset, length);
  }

  @Override
  public boolean isInMemory(BlockId id) {
    return memory.contains(id);
  }

  @Override
  public void readSequential(BlockId id, int offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    Objects.checkFromIndexSize(offset, length, id.length());
    if (copy(memory.read(id, length), offset, dst) || copy(findInFlight(id, length), offset, dst)) {
      return;
    }
    boolean begunInRanges = partialReads.isStreamedInRanges(id);
    if (memory.isReserved(id) || (!begunInRanges && hasSparePages(id) && memory.reserveAhead(id))) {
      copy(loadOrJoin(id, length), offset, dst);
      return;
    }
    partialReads.streamInRanges(id);
    if (!readRangeFromDisk(id, offset, dst)
        && (begunInRanges || !copy(loadThroughDisk(id), offset, dst))) {
      loadRange(id, offset, dst);
    }
  }

  /** Copies and releases the content, if there is any. */
  @CanIgnoreReturnValue
  private static boolean copy(@Nullable PagedBytes content, int offset, ByteBuffer dst) {
    if (content == null) {
      return false;
    }
    try {
      content.copyTo(offset, dst, dst.remaining());
      return true;
    } finally {
      content.release();
    }
  }

  /** Waits for a block that another thread is loading; null if none is. */
  private @Nullable PagedBytes findInFlight(BlockId id, int bytesWanted) throws IOException {
    PagedBytes content = findBeingStored(id);
    return content == null && flights.isLoading(id) ? loadOrJoin(id, bytesWanted) : content;
  }

  /** Loads without a reservation leave pages for cache hits, which must not wait for the store. */
  private boolean hasPlentyOfPages(BlockId id) {
    return pool.shortage() == 0
        && pool.available() - pool.capacity() / 16 >= PagePool.pagesFor(id.length());
  }

  private boolean hasSparePages(BlockId id) {
    return pool.shortage() == 0 && pool.available() >= PagePool.pagesFor(id.length());
  }

  /** For a stream that gets no memory: the disk cache holds its block instead, if it can. */
  private @Nullable PagedBytes loadThroughDisk(BlockId id) throws IOException {
    DiskTier to = disk;
    if (to == null || diskRejectsUntil - System.nanoTime() > 0 || !hasPlentyOfPages(id)) {
      return null;
    }
    return flights.load(
        id,
        () -> {
          PagedBytes content = loadFromAfar(id);
          if (!to.write(id, content)) {
            diskRejectsUntil = System.nanoTime() + DISK_RETRY.toNanos();
          }
          return content;
        });
  }

  private boolean readRangeFromDisk(BlockId id, int offset, ByteBuffer dst) throws IOException {
    return disk != null && disk.readRange(id, offset, dst);
  }

  private boolean readRangeFromMemcached(BlockId id, int offset, ByteBuffer dst)
      throws IOException {
    int length = dst.remaining();
    int travelled = memcached == null ? 0 : memcached.readRange(id, offset, dst);
    if (travelled > length) {
      partialReads.count(id, travelled - length); // what travels is what counts
    }
    return travelled > 0;
  }

  /** From memcached, else from the source. */
  private void loadRange(BlockId id, int offset, ByteBuffer dst) throws IOException {
    if (readRangeFromMemcached(id, offset, dst)) {
      return;
    }
    int length = dst.remaining();
    ByteBuffer into = dst.duplicate();
    source.load(id, offset, length, List.of(into));
    if (into.hasRemaining()) {
      throw new IOException("only part of " + length + " bytes of block " + id + " was read");
    }
    dst.position(dst.limit());
    countLoad(length);
  }

  private PagedBytes loadOrJoin(BlockId id, int bytesWanted) throws IOException {
    PagedBytes content = flights.load(id, () -> load(id));
    memory.consumed(id, bytesWanted);
    return content;
  }

  /** From the tiers below, else from the source; for one thread per block at a time. */
  private PagedBytes load(BlockId id) throws IOException {
    PagedBytes content = memory.find(id); // a load that ended just before this one began
    if (content == null) {
      content = loadFromBelow(id);
      partialReads.forget(id);
    }
    memory.put(id, content); // also if it is cached: its reservation is waiting for it
    return content;
  }

  private PagedBytes loadFromBelow(BlockId id) throws IOException {
    PagedBytes content = findBeingStored(id);
    if (content == null && disk != null) {
      content = disk.read(id);
    }
    if (content == null) {
      content = loadFromAfar(id);
      if (disk != null) {
        disk.offer(id, content);
      }
    }
    return content;
  }

  /** From memcached, else from the source. */
  private PagedBytes loadFromAfar(BlockId id) throws IOException {
    PagedBytes content = memcached == null ? null : memcached.read(id);
    if (content == null) {
      content = loadFromSource(id);
      if (memcached != null && options.loadedToMemcached()) {
        memcached.offer(id, content);
      }
    }
    return content;
  }

  private PagedBytes loadFromSource(BlockId id) throws IOException {
    PagedBytes content =
        PagedBytes.fill(
            pool,
            id.length(),
            options.pageWaitMax(),
            into -> {
              long began = System.nanoTime();
              source.load(id, 0, id.length(), into);
              scheduler.measured(id, began, System.nanoTime());
            });
    countLoad(id.length());
    return content;
  }

  private void countLoad(int bytes) {
    sourceLoads.increment();
    sourceBytes.add(bytes);
  }

  @Override
  public void prefetch(BlockId id) {
    if (memory.contains(id) || flights.isLoading(id) || partialReads.isStreamedInRanges(id)) {
      return;
    }
    if (!hasSparePages(id) || !memory.reserveAhead(id)) {
      prefetcher.countDropped();
    } else if (!prefetcher.submit(id)) {
      prefetcher.countDropped();
      memory.releaseAhead(id);
    }
  }

  private void fetchAhead(BlockId id) {
    if (!memory.isReserved(id) || memory.contains(id) || flights.isLoading(id)) {
      return; // released while it was queued, or its reader was faster
    }
    prefetchesIssued.increment();
    try {
      flights.load(id, () -> load(id)).release();
    } catch (IOException e) {
      memory.releaseAhead(id); // the reader retries, and gets the error
    }
  }

  @Override
  public void release(BlockId id) {
    memory.releaseAhead(id);
  }

  @Override
  public void renew(Collection<BlockId> ids) {
    memory.renewAhead(ids);
  }

  @Override
  public void expire() {
    memory.expireAhead();
  }

  @Override
  public long aheadBytesMax() {
    return memory.aheadBytesMax();
  }

  /** As much can wait for its reader as is in flight. */
  @Override
  public long usefulAheadBytes() {
    return 2 * scheduler.windowBytes();
  }

  @Override
  public boolean keepWhole(WholeFile file, long offset, List<BlockId> blocks) {
    if (disk == null || !disk.keepWhole(file, offset, blocks, false)) {
      return false;
    }
    try {
      disk.moveIn(blocks);
    } catch (IOException e) {
      // They are served from where they are, and moved with the next open.
    }
    return true;
  }

  @Override
  public @Nullable LocalCopy localCopy(CacheUnit unit) {
    Path plain = disk == null ? null : disk.plain(unit);
    return plain == null ? null : new LocalCopy(plain, unit.bytes());
  }

  @Override
  public void offer(BlockId id, PagedBytes content) {
    if (content.length() != id.length()) {
      throw new IllegalArgumentException(content.length() + " bytes offered as block " + id);
    }
    if (options.writtenToMemory()) {
      memory.put(id, content);
    }
    if (options.writtenToDisk() && disk != null) {
      disk.offer(id, content);
    }
    if (options.writtenToMemcached() && memcached != null) {
      memcached.offer(id, content);
    }
  }

  // ---- for warmups ----

  @Override
  public boolean exists(CacheTier tier) {
    return switch (tier) {
      case DISK -> disk != null;
      case MEMCACHED -> memcached != null && memcached.isOn();
    };
  }

  private DiskTier disk() throws IOException {
    if (disk == null) {
      throw new IOException("this mount has no disk cache: mount with cache_size above 0");
    }
    return disk;
  }

  private MemcachedTier memcached() throws IOException {
    if (memcached == null) {
      throw new IOException("this mount uses no memcached servers");
    }
    return memcached;
  }

  @Override
  public void warmWhole(WholeFile file, long offset, List<BlockId> blocks) {
    if (disk != null && options.wholeFiles()) {
      disk.keepWhole(file, offset, blocks, true);
    }
  }

  @Override
  public void expect(Collection<BlockId> ids) {
    ids.forEach(partialReads::expect);
  }

  @Override
  public int warm(BlockId id, CacheTier tier, Hold hold) throws IOException {
    if (tier == CacheTier.MEMCACHED && memcached().contains(id)) {
      found(id, tier, hold);
      return 0;
    }
    return bring(id, tier, hold);
  }

  @Override
  public void found(BlockId id, CacheTier tier, Hold hold) {
    if (tier == CacheTier.MEMCACHED && memcached != null) {
      memcached.found(id, hold.job());
    }
  }

  @Override
  public int bring(BlockId id, CacheTier tier, Hold hold) throws IOException {
    return switch (tier) {
      case DISK -> bringToDisk(disk(), id, hold);
      case MEMCACHED -> bringToMemcached(memcached(), id, hold.job());
    };
  }

  private int bringToDisk(DiskTier to, BlockId id, Hold hold) throws IOException {
    partialReads.forget(id); // no longer expected: pieces come from the disk
    if (to.hold(id, hold)) { // tells what is there, at no cost
      return 0;
    }
    to.requireRoom(id); // else the object store would be asked in vain
    loadAndStore(id, () -> loadFromAfar(id), content -> to.store(id, content, hold));
    return id.length();
  }

  /** Memcached servers cannot hold a block: they evict what was used longest ago. */
  private int bringToMemcached(MemcachedTier to, BlockId id, int job) throws IOException {
    to.requireRoom(id, job); // else the object store would be asked in vain
    loadAndStore(id, () -> loadForMemcached(id), content -> to.store(id, content, job));
    return id.length();
  }

  @FunctionalInterface
  private interface Storing {
    void store(PagedBytes content) throws IOException;
  }

  /**
   * Loads what is not in pages yet, and stores it; who asks for the block in between finds it here
   * and loads nothing.
   */
  private void loadAndStore(BlockId id, SingleFlight.Loader loader, Storing storing)
      throws IOException {
    PagedBytes content;
    scheduler.await(id);
    try {
      content =
          flights.load(
              id,
              () -> {
                PagedBytes found = findInPages(id);
                PagedBytes loaded = found != null ? found : loader.load();
                beingStored.put(id, loaded);
                return loaded;
              });
    } finally {
      scheduler.done(id);
    }
    try {
      storing.store(content);
    } finally {
      beingStored.remove(id, content);
      content.release();
    }
  }

  private @Nullable PagedBytes findBeingStored(BlockId id) {
    PagedBytes content = beingStored.get(id);
    return content != null && content.tryRetain() ? content : null;
  }

  /** In memory, or on its way to a tier. */
  private @Nullable PagedBytes findInPages(BlockId id) {
    PagedBytes content = memory.find(id);
    return content != null ? content : findBeingStored(id);
  }

  private PagedBytes loadForMemcached(BlockId id) throws IOException {
    PagedBytes content = disk == null ? null : disk.read(id);
    return content != null ? content : loadFromSource(id);
  }

  @Override
  public Set<BlockId> present(CacheTier tier, Collection<BlockId> ids) throws IOException {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::contains).collect(toSet());
      case MEMCACHED -> memcached == null ? Set.of() : memcached.present(ids);
    };
  }

  @Override
  public Set<BlockId> held(CacheTier tier, Collection<BlockId> ids) {
    return switch (tier) {
      case DISK -> disk == null ? Set.of() : ids.stream().filter(disk::isHeld).collect(toSet());
      case MEMCACHED -> Set.of();
    };
  }

  @Override
  public boolean evict(BlockId id, CacheTier tier) throws IOException {
    memory.forget(id);
    return switch (tier) {
      case DISK -> disk().evict(id);
      case MEMCACHED -> memcached().evict(id);
    };
  }

  @Override
  public void giveUp(BlockId id, CacheTier tier, int job) throws IOException {
    if (tier != CacheTier.DISK || !disk().keepsWithout(id, job)) {
      evict(id, tier);
    }
  }

  @Override
  public void release(int job) {
    if (disk != null) {
      disk.release(job);
    }
    if (memcached != null) {
      memcached.release(job);
    }
  }

  @Override
  public long unpinAll() throws IOException {
    return disk().unpinAll();
  }

  @Override
  public long generation(CacheTier tier) {
    return tier == CacheTier.MEMCACHED && memcached != null ? memcached.generation() : 0;
  }

  @Override
  public void recount(int job) {
    if (memcached != null) {
      memcached.release(job);
    }
  }

  @Override
  public TierRoom room(CacheTier tier) {
    return switch (tier) {
      case DISK -> disk == null ? TierRoom.NONE : disk.room();
      case MEMCACHED -> memcached == null ? TierRoom.NONE : memcached.room();
    };
  }

  @Override
  public long blocksMax(CacheTier tier) {
    return tier == CacheTier.DISK && disk != null ? disk.blocksMax() : Long.MAX_VALUE;
  }

  @Override
  public boolean isKnown(CacheTier tier) {
    return tier != CacheTier.DISK || disk == null || disk.isKnown();
  }

  @Override
  public boolean holdsWhole(WholeFile file) {
    return disk != null && disk.holdsWhole(file);
  }

  @Override
  public long blocksHeld(CacheTier tier) {
    return tier == CacheTier.DISK && disk != null ? disk.blocksHeld() : 0;
  }

  @Override
  public long blocksOf(CacheTier tier, long length, long bytes) {
    boolean keptWhole =
        tier == CacheTier.DISK
            && options.wholeFiles()
            && length >= WholeFile.BYTES_MIN
            && bytes == length;
    return keptWhole
        ? WholeFile.blocksOf(length)
        : LastingTiers.super.blocksOf(tier, length, bytes);
  }

  @Override
  public void dropMemory() {
    partialReads.clear();
    memory.clear();
  }

  @Override
  public void dropAll() throws IOException {
    dropMemory();
    if (disk != null) {
      disk.dropAll();
    }
  }

  @Override
  public CacheStatistics statistics() {
    return new CacheStatistics(
        memory.statistics(),
        disk == null ? TierStatistics.NONE : disk.statistics(),
        memcached == null ? TierStatistics.NONE : memcached.statistics(),
        sourceLoads.sum(),
        sourceBytes.sum(),
        prefetchesIssued.sum(),
        prefetcher.dropped());
  }

  @Override
  public void close() {
    prefetcher.close();
    memory.close();
    if (disk != null) {
      disk.close();
    }
    if (memcached != null) {
      memcached.close();
    }
  }
}

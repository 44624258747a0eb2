package io.curvefs.cache.tier;

import io.curvefs.cache.BlockCache;
import io.curvefs.cache.CacheStatistics;
import io.curvefs.cache.CachedPlainFile;
import io.curvefs.cache.DiskCacheEntryId;
import io.curvefs.cache.FileContentVersionId;
import io.curvefs.cache.ReadMode;
import io.curvefs.cache.SimulatedClock;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.cache.page.PagedBytesRange;
import io.curvefs.cache.readahead.ReadPattern;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.PriorityQueue;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Serves one reader from {@link SimulatedTiers}, and advances the clock while it waits for the
 * store. Prefetches share a fixed number of connections and are never cancelled.
 */
public final class SimulatedBlockCache implements BlockCache {
  private static final long LATENCY_NANOS = Duration.ofMillis(30).toNanos();

  /** 100 MB/s on each connection. */
  private static final long NANOS_PER_BYTE = 10;

  private static final int CONNECTIONS = 64;

  private final SimulatedTiers tiers;
  private final SimulatedClock clock;

  /** When each connection becomes free. */
  private final PriorityQueue<Long> connections =
      new PriorityQueue<>(Collections.nCopies(CONNECTIONS, 0L));

  private long lastPrefetchStartNanos;

  public SimulatedBlockCache(SimulatedTiers tiers, SimulatedClock clock) {
    this.tiers = tiers;
    this.clock = clock;
  }

  private static long downloadNanos(long bytes) {
    return bytes == 0 ? 0 : LATENCY_NANOS + bytes * NANOS_PER_BYTE;
  }

  @Override
  public ReadMode modeFor(SliceBlockId id, ReadPattern pattern) {
    return tiers.policy.modeFor(id, pattern);
  }

  @Override
  public boolean isWorthStreaming(SliceBlockId id, ReadPattern pattern) {
    return tiers.policy.isWorthStreaming(id, pattern);
  }

  @Override
  public void read(ReadMode mode, SliceBlockId id, int offset, ByteBuffer dst, int extraBytes)
      throws IOException {
    long began = clock.nanoTime();
    Long arrival = tiers.memory.arrivalNanos(id);
    if (arrival != null) { // a reader overtakes the queue of prefetches
      clock.waitUntil(Math.min(arrival, clock.nanoTime() + downloadNanos(id.length())));
      tiers.memory.put(id, clock.nanoTime());
    }
    long before = tiers.traffic.storeBytes;
    tiers.read(mode, id, offset, dst.remaining(), extraBytes);
    clock.advance(downloadNanos(tiers.traffic.storeBytes - before));
    tiers.traffic.storeWaits += clock.nanoTime() > began ? 1 : 0;
    dst.position(dst.limit());
  }

  @Override
  public PagedBytes read(SliceBlockId id) {
    throw notSimulated();
  }

  @Override
  public boolean isInMemory(SliceBlockId id) {
    Long arrival = tiers.memory.arrivalNanos(id);
    return arrival != null && arrival <= clock.nanoTime();
  }

  @Override
  public void prefetch(SliceBlockId id) {
    if (tiers.memory.arrivalNanos(id) != null
        || !tiers.policy.mayLoadForStream(id)
        || !tiers.tryReserve(id)) {
      return;
    }
    long before = tiers.traffic.storeBytes;
    try {
      tiers.load(id);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    lastPrefetchStartNanos = Math.max(clock.nanoTime(), connections.remove());
    long arrival = lastPrefetchStartNanos + downloadNanos(tiers.traffic.storeBytes - before);
    connections.add(arrival);
    tiers.memory.put(id, arrival);
  }

  @Override
  public void release(SliceBlockId id) {
    tiers.policy.onReleased(id);
    tiers.memory.release(id);
  }

  @Override
  public long readAheadCapacity() {
    return tiers.budget.readAheadBytes();
  }

  @Override
  public long usefulReadAheadBytes() {
    return 2L * CONNECTIONS * SliceBlockId.BYTES_MAX;
  }

  @Override
  public boolean hasPrefetchBacklog() {
    return lastPrefetchStartNanos > clock.nanoTime();
  }

  @Override
  public PagedBytesRange borrow(SliceBlockId id, int offset, int length) {
    throw notSimulated();
  }

  @Override
  public void renew(Collection<SliceBlockId> ids) {
    throw notSimulated();
  }

  @Override
  public void expire() {
    throw notSimulated();
  }

  @Override
  public boolean cacheWholeFile(FileContentVersionId file, long offset, List<SliceBlockId> blocks) {
    throw notSimulated();
  }

  @Override
  public CachedPlainFile localCopy(DiskCacheEntryId unit) {
    throw notSimulated();
  }

  @Override
  public void offer(SliceBlockId id, PagedBytes content) {
    throw notSimulated();
  }

  @Override
  public CompletableFuture<@Nullable Void> share(SliceBlockId id, List<ByteBuffer> content) {
    throw notSimulated();
  }

  @Override
  public void dropAll() {
    throw notSimulated();
  }

  @Override
  public void dropMemory() {
    throw notSimulated();
  }

  @Override
  public CacheStatistics statistics() {
    throw notSimulated();
  }

  @Override
  public void close() {}

  private static UnsupportedOperationException notSimulated() {
    return new UnsupportedOperationException("only reads and prefetches are simulated");
  }
}

package io.curvefs.cache.tier;

import io.curvefs.cache.CacheMissBlockLoader;
import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.DownloadLeases.NoLease;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.page.PagePool;
import io.curvefs.cache.page.PagedBytes;
import io.curvefs.runtime.metrics.ServiceTier;
import io.curvefs.runtime.metrics.TierTrace;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.atomic.LongAdder;
import org.jspecify.annotations.Nullable;

/** Loads what this host does not have: from memcached, else from the source. Thread-safe. */
final class LocalCacheMissLoader {
  private final PagePool pool;
  private final @Nullable MemcachedTier memcached;
  private final CacheMissBlockLoader source;
  private final TieredCacheOptions options;
  private final BackgroundFetchScheduler scheduler;
  private final ReadPolicy policy;
  private final LongAdder sourceLoads = new LongAdder();
  private final LongAdder sourceBytes = new LongAdder();

  LocalCacheMissLoader(
      PagePool pool,
      @Nullable MemcachedTier memcached,
      CacheMissBlockLoader source,
      TieredCacheOptions options,
      BackgroundFetchScheduler scheduler,
      ReadPolicy policy) {
    this.pool = pool;
    this.memcached = memcached;
    this.source = source;
    this.options = options;
    this.scheduler = scheduler;
    this.policy = policy;
  }

  private boolean readRangeFromMemcached(SliceBlockId id, int offset, ByteBuffer dst)
      throws IOException {
    int length = dst.remaining();
    int transferred = memcached == null ? 0 : memcached.readRange(id, offset, dst);
    if (transferred > length) {
      policy.countMissed(id, transferred - length); // what travels is what counts
    }
    return transferred > 0;
  }

  /** Reads a range from memcached, or else from the source. */
  void loadRange(SliceBlockId id, int offset, ByteBuffer dst) throws IOException {
    if (readRangeFromMemcached(id, offset, dst)
        || (awaitOtherHost(id) && readRangeFromMemcached(id, offset, dst))) {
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
    TierTrace.current().served(ServiceTier.STORE, length);
  }

  /** Returns whether another host was downloading the block and has finished. */
  private boolean awaitOtherHost(SliceBlockId id) throws IOException {
    return memcached != null
        && memcached.leases().observe(id) == NoLease.HELD_ELSEWHERE
        && memcached.leases().awaitRelease(id, System.nanoTime());
  }

  /** Loads a whole block from memcached, or else from the source. */
  PagedBytes loadFromRemote(SliceBlockId id) throws IOException {
    if (memcached == null) {
      return loadFromSource(id);
    }
    PagedBytes content = memcached.read(id);
    if (content != null) {
      return content;
    }
    try (CrossHostDownload download = new CrossHostDownload(id, memcached, scheduler)) {
      content = download.awaitOtherHosts(options.loadedToMemcached());
      if (content == null) {
        content = loadFromSource(id);
        if (options.loadedToMemcached()) {
          download.offer(content);
        }
      }
      return content;
    }
  }

  PagedBytes loadFromSource(SliceBlockId id) throws IOException {
    PagedBytes content =
        PagedBytes.fill(
            pool,
            id.length(),
            options.pageWaitMax(),
            into -> {
              long began = System.nanoTime();
              source.load(id, 0, id.length(), into);
              scheduler.recordLatency(id, began, System.nanoTime());
            });
    countLoad(id.length());
    content.setOrigin(ServiceTier.STORE);
    return content;
  }

  private void countLoad(int bytes) {
    sourceLoads.increment();
    sourceBytes.add(bytes);
  }

  long sourceLoads() {
    return sourceLoads.sum();
  }

  long sourceBytes() {
    return sourceBytes.sum();
  }
}

package io.curvefs.cache.tier;

import io.curvefs.cache.SliceBlockId;
import io.curvefs.cache.memcached.DownloadLeases.Claim;
import io.curvefs.cache.memcached.DownloadLeases.Lease;
import io.curvefs.cache.memcached.DownloadLeases.NoLease;
import io.curvefs.cache.memcached.MemcachedAdmission.Source;
import io.curvefs.cache.memcached.MemcachedTier;
import io.curvefs.cache.page.PagedBytes;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/**
 * Coordinates one load of a block that memcached lacks with the other hosts: either one of them
 * delivers the block, or this host downloads it. Closing releases the lease. Used by one thread.
 */
final class CrossHostDownload implements AutoCloseable {
  /** The first holder and its successor. If both fail, the others must not fail one by one. */
  private static final int HOLDERS_MAX = 2;

  private final SliceBlockId id;
  private final MemcachedTier memcached;
  private final BackgroundFetchScheduler scheduler;
  private final TieredCacheOptions options;
  private @Nullable Lease lease;
  private boolean delivered;

  CrossHostDownload(
      SliceBlockId id,
      MemcachedTier memcached,
      BackgroundFetchScheduler scheduler,
      TieredCacheOptions options) {
    this.id = id;
    this.memcached = memcached;
    this.scheduler = scheduler;
    this.options = options;
  }

  /**
   * Returns the block if another host has put it into memcached, or null if the caller has to
   * download it.
   *
   * @param willStore whether the caller would store the block; only then does it take the lease
   */
  @Nullable PagedBytes awaitOtherHosts(boolean willStore) throws IOException {
    if (!options.usesDownloadLease(id)) {
      return null;
    }
    long since = System.nanoTime();
    for (int holders = 0; ; holders++) {
      Claim claim = willStore ? memcached.leases().claim(id) : memcached.leases().observe(id);
      if (claim instanceof Lease mine) {
        lease = mine;
        return null;
      }
      if (claim == NoLease.UNAVAILABLE) {
        return null;
      }
      boolean released = claim == NoLease.HELD_ELSEWHERE && holders < HOLDERS_MAX && await(since);
      PagedBytes content = memcached.read(id);
      if (content != null || !released) {
        delivered = content != null;
        return content;
      }
    }
  }

  /** Meanwhile this host's link is free for later blocks, so hosts divide a window among them. */
  private boolean await(long since) throws IOException {
    int bytes = scheduler.suspend(id);
    try {
      return memcached.leases().awaitRelease(id, since);
    } finally {
      scheduler.resume(bytes);
    }
  }

  /** Whether the block came from memcached. */
  boolean wasDelivered() {
    return delivered;
  }

  /** Stores the downloaded block in the background, which then releases the lease. */
  void offer(PagedBytes content, Source source) {
    Lease mine = lease;
    lease = null;
    if (mine == null) {
      memcached.offer(id, content, source);
    } else {
      memcached.offer(id, content, source, mine);
    }
  }

  @Override
  public void close() {
    if (lease != null) {
      lease.release();
    }
  }
}

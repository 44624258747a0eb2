package io.curvefs.cache.memcached;

import com.google.errorprone.annotations.CanIgnoreReturnValue;
import io.curvefs.cache.CacheFullException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * Tracks how much each warmup job has stored on each server. Memcached evicts by LRU and cannot pin
 * items, so a job must stop before it evicts its own blocks. Thread-safe.
 */
final class MemcachedWarmupUsage {
  private final ConcurrentMap<Integer, ConcurrentMap<MemcachedNode, Long>> jobs =
      new ConcurrentHashMap<>();

  /** Returns the maximum bytes that a job may store on a server. */
  static long usable(MemcachedNode server) {
    return server.capacity().usableBytes();
  }

  /**
   * Checks that a job may store this many more bytes on a server.
   *
   * @throws CacheFullException if the job has filled that server
   */
  void requireSpace(int job, MemcachedNode server, int bytes) throws CacheFullException {
    ConcurrentMap<MemcachedNode, Long> servers = jobs.get(job);
    if (servers != null && servers.getOrDefault(server, 0L) + bytes > usable(server)) {
      throw full(server);
    }
  }

  /**
   * Records that a job is about to store bytes on a server.
   *
   * @throws CacheFullException if the job has already filled that server
   */
  void add(int job, MemcachedNode server, int bytes) throws CacheFullException {
    if (charge(job, server, bytes) > usable(server)) {
      subtract(job, server, bytes);
      throw full(server);
    }
  }

  /**
   * Charges a job for data on a server, without checking the limit, and returns its total there.
   */
  @CanIgnoreReturnValue
  long charge(int job, MemcachedNode server, int bytes) {
    return jobs.computeIfAbsent(job, key -> new ConcurrentHashMap<>())
        .merge(server, (long) bytes, Long::sum);
  }

  private static CacheFullException full(MemcachedNode server) {
    return new CacheFullException(
        "this job has filled memcached server %s: of its %d bytes at most %d can be used"
            .formatted(server, server.capacity().totalBytes(), usable(server)));
  }

  /** Reverts {@link #add}. */
  void subtract(int job, MemcachedNode server, int bytes) {
    ConcurrentMap<MemcachedNode, Long> servers = jobs.get(job);
    if (servers != null) {
      servers.merge(server, (long) -bytes, Long::sum);
    }
  }

  /** Discards the accounting of a finished job. */
  void release(int job) {
    jobs.remove(job);
  }
}

package io.curvefs.cache.memcached;

import io.curvefs.cache.CacheFullException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;

/**
 * What each warmup job has put on each server. A server evicts what was used longest ago and cannot
 * be told to keep anything; so a job stops before it would push out its own blocks. Thread-safe.
 */
final class WarmedBytes {
  private final ConcurrentMap<Integer, ConcurrentMap<ServerNode, Long>> jobs =
      new ConcurrentHashMap<>();

  /** What a job can put on a server at most. */
  static long usable(ServerNode server) {
    return server.capacity().usableBytes();
  }

  /**
   * Looks whether a job may put so many more bytes on a server.
   *
   * @throws CacheFullException if it has filled that server
   */
  void requireRoom(int job, ServerNode server, int bytes) throws CacheFullException {
    ConcurrentMap<ServerNode, Long> servers = jobs.get(job);
    if (servers != null && servers.getOrDefault(server, 0L) + bytes > usable(server)) {
      throw full(server);
    }
  }

  /**
   * Notes that a job is about to put bytes on a server.
   *
   * @throws CacheFullException if the job has filled that server already
   */
  void add(int job, ServerNode server, int bytes) throws CacheFullException {
    long sum =
        jobs.computeIfAbsent(job, key -> new ConcurrentHashMap<>())
            .merge(server, (long) bytes, Long::sum);
    if (sum > usable(server)) {
      subtract(job, server, bytes);
      throw full(server);
    }
  }

  /** Notes that a job counts on bytes that were on a server before, however many. */
  void found(int job, ServerNode server, int bytes) {
    jobs.computeIfAbsent(job, key -> new ConcurrentHashMap<>())
        .merge(server, (long) bytes, Long::sum);
  }

  private static CacheFullException full(ServerNode server) {
    return new CacheFullException(
        "this job has filled memcached server %s: of its %d bytes at most %d can be used"
            .formatted(server, server.capacity().totalBytes(), usable(server)));
  }

  /** Takes {@link #add} back. */
  void subtract(int job, ServerNode server, int bytes) {
    ConcurrentMap<ServerNode, Long> servers = jobs.get(job);
    if (servers != null) {
      servers.merge(server, (long) -bytes, Long::sum);
    }
  }

  /** Forgets a job that has ended. */
  void release(int job) {
    jobs.remove(job);
  }
}

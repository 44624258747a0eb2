package io.curvefs.cache.memcached;

import io.curvefs.cache.SliceBlockId;
import java.time.Duration;
import java.util.UUID;

/**
 * Configuration of the memcached tier.
 *
 * @param namespace the file system that the blocks belong to; several may share the servers
 * @param idleTimeout how long a server may send no data during a request before it is taken out of
 *     service, unless it is {@linkplain BusyServerCheck busy}
 * @param requestTimeout total timeout of a request, with the same consequence
 * @param connectTimeout connect timeout
 * @param retryAfter initial delay before a failed server is retried in the background
 * @param connections number of connections per server, 1 or more
 * @param readBytesMax maximum bytes in flight from one server, 4 MiB or more; further reads wait
 * @param storeBytesMax maximum bytes in flight to the servers, which occupy heap meanwhile; 4 MiB
 *     or more
 * @param fillBytesMax maximum bytes of pages queued for background stores, 4 MiB or more; excess
 *     blocks are dropped
 * @param storeWaitMax how long a warmup's store waits for the in-flight limit
 * @param readWaitMax how long a read waits for the in-flight limit, and for pages
 */
public record MemcachedOptions(
    UUID namespace,
    Duration idleTimeout,
    Duration requestTimeout,
    Duration connectTimeout,
    Duration retryAfter,
    int connections,
    int readBytesMax,
    int storeBytesMax,
    int fillBytesMax,
    Duration storeWaitMax,
    Duration readWaitMax) {
  private static final int SSD_TIMEOUT_FACTOR = 3;

  public MemcachedOptions {
    requirePositive("answers", idleTimeout);
    requirePositive("whole answers", requestTimeout);
    requirePositive("connections", connectTimeout);
    requirePositive("the next try", retryAfter);
    requirePositive("storing", storeWaitMax);
    requirePositive("a read", readWaitMax);
    if (connections < 1) {
      throw new IllegalArgumentException("connections to memcached: " + connections);
    }
    if (Math.min(readBytesMax, Math.min(storeBytesMax, fillBytesMax)) < SliceBlockId.BYTES_MAX) {
      throw new IllegalArgumentException(
          "the limits on bytes in flight from and to memcached must hold one block of 4 MiB: %d, %d, %d"
              .formatted(readBytesMax, storeBytesMax, fillBytesMax));
    }
  }

  /**
   * Returns the defaults: one connection; 1 s for the idle timeout, connect timeout and retry
   * delay; 5 s per request; 16 MiB in flight and 16 MiB queued; waits of 30 s to store and 10 s for
   * pages.
   */
  public static MemcachedOptions defaults(UUID namespace) {
    return new MemcachedOptions(
        namespace,
        Duration.ofSeconds(1),
        Duration.ofSeconds(5),
        Duration.ofSeconds(1),
        Duration.ofSeconds(1),
        1,
        16 << 20,
        16 << 20,
        16 << 20,
        Duration.ofSeconds(30),
        Duration.ofSeconds(10));
  }

  /**
   * The timeouts for a server of this kind. An extstore server sends nothing until it has read all
   * parts of a request, behind the reads of other hosts and its own writes.
   */
  MemcachedResponseTimeouts timeoutsFor(MemcachedServerCapacity server) {
    int factor = server.hasSsd() ? SSD_TIMEOUT_FACTOR : 1;
    return new MemcachedResponseTimeouts(
        idleTimeout.multipliedBy(factor), requestTimeout.multipliedBy(factor));
  }

  private static void requirePositive(String what, Duration wait) {
    if (wait.isNegative() || wait.toMillis() == 0) {
      throw new IllegalArgumentException("wait for " + what + " must be at least 1 ms: " + wait);
    }
  }
}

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
 * @param connections maximum number of connections per server, 1 or more
 * @param serverBytesMax maximum bytes in flight from one server, and as many to it; 4 MiB or more.
 *     Further requests wait
 * @param storeBytesMax maximum bytes in flight to all servers, which occupy heap meanwhile; 4 MiB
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
    int serverBytesMax,
    int storeBytesMax,
    int fillBytesMax,
    Duration storeWaitMax,
    Duration readWaitMax) {
  private static final int SSD_TIMEOUT_FACTOR = 3;

  /** The smallest window, which any link transfers within the timeouts. */
  static final int WINDOW_BYTES_MIN = 16 << 20;

  /**
   * Clouds limit a TCP flow to 5 Gbit/s, so 16 GiB/s need four to each of eight equally busy
   * servers.
   */
  private static final int CONNECTIONS_MAX = 6;

  private static final int CORES_PER_CONNECTION = 8;

  /** Two blocks, so that one is transferred while the other is requested or acknowledged. */
  private static final int CONNECTION_BYTES = 2 * SliceBlockId.BYTES_MAX;

  private static final int STORE_BYTES_MAX = 256 << 20;
  private static final int STORE_HEAP_PART = 16;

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
    if (Math.min(serverBytesMax, Math.min(storeBytesMax, fillBytesMax)) < SliceBlockId.BYTES_MAX) {
      throw new IllegalArgumentException(
          "the limits on bytes in flight from and to memcached must hold one block of 4 MiB: %d, %d, %d"
              .formatted(serverBytesMax, storeBytesMax, fillBytesMax));
    }
  }

  /** Returns the defaults for a process with this heap limit and number of cores. */
  public static MemcachedOptions forHost(UUID namespace, long heapBytes, int cores) {
    int connections = Math.max(1, Math.min(CONNECTIONS_MAX, cores / CORES_PER_CONNECTION));
    return new MemcachedOptions(
        namespace,
        Duration.ofSeconds(1),
        Duration.ofSeconds(5),
        Duration.ofSeconds(1),
        Duration.ofSeconds(1),
        connections,
        Math.max(WINDOW_BYTES_MIN, connections * CONNECTION_BYTES),
        (int) Math.max(WINDOW_BYTES_MIN, Math.min(STORE_BYTES_MAX, heapBytes / STORE_HEAP_PART)),
        WINDOW_BYTES_MIN,
        Duration.ofSeconds(30),
        Duration.ofSeconds(10));
  }

  /** The threads that keep the connections to this many servers busy with stores. */
  int storeThreads(int servers) {
    long useful = (long) servers * connections * CONNECTION_BYTES;
    return (int)
        (Math.max(CONNECTION_BYTES, Math.min(useful, storeBytesMax)) / SliceBlockId.BYTES_MAX);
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
